"""Publishes the cluster's CA certificate in every namespace, so that pods can verify the API server."""

from windlass import AlreadyExistsError, ConflictError, ForbiddenError, NotFoundError, Obj
from windlass.apimachinery.names import ROOT_CA
from windlass.apis.resources import CONFIGMAPS, NAMESPACES
from windlass.client import own_key
from windlass.controllers.keyed import KeyedController
from windlass.logs import get_logger
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.serviceaccount.controller import is_active, namespace_key

KEY = "ca.crt"
DESCRIPTION = (
    "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as the "
    "internal service IP or kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes "
    "clusters."
)
log = get_logger(__name__)


class RootCaPublisher(KeyedController):
    """A key is one namespace."""

    def __init__(self, context: ControllerContext) -> None:
        super().__init__("root-ca-certificate-publisher", context)
        self._certificate = context.root_ca
        self._namespaces = context.informers.informer(NAMESPACES)
        self._published = context.informers.informer(CONFIGMAPS, field_selector=f"metadata.name={ROOT_CA}")
        self.loop.feed(self._namespaces, own_key)
        self.loop.feed(self._published, namespace_key)

    async def run(self) -> None:
        """Publish the certificate until cancelled."""
        if not self._certificate:
            log.warning("root_ca_unknown", why="the manager's kubeconfig has no certificate authority")
        await super().run()

    async def reconcile(self, namespace: str) -> float | None:
        """Create one namespace's ConfigMap, or revert changes to it."""
        if not self._certificate or not is_active(self._namespaces.get("", namespace)):
            return None
        found = self._published.get(namespace, ROOT_CA)
        data = {KEY: self._certificate}
        try:
            if found is None:
                await self._client.create(CONFIGMAPS, self._config_map(namespace), namespace)
            elif found.get("data") != data or found.get("binaryData"):
                wanted = {**found, "data": data}
                wanted.pop("binaryData", None)
                await self._client.update(CONFIGMAPS, wanted)
        except AlreadyExistsError, ConflictError, ForbiddenError, NotFoundError:
            return None  # a watch event follows, or the namespace is terminating
        return None

    def _config_map(self, namespace: str) -> Obj:
        annotations = {"kubernetes.io/description": DESCRIPTION}
        metadata = {"name": ROOT_CA, "namespace": namespace, "annotations": annotations}
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {KEY: self._certificate}}
