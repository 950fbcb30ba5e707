"""The built-in plugin `windlass-api-eviction`: deletes pods within their disruption budgets."""

from windlass_kinds.registration import hook, part

register_api_resources = hook(part("eviction", "windlass_api.eviction.eviction:endpoints", "pods/eviction"))
