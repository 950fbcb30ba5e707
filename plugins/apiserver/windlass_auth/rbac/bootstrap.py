"""Creates and repairs the default roles before an API server takes requests.

Safe to run in several processes at once.
"""

from collections.abc import Iterable

from windlass.aio import every
from windlass.apimachinery.apply import envelope
from windlass.apimachinery.types import Obj
from windlass.apiserver.context import Server
from windlass.apiserver.controllers.bootstrap import create_object, ensure_if_readable, unless_unreadable
from windlass.clock import Clock
from windlass.errors import RevisionMismatchError
from windlass.logs import get_logger
from windlass.store.interface import Store
from windlass_auth.rbac.builders import store_key
from windlass_auth.rbac.component_roles import component_policy
from windlass_auth.rbac.defaults import default_policy, repaired

TOKEN_TRACKING = "kube-apiserver-legacy-service-account-token-tracking"  # noqa: S105 - a ConfigMap's name
"""kube-controller-manager reads here since when the use of tokens is recorded, and revokes those that seem unused.

Windlass does not record it, so the date is in the future.
"""
log = get_logger(__name__)


class StartupController:
    """A controller whose work is all in `prepare`, which raises StoreUnavailableError."""

    def __init__(self, server: Server) -> None:
        self._store = server.backend.store
        self._clock = server.clock

    async def run(self) -> None:
        """Return at once."""


class DefaultRoles(StartupController):
    """The roles and bindings that every cluster has."""

    async def prepare(self) -> None:
        """Create or repair them."""
        await _ensure_all(self._store, self._clock, default_policy())


class ComponentRoles(StartupController):
    """The roles, bindings and ConfigMap that Kubernetes' own components expect."""

    async def prepare(self) -> None:
        """Create or repair them."""
        await _ensure_all(self._store, self._clock, ((store_key(obj), obj) for obj in component_policy()))
        metadata = {"name": TOKEN_TRACKING, "namespace": "kube-system"}
        tracking = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"since": "9999-01-01"}}
        await ensure_if_readable(self._store, self._clock, f"core/configmaps/kube-system/{TOKEN_TRACKING}", tracking)


async def _ensure_all(store: Store, clock: Clock, policy: Iterable[tuple[str, Obj]]) -> None:
    await every(*(unless_unreadable(_ensure, store, clock, key, obj) for key, obj in policy))


async def _ensure(store: Store, clock: Clock, key: str, default: Obj) -> None:
    """Create a default role or binding, or restore its missing rules and subjects."""
    stored = await store.get(key)
    if stored is None:
        await create_object(store, clock, key, default)
        return
    current = envelope.parse(stored.value)
    new = repaired(current.obj, default)
    if new is None:
        return
    try:
        await store.update(key, current.with_obj(new).encode(), revision=stored.revision)
    except RevisionMismatchError:
        log.debug("repaired_by_another_server", key=key)
