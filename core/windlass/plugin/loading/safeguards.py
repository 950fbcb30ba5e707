"""The built-in plugins that an API server must not lose by accident.

Without one, it would accept requests that it should reject or audit. They are listed here, because a module that
cannot be imported declares nothing.
"""

from collections.abc import Mapping

from windlass.errors import PluginError
from windlass.plugin.loading.records import PluginRecord, PluginState

SAFEGUARDS = (
    "windlass-admission",
    "windlass-api-node-revocation",
    "windlass-api-quota",
    "windlass-api-services",
    "windlass-audit",
    "windlass-auth",
    "windlass-backups",
    "windlass-compose",
    "windlass-devices-claims",
    "windlass-devices-sharing",
    "windlass-extensions-policies",
    "windlass-extensions-webhooks",
    "windlass-network-wireguard",
    "windlass-pod-security",
    "windlass-queues",
    "windlass-rollouts",
    "windlass-run",
    "windlass-users",
    # Some of the above are skipped if one of these fails.
    "windlass-kinds",
    "windlass-kinds-batch",
    "windlass-kinds-resource",
)


def check_safeguards(records: Mapping[str, PluginRecord]) -> None:
    """Raise PluginError if one of them has failed. One that the configuration leaves out has not."""
    for record in records.values():
        if record.name in SAFEGUARDS and record.state is PluginState.FAILED and not record.is_third_party:
            raise PluginError(
                f"{record.describe()}. The API server needs this plugin to check requests. Repair the installation, "
                f'or add "{record.name}" to [plugins] blocked to run without those checks'
            )
