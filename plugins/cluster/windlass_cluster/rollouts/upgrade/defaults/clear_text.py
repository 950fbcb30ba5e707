"""Checks for nodes in different networks without encryption. They could not join again, move, or be replaced."""

from collections.abc import Iterator

from windlass_cluster.encryption.choice import report_clear_text
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey
from windlass_hostlib.encryption import NAMESPACE, TRUSTED

TRUST_COMMAND = f"kubectl annotate namespace {NAMESPACE} {TRUSTED}=true"
"""The earlier release's `up --no-encrypt` records nothing."""


def find(survey: Survey) -> Iterator[str]:
    """Yield one message for all such nodes."""
    if not survey.cluster.joined:
        yield from report_clear_text(survey.cluster, survey.data_dir, survey.everything("/api/v1/nodes"), TRUST_COMMAND)
