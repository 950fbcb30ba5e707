"""The built-in plugin `windlass-api-resource-metrics`: what `top` and the HorizontalPodAutoscaler read."""

from windlass_kinds.registration import hook, part

register_api_resources = hook(
    part("resource-metrics", "windlass_api.resource_metrics.resource_metrics:endpoints", "NodeMetrics and PodMetrics")
)
