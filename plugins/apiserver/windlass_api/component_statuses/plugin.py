"""The built-in plugin `windlass-api-component-statuses`."""

from windlass_kinds.registration import hook, part

register_api_resources = hook(
    part(
        "component-statuses",
        "windlass_api.component_statuses.component_statuses:endpoints",
        "reports the health of the control plane",
    )
)
