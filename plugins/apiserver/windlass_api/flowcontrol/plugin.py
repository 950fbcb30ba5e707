"""The built-in plugin `windlass-api-flow-control`: API Priority and Fairness."""

from windlass_kinds.registration import hook, kinds_hook, part

# The middleware needs no kind, because the default objects apply without them. The kinds are served only if enforced.
register_middleware = hook(
    part(
        "priority-and-fairness",
        "windlass_api.flowcontrol.middleware:FlowControl",
        "limits each client's share of the server",
    )
)
register_kinds = kinds_hook(
    "windlass_api.flowcontrol.v1", requires=("windlass-kinds", "middleware/priority-and-fairness")
)
register_server_controllers = hook(
    part(
        "flow-control-defaults",
        "windlass_api.flowcontrol.controller:build",
        "keeps the default FlowSchemas and priority levels in place",
        requires=("kinds/FlowSchema", "kinds/PriorityLevelConfiguration"),
    )
)
