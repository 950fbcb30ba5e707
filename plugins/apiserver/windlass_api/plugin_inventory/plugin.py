"""The built-in plugin `windlass-api-plugins`."""

from windlass.apis.resources import PLUGINREPORTS
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, part

register_api_resources = hook(
    part("plugins", "windlass_api.plugin_inventory.plugins:endpoints", "lists the plugins of the API server")
)
register_restore_rules = hook(RestoreRules("windlass-plugin-reports", of_machines=(PLUGINREPORTS,)))
