"""Keeps the permission to write Secrets from becoming the permission to act as any user."""

from windlass import Attributes, KindDefinition
from windlass.apis.resources import SECRETS
from windlass.plugin.apiserver import ServerContext, Write
from windlass_users.tokens import PREFIX, SYSTEM, TYPE


class IssuingGuard:
    """The commit wrapper for users' Secrets."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server

    def applies_to(self, kind: KindDefinition) -> bool:
        """Return whether the kind is Secret."""
        return kind.resource == SECRETS

    def wrap(self, write: Write) -> None:
        """Raise 403 unless the writer of a user's Secret may impersonate that user, which is what a token allows."""
        if write.new and write.new.get("type") == TYPE and write.namespace == SYSTEM:
            name = write.name.removeprefix(PREFIX)
            self._server.authorize(Attributes(write.user, "impersonate", "", "v1", "users", name=name))
