"""Creates the `default` service account in every namespace. Pods use it unless they name another."""

from windlass import AlreadyExistsError, ForbiddenError, NotFoundError, Obj
from windlass.apis.resources import NAMESPACES, SERVICEACCOUNTS
from windlass.client import own_key
from windlass.controllers.keyed import KeyedController
from windlass.plugin.interfaces.controller import ControllerContext

DEFAULT = "default"


class ServiceAccountController(KeyedController):
    """A key is one namespace."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("serviceaccount", context)
        self._namespaces = context.informers.informer(NAMESPACES)
        self._accounts = context.informers.informer(SERVICEACCOUNTS, field_selector=f"metadata.name={DEFAULT}")
        self.loop.feed(self._namespaces, own_key)
        self.loop.feed(self._accounts, namespace_key)

    async def reconcile(self, name: str) -> float | None:
        """Create the account of an active namespace."""
        if not is_active(self._namespaces.get("", name)) or self._accounts.get(name, DEFAULT) is not None:
            return None
        account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": DEFAULT, "namespace": name}}
        try:
            await self._client.create(SERVICEACCOUNTS, account, name)
        except AlreadyExistsError, ForbiddenError, NotFoundError:
            return None  # it already exists, or the namespace is terminating
        return None


def namespace_key(obj: Obj) -> list[str]:
    """Return the key of the namespace that an object is in."""
    return [obj["metadata"]["namespace"]]


def is_active(namespace: Obj | None) -> bool:
    """Return whether a namespace exists and is not terminating."""
    return namespace is not None and (namespace.get("status") or {}).get("phase", "Active") == "Active"
