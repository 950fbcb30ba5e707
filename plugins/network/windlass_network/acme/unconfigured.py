"""The controller that runs while no certificate authority is configured."""

from windlass.apis.resources import INGRESSES
from windlass.client import KeyedLoop, own_key, split_key
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_network.acme.plan import REPEAT_SECONDS, annotation_of
from windlass_network.ingress.challenges import ACME_ANNOTATION

MESSAGE = (
    f"{ACME_ANNOTATION} has no effect, because no certificate authority is configured: set directory and email in "
    "[plugins.config.windlass-network-acme] and run `windlass restart`"
)


class Unconfigured:
    """Warns about each Ingress that requests a certificate."""

    def __init__(self, context: ControllerContext) -> None:
        self._recorder = context.recorder
        self._ingresses = context.informers.informer(INGRESSES, metadata_only=True)
        self._loop = KeyedLoop("windlass-acme", context.clock, workers=1)
        self._loop.feed(self._ingresses, own_key)

    async def run(self) -> None:
        """Warn until cancelled."""
        await self._loop.run(self._warn)

    async def _warn(self, key: str) -> float | None:
        ingress = self._ingresses.get(*split_key(key))
        if ingress is None or annotation_of(ingress) == "false":
            return None
        typed = {**ingress, "apiVersion": "networking.k8s.io/v1", "kind": "Ingress"}
        self._recorder.event(typed, "Warning", "AcmeNotConfigured", MESSAGE)
        return REPEAT_SECONDS
