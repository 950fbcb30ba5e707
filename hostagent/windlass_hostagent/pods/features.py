"""What the node's runtime supports, as it last reported."""

from collections.abc import Mapping

from windlass import Obj
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.plugin.interfaces.runtime_features import FeatureReporting, ImageUnpacking, Restriction, RuntimeFeatures
from windlass_kinds.rules import declared_features as declared
from windlass_kinds.rules.policy_peers import SHARED_PEERS

UNREPORTED = RuntimeFeatures(recursive_readonly_mounts=True)
"""The features of a runtime that reports none: those that its Protocol required before there were optional ones."""
ALWAYS_DECLARED = (declared.INIT_CONTAINER_RESIZE, declared.POD_LEVEL_RESIZE, declared.RESTART_ALL_CONTAINERS)
REQUIRED_BY_PRECEDING_RELEASE = ("ContainerRestartRules", "EnvFiles", "HostnameOverride")
"""During an upgrade, a control plane of 0.6.0 keeps pods with such fields from a node that does not declare them."""


def declared_features(runtime: RuntimeDriver, *, is_simulated: bool) -> list[str]:
    """Return the Node's `status.declaredFeatures`."""
    features = [*ALWAYS_DECLARED, SHARED_PEERS, *REQUIRED_BY_PRECEDING_RELEASE]
    if is_simulated or isinstance(runtime, ImageUnpacking):
        features.append(declared.IMAGE_VOLUME)
    return sorted(features)


class NodeFeatures:
    """The features of each handler."""

    def __init__(self) -> None:
        self._handlers: Mapping[str, RuntimeFeatures] = {}

    async def refresh(self, runtime: RuntimeDriver) -> None:
        """Query the runtime. Raises RuntimeDriverError."""
        if isinstance(runtime, FeatureReporting):
            self._handlers = await runtime.runtime_features()

    def of(self, handler: str = "") -> RuntimeFeatures:
        """Return the features of a handler, or of the default one."""
        return self._handlers.get(handler) or self._handlers.get("", UNREPORTED)

    def ignores(self, handler: str) -> bool:
        """Return whether the runtime is known to run a pod with this handler like a pod without one."""
        enforced = self.of().enforces
        if not handler or handler in self._handlers or enforced is None:
            return False
        return Restriction.RUNTIME_HANDLER not in enforced

    def only(self, handler: str) -> NodeFeatures:
        """Return the features of a node that has only this handler."""
        features = NodeFeatures()
        features._handlers = {"": self.of(handler)}
        return features

    def oci_runtimes(self) -> dict[str, str]:
        """Return the OCI runtime of each known handler.

        If the runtime reports none, the handlers' names stand for them.
        """
        return dict(self.of().oci_runtimes) or {name: name for name in self._handlers}

    def node_status(self) -> Obj:
        """Build the fields of the Node's status that show the features."""
        handlers = [
            {
                "name": name,
                "features": {
                    "recursiveReadOnlyMounts": self.of(name).recursive_readonly_mounts,
                    "userNamespaces": self.of(name).user_namespaces,
                },
            }
            for name in sorted({"", *self._handlers})
        ]
        return {"runtimeHandlers": handlers, "features": {"supplementalGroupsPolicy": self.of().strict_groups}}
