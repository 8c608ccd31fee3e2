"""`python -m typed_raft`: the same as `typed-raft`."""

import sys

if __name__ == "__main__":
    if sys.version_info < (3, 14):  # noqa: UP036  # an older Python cannot parse the other modules
        sys.stderr.write("typed-raft needs Python 3.14 or newer: run 'make environment', then .venv/bin/typed-raft.\n")
        sys.exit(2)
    from typed_raft.command import main

    sys.exit(main())
