"""The built-in plugin `windlass-api-manifests`, which `windlass apply`, `diff` and `delete -f` need."""

from windlass_kinds.registration import hook, part

register_api_resources = hook(
    part("manifests", "windlass_api.manifests.handler:endpoints", "applies or deletes whole manifest files")
)
