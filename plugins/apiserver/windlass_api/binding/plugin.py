"""The built-in plugin `windlass-api-binding`: assigns pods to nodes."""

from windlass_kinds.registration import hook, part

register_api_resources = hook(
    part("binding", "windlass_api.binding.pod_bindings:endpoints", "pods/binding, bindings and podbindings")
)
