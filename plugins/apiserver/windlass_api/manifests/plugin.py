"""The built-in plugin `windlass-api-manifests`, which `windlass apply`, `diff`, `delete -f` and `rollback` need."""

from collections.abc import Sequence

from windlass import hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook, part

register_kinds = kinds_hook("windlass_api.releases.kinds")
register_api_resources = hook(
    part(
        "manifests",
        "windlass_api.releases.handler:endpoints",
        "applies or deletes whole manifest files",
        requires=("kinds/Release", "kinds/ReleaseContent", "server_controllers/releases"),
    )
)
register_server_controllers = hook(
    part(
        "releases",
        "windlass_api.releases.runner:Runner",
        "continues the releases whose server has stopped",
        requires=("kinds/Release", "kinds/ReleaseContent"),
    )
)


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """End the releases that a backup has caught in progress."""
    return [RestoreRules("releases", keep="windlass_api.releases.restoring:keep")]
