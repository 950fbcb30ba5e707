"""Serves `pod-resources/kubelet.sock`, with the devices of all drivers. It has no devices of its own."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from windlass import Obj, RuntimeDriverError
from windlass.plugin.interfaces.devices import DeviceAccess, DeviceInfo
from windlass_devices.kubelet.no_devices import NoDevices
from windlass_hostlib.kubelet import POD_RESOURCES, Handlers, KubeletDirectory, KubeletSocket, Methods
from windlass_kinds.objects.pods import is_sidecar


class PodResources(NoDevices):
    """See `DeviceBroker`."""

    def __init__(self, directory: KubeletDirectory) -> None:
        self._socket = KubeletSocket(directory, (POD_RESOURCES,), self._service)
        self._access: DeviceAccess | None = None

    async def serve(self, access: DeviceAccess) -> None:
        """Serve the socket until cancelled."""
        self._access = access
        await self._socket.run(access.clock)

    async def prepare_pod(self, pod: Obj) -> None:
        """Serve the socket for a pod that mounts it.

        Monitoring agents do so just in case, so a failure does not stop it.
        """
        if self._access is not None and self._socket.is_mounted_by(pod):
            with suppress(RuntimeDriverError):
                await self._socket.open()

    def _service(self) -> tuple[Methods, Handlers]:
        from windlass_devices.kubelet.pod_resources.messages import METHODS  # noqa: PLC0415 - protobuf only when needed

        assert self._access is not None
        lister = _Lister(self._access)
        return METHODS, {"List": lister.list_pods, "GetAllocatableResources": lister.allocatable, "Get": lister.get_pod}


class _Lister:
    def __init__(self, access: DeviceAccess) -> None:
        self._access = access

    async def list_pods(self, _request: Any) -> Obj:
        return {"pod_resources": [self._pod(pod) for pod in self._access.pods()]}

    async def allocatable(self, _request: Any) -> Obj:
        listed = self._access.devices().items()
        healthy = {resource: [device for device in devices if device.healthy] for resource, devices in listed}
        return {"devices": list(_devices(healthy))}

    async def get_pod(self, request: Any) -> Obj:
        for pod in reversed(self._access.pods()):  # the newest, while an earlier one of that name terminates
            if (pod["metadata"]["namespace"], pod["metadata"]["name"]) == (request.pod_namespace, request.pod_name):
                return {"pod_resources": self._pod(pod)}
        raise RuntimeDriverError(f"pod {request.pod_name} in namespace {request.pod_namespace} not found")

    def _pod(self, pod: Obj) -> Obj:
        spec = pod["spec"]
        metadata = pod["metadata"]
        containers = [
            {
                "name": container["name"],
                "devices": list(_devices(self._access.assigned(pod, container))),
                "dynamic_resources": self._claims(pod, container),
            }
            for container in (*filter(is_sidecar, spec.get("initContainers") or ()), *spec["containers"])
        ]
        return {"name": metadata["name"], "namespace": metadata["namespace"], "containers": containers}

    def _claims(self, pod: Obj, container: Obj) -> list[Obj]:
        """Like the kubelet, list all devices of a claim, even if the container uses only one of its requests."""
        declared = container.get("resources") or {}
        claims = [{"name": use["name"]} for use in declared.get("claims") or ()]
        try:
            devices = self._access.claimed(pod, {**container, "resources": {**declared, "claims": claims}})
        except RuntimeDriverError:  # they are not prepared yet
            return []
        by_claim: dict[str, list[Obj]] = {}
        for device in devices:
            names = {"driver_name": device.driver, "pool_name": device.pool, "device_name": device.name}
            cdi_devices = [{"name": name} for name in device.cdi_devices]
            by_claim.setdefault(device.claim, []).append({**names, "cdi_devices": cdi_devices})
        namespace = pod["metadata"]["namespace"]
        return [
            {"claim_name": claim, "claim_namespace": namespace, "claim_resources": resources}
            for claim, resources in by_claim.items()
        ]


def _devices(by_resource: Mapping[str, Sequence[DeviceInfo]]) -> Iterator[Obj]:
    """Yield an entry for each device and NUMA node, as the kubelet does."""
    for resource, devices in by_resource.items():
        for device in devices:
            entry = {"resource_name": resource, "device_ids": [device.id]}
            if not device.numa_nodes:
                yield entry
            for node in device.numa_nodes:
                yield {**entry, "topology": {"nodes": [{"id": node}]}}
