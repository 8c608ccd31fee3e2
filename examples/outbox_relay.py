"""The relay of outbox.py, for nodes with `--objects outbox`: python outbox_relay.py [ADDRESS ...]."""

import sys
import time

from outbox import Email, Outbox

import typed_raft


def send(email: Email) -> str | None:
    """Cause the effect, and return its error, if any. Pass the key to a real service, which then skips repeats."""
    if is_valid := "@" in email.to:
        print("sent to", email.to, email.key, flush=True)
    return None if is_valid else "no address"


def relay(outbox: Outbox) -> None:
    """Make each attempt at least once. The process may be killed at any point."""
    while True:
        try:
            for batch in outbox.ready.watch():
                for number, email in batch:
                    outbox.report(number, send(email), email.key)
        except (typed_raft.UnavailableError, typed_raft.UnknownOutcomeError) as error:
            print(f"Retrying: {error}", file=sys.stderr)  # with a new watch: the old one would not repeat the batch
            time.sleep(1)


if __name__ == "__main__":
    relay(Outbox.open(typed_raft.connect(sys.argv[1:] or "127.0.0.1:7001"), "main"))
