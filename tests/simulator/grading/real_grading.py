"""The `grade` command with real processes, independent of the speed of the machine."""

from simulator.cli.program import TOO_BUSY
from simulator.grading import command


def grade_until_judged(arguments, capsys):
    """Run the command with real processes, and repeat it if the machine was too slow for the test's situation."""
    for _ in range(3):
        capsys.readouterr()
        if (code := command.main(arguments)) != TOO_BUSY:
            break
    return code
