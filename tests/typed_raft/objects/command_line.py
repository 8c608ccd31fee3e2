"""The `typed-raft` command as a process."""

import subprocess

from util.installation import child_environment, python_command


def run(*words, cwd=None):
    command = [*python_command("typed_raft"), *map(str, words)]
    return subprocess.run(command, env=child_environment(), cwd=cwd, capture_output=True, text=True, check=False)
