"""The built-in plugin `windlass-users`. Every process loads this module, so it imports the others on demand."""

from collections.abc import Callable, Sequence
from pkgutil import resolve_name

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import CommandRegistration, DriverRegistration, hookimpl
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_users.command_table import COMMANDS

windlass_hookspec_versions = (1,)
NAME = "user-tokens"
TOKENS = "windlass_users.tokens:Tokens"
ISSUING_GUARD = "windlass_users.issuing:IssuingGuard"
OPEN_REQUESTS = "windlass_users.open_requests:OpenRequests"


def _server_hook(target: str, description: str) -> Callable[[], object]:
    """Return a hook implementation that registers the server's one instance of the class `target`."""

    def register() -> object:
        return [ServerRegistration(NAME, lambda server: server.shared(resolve_name(target)), description)]

    return hookimpl(register)


register_commit_wrappers = _server_hook(ISSUING_GUARD, "requires `impersonate` to issue a user's token")
register_middleware = _server_hook(OPEN_REQUESTS, "tracks the users' open requests")
register_server_controllers = _server_hook(OPEN_REQUESTS, "ends the open requests of a revoked token")


@hookimpl
def register_authenticators() -> Sequence[DriverRegistration]:
    """Register the users' tokens. None is accepted without the parts that guard and revoke it."""
    guards = [f"{hook}/{NAME}" for hook in ("commit_wrappers", "middleware", "server_controllers")]
    return [DriverRegistration(NAME, resolve_name(TOKENS), "tokens of `windlass users add`", requires=guards)]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `users`."""
    return COMMANDS


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep removed users from coming back."""
    return [RestoreRules("windlass-users", keep="windlass_users.restoring:keep")]
