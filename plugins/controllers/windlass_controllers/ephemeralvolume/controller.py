"""Creates the claims of generic ephemeral volumes; the garbage collector deletes them with their pods."""

from windlass import AlreadyExistsError, ApiError, Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PODS
from windlass.client import own_key, split_key
from windlass.controllers.keyed import KeyedController
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.ephemeralvolume.plan import ClaimNotOwnedError, ephemeral_volumes, missing_claim, needs_claims
from windlass_controllers.storageprotection.controller import USED_CLAIMS, claim_keys

BLOCKED_SECONDS = 60.0


class EphemeralVolumeController(KeyedController):
    """A key is one pod."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("ephemeral-volume", context)
        self._pods = context.informers.informer(PODS)
        self._claims = context.informers.informer(PERSISTENTVOLUMECLAIMS)
        self._pods.add_index(USED_CLAIMS, claim_keys)
        claimed = self._pods.index_values(USED_CLAIMS)
        self.loop.feed(self._pods, lambda pod: own_key(pod) if needs_claims(pod) else (), among=claimed)
        self.loop.feed(self._claims, self._pods_of)

    def _pods_of(self, claim: Obj) -> list[str]:
        (key,) = own_key(claim)
        if self._claims.get(*split_key(key)) is not None:
            return []
        return [name for pod in self._pods.by_index(USED_CLAIMS, key) if needs_claims(pod) for name in own_key(pod)]

    async def reconcile(self, key: str) -> float | None:
        """Create a pod's missing claims. If another owner's claim has the name, record an event and retry later."""
        pod = self._pods.get(*split_key(key))
        if pod is None or not needs_claims(pod):
            return None
        namespace = pod["metadata"]["namespace"]
        again = None
        for volume in ephemeral_volumes(pod):
            try:
                claim = missing_claim(pod, volume, lambda name: self._claims.get(namespace, name))
                if claim is not None:
                    await self._client.create(PERSISTENTVOLUMECLAIMS, claim, namespace)
            except AlreadyExistsError:
                again = 1.0  # just created, or another owner's: the cache will show which
            except ClaimNotOwnedError as error:
                self._record_event(pod, volume, error)
                again = BLOCKED_SECONDS
            except ApiError as error:
                if not error.namespace_is_going:
                    self._record_event(pod, volume, error)
                raise
        return again

    def _record_event(self, pod: Obj, volume: Obj, error: Exception) -> None:
        text = f"ephemeral volume {volume['name']}: {error}"
        self._recorder.event(pod, "Warning", "FailedBinding", text)
