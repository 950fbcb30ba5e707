"""Registration of the cluster manager's commands, and of its part in the API server."""

from collections.abc import Sequence
from pkgutil import resolve_name
from typing import Any

from windlass import CommandRegistration, hookimpl
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_cluster.command_table import COMMANDS, JOIN_TOKENS_PATH

windlass_hookspec_versions = (1,)


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register the commands without importing them, because the host agent and the API server call this hook too."""
    return COMMANDS


def _build_api_address(server: object) -> Any:
    return resolve_name("windlass_cluster.api_address.controller:build")(server)


@hookimpl
def register_server_controllers() -> Sequence[ServerRegistration[Any]]:
    """Register the controller of `up --api-address`."""
    description = "keeps the API's addresses in this machine's certificate and kubeconfig"
    kinds = ("kinds/Service", "kinds/Endpoints", "kinds/EndpointSlice", "kinds/Node")
    return [ServerRegistration("api-address", _build_api_address, description, requires=kinds)]


class JoinTokensRoute:
    """The Falcon resource behind `windlass_cluster.join_tokens`. No built-in role but `cluster-admin` may call it."""

    def __init__(self, server: object) -> None:
        self._server = server

    async def on_post(self, req: Any, resp: Any) -> None:
        """Create a token. The first request imports the code, in a thread."""
        import asyncio  # noqa: PLC0415 - commands that load the plugins do not need it

        create = await asyncio.to_thread(resolve_name, "windlass_cluster.joining.requests:create_token")
        resp.media = await create(self._server, req.context.client, await req.get_media())
        resp.cache_control = ["no-store"]


@hookimpl
def register_routes() -> Sequence[ServerRegistration[Any]]:
    """Register the route that creates join tokens."""

    def build(server: object) -> dict[str, object]:
        return {JOIN_TOKENS_PATH: JoinTokensRoute(server)}

    return [ServerRegistration("join-tokens", build, "creates tokens with which machines join")]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Register the rules for the CA, join tokens and the network's settings."""
    return [
        RestoreRules(
            "windlass-cluster",
            keep="windlass_cluster.restoring.own_rules:keep",
            forget_machines="windlass_cluster.restoring.own_rules:forget_machines",
        )
    ]
