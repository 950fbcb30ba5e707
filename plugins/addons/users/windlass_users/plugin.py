"""The built-in plugin `windlass-users`. Every process loads this module, so it imports the others on demand."""

from collections.abc import Sequence
from pkgutil import resolve_name
from typing import Any

import windlass_kinds.objects  # noqa: F401 - on the core alone, fail now and not at the first use
from windlass import CommandRegistration, DriverRegistration, hookimpl
from windlass.lazy_names import builder
from windlass.plugin.apiserver import ServerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_users.command_table import COMMANDS

windlass_hookspec_versions = (1,)
NAME = "user-tokens"
TOKENS = "windlass_users.tokens:Tokens"
ISSUING_GUARD = "windlass_users.issuing:IssuingGuard"
OPEN_REQUESTS = "windlass_users.open_requests:OpenRequests"
PATTERNS = "namespace-patterns"
NAMESPACE_ADMISSION = "WindlassPatternNamespaces"
CONTENT_ADMISSION = "WindlassPatternGuards"


def _shared(name: str, target: str, description: str) -> ServerRegistration[Any]:
    """Return the registration of the server's one instance of the class `target`."""
    return ServerRegistration(name, lambda server: server.shared(resolve_name(target)), description)


@hookimpl
def register_commit_wrappers() -> Sequence[ServerRegistration[Any]]:
    """Register the guards of issuing a token and of creating a namespace."""
    return [
        _shared(NAME, ISSUING_GUARD, "requires `impersonate` to issue a user's token"),
        _shared(PATTERNS, "windlass_users.patterns.creation:Creation", "limits and prepares a user's new namespaces"),
    ]


@hookimpl
def register_middleware() -> Sequence[ServerRegistration[Any]]:
    """Register the tracking of requests, and the responses for absent namespaces."""
    return [
        _shared(NAME, OPEN_REQUESTS, "tracks the users' open requests"),
        _shared(PATTERNS, "windlass_users.patterns.absent:AbsentNamespaces", "reports that a namespace is absent"),
    ]


@hookimpl
def register_server_controllers() -> Sequence[ServerRegistration[Any]]:
    """Register the ends of requests and of namespaces."""
    return [
        _shared(NAME, OPEN_REQUESTS, "ends the open requests of a revoked token"),
        _shared(PATTERNS, "windlass_users.patterns.controller:PatternController", "deletes namespaces at their end"),
    ]


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the rules for the namespaces that users create."""
    namespaces = builder("windlass_users.patterns.namespace_admission:NamespaceAdmission", takes_context=False)
    contents = builder("windlass_users.patterns.content_admission:ContentAdmission", takes_context=False)
    return [
        DriverRegistration(NAMESPACE_ADMISSION, namespaces, "keeps a user to the namespaces that it has created"),
        DriverRegistration(CONTENT_ADMISSION, contents, "keeps the quota and the isolation of such a namespace"),
    ]


@hookimpl
def register_authorizers() -> Sequence[DriverRegistration]:
    """Register the permission to create namespaces. Nobody has it without the parts that guard them."""
    guards = [
        *(f"admission_plugins/{name}" for name in (NAMESPACE_ADMISSION, CONTENT_ADMISSION, "PodSecurity")),
        *(f"commit_wrappers/{name}" for name in (PATTERNS, "quota")),
    ]
    build = builder("windlass_users.patterns.authorizer:PatternAuthorizer", takes_context=False)
    return [DriverRegistration(PATTERNS, build, "lets a user manage the namespaces of its pattern", requires=guards)]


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
