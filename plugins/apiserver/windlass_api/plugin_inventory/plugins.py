"""`/apis/windlass.dev/v1/plugins`: a read-only view of the plugin manager."""

from functools import partial

from windlass.api.http.negotiation import negotiate
from windlass.api.http.rendering import Renderer
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse
from windlass.api.resources.endpoints import RawResource
from windlass.apimachinery.schema import AnyValue, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, KindDefinition, Strategy
from windlass.apiserver.context import Server
from windlass.errors import MethodNotAllowedError
from windlass.registry.errors import not_found

REJECTED_VERBS = ("watch", "create", "update", "patch", "delete", "deletecollection")
READ_ONLY = "plugins are read-only: install them with pip and select them in the configuration file"


class PluginSchema(ObjectSchema):
    """A plugin that this API server has found."""

    openapi_name = "dev.windlass.v1.Plugin"

    api_version = Str("Version of this representation.")
    kind = Str("Kind of this object.")
    metadata = AnyValue("The plugin's name.")
    spec = AnyValue("Where the plugin comes from.")
    status = AnyValue("The plugin's load state, hooks and drivers.")


class PluginStrategy(Strategy):
    """The table columns of a read-only kind."""

    columns = (
        Column("State", lambda obj, _now: obj["status"]["state"]),
        Column("Distribution", lambda obj, _now: obj["spec"]["distribution"]),
        Column("Version", lambda obj, _now: obj["spec"]["version"]),
        Column("Reason", lambda obj, _now: obj["status"]["reason"]),
    )


PLUGIN_KIND = KindDefinition(
    "windlass.dev",
    "v1",
    "Plugin",
    "plugins",
    "plugin",
    namespaced=False,
    schema=PluginSchema,
    strategy=PluginStrategy(),
    verbs=("get", "list"),
)


def endpoints(server: Server) -> list[RawResource]:
    """Return `plugins`, which lists those of this process."""
    read = partial(_read, server)
    return [RawResource(PLUGIN_KIND, {"get": read, "list": read, **dict.fromkeys(REJECTED_VERBS, _reject)})]


async def _read(server: Server, req: ApiRequest) -> ApiResponse:
    """Get or list plugins. Raises 404, 406."""
    renderer = Renderer(PLUGIN_KIND, negotiate(req.header(b"accept")), server.clock)
    found = {plugin["metadata"]["name"]: dict(plugin) for plugin in server.plugins.inventory()}
    name = req.parsed_path.name
    if not name:
        return await renderer.objects([found[key] for key in sorted(found)], {"resourceVersion": "0"})
    if name not in found:
        raise not_found(PLUGIN_KIND, name)
    return renderer.single(found[name])


async def _reject(_req: ApiRequest) -> ApiResponse:
    """Reject a write or a watch with an explanation."""
    raise MethodNotAllowedError(READ_ONLY)
