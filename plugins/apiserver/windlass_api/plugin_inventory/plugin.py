"""The built-in plugin `windlass-api-plugins`."""

from windlass_kinds.registration import hook, part

register_api_resources = hook(
    part("plugins", "windlass_api.plugin_inventory.plugins:endpoints", "lists the plugins of the API server")
)
