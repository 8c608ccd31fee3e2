"""The monitoring reference agrees with the source. Other tests compare it with the output of real processes."""

from tests.documents import DOCS
from tools import monitoring_reference


def test_reference_is_up_to_date():
    """If not, regenerate it: `python -m tools.monitoring_reference > docs/monitoring-reference.md`."""
    assert (DOCS / "monitoring-reference.md").read_text(encoding="utf-8") == monitoring_reference.text()
