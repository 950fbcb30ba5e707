"""The life of pods with CSI volumes. The scenario also does the work of the sidecars external-attacher and external-resizer."""

import asyncio
import hashlib
from pathlib import Path

import yaml

from tests.support.csi_driver import append_to_log, read_log
from tests.support.waiting import eventually
from windlass import NotFoundError
from windlass.apis import resources
from windlass.apis.resources import CSINODES, NODES, PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, VOLUMEATTACHMENTS

DRIVERS = {
    "files.test": "stage,stats,expand,multi-writer",
    "block.test": "stage,stats,expand,multi-writer",
    "grouped.test": "stage,stats,expand,mount-group",
    "inline.test": "stats",
    "bare.test": "stats",
}
"""The capabilities of each driver."""
MEASURED = ("block.test", "inline.test", "bare.test")
"""The drivers whose only volume is there long enough for its statistics."""
RESTART = "restart the agent"
OBJECTS = list(yaml.safe_load_all(Path(__file__).with_name("objects.yaml").read_text()))
KINDS = {
    "CSIDriver": resources.CSIDRIVERS,
    "StorageClass": resources.STORAGECLASSES,
    "Secret": resources.SECRETS,
    "PersistentVolume": PERSISTENTVOLUMES,
}
INLINE = {
    "csi": {"driver": "inline.test", "volumeAttributes": {"size": "1"}, "nodePublishSecretRef": {"name": "publish"}}
}
TIMEOUT_SECONDS = 180


def pod(name, image, source, *, is_block=False):
    """Return a pod that writes its name into its volume."""
    use = (
        {"volumeDevices": [{"name": "data", "devicePath": "/dev/data"}]}
        if is_block
        else {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    )
    script = f"trap exit TERM; echo {name} >{'/dev/data' if is_block else f'/data/{name}'}; sleep 3600 & wait"
    container = {"name": "main", "image": image, "command": ["sh", "-c", script], **use}
    spec = {"containers": [container], "volumes": [{"name": "data", **source}], "securityContext": {"fsGroup": 2000}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def claimed(name, **options):
    return {"persistentVolumeClaim": {"claimName": name, **options}}


class Scenario:
    """`node` runs the drivers and the agent. `settle_seconds` gives unexpected calls the time to arrive, in a recording.

    `seen` is what the API and the volumes showed. `aliases` has a name for each text that differs between runs.
    """

    def __init__(self, client, node, settle_seconds=0):
        self._client, self._node, self._settle_seconds = client, node, settle_seconds
        self.seen, self.aliases = {}, {str(node.kubelet_dir): "/var/lib/kubelet"}

    async def run(self):
        async with asyncio.TaskGroup() as group:
            attacher = group.create_task(self._attach_all())
            await self._install()
            await self._start_pods()
            await self._expand_volumes()
            await self._restart()
            await self._remove()
            attacher.cancel()

    async def _install(self):
        await self._step("install the drivers")
        for one in OBJECTS:
            await self._client.create(KINDS[one["kind"]], one, one["metadata"].get("namespace", ""))
            if one["kind"] == "PersistentVolume":
                await self._create_claim(one)
        await asyncio.to_thread(self._node.start_drivers)
        await self._called("NotifyRegistrationStatus", *DRIVERS)
        self.seen["registered"] = await self._registrations()

    async def _start_pods(self):
        await self._step("start pods")
        await self._start(
            pod("files", self._node.image, claimed("files")),
            pod("block", self._node.image, claimed("block"), is_block=True),
            pod("bare", self._node.image, claimed("bare")),
            pod("inline", self._node.image, INLINE),
        )
        await self._step("start a second pod with the same claim")
        await self._start(pod("reader", self._node.image, claimed("files", readOnly=True)))
        await self._step("delete the second pod")
        await self._delete("reader")
        await self._called("NodeUnpublishVolume", "files.test")

    async def _expand_volumes(self):
        await self._step("expand volumes in use, and one that a pod then starts to use")
        names = ("files", "block", "grouped")
        for name in names:
            await self._request_expansion(name)
        await self._start(pod("grouped", self._node.image, claimed("grouped")))
        self.seen["expanded"] = {name: await self._until(self._expanded_status, name) for name in names}
        await self._called("NodeGetVolumeStats", *MEASURED, in_any_step=True)

    async def _restart(self):
        await self._step("stop the agent")
        await asyncio.to_thread(self._node.stop_agent)
        await self._step(RESTART)
        await self._client.delete(PODS, "bare", "default", grace_period_seconds=0)
        await asyncio.to_thread(self._node.start_agent)
        await self._called("NodePublishVolume", *DRIVERS.keys() - {"bare.test"})
        await self._called("NodeUnpublishVolume", "bare.test")
        await self._step("restart the drivers")
        await asyncio.to_thread(self._node.stop_drivers)
        await asyncio.to_thread(self._node.start_drivers)
        await self._called("NotifyRegistrationStatus", *DRIVERS)
        self.seen["registered again"] = await self._registrations()

    async def _remove(self):
        await self._step("delete the pods")
        await self._delete("files", "block", "grouped", "inline")
        await self._called("NodeUnstageVolume", "files.test", "block.test", "grouped.test")
        await self._called("NodeUnpublishVolume", "inline.test")
        await self._until(self._is_detached)
        self.seen["volumes"] = {path.name: _content(path) for path in self._node.data.glob("*-*")}
        await self._step("remove the drivers")
        await asyncio.to_thread(self._node.stop_drivers)
        self.seen["unregistered"] = await self._until(self._no_registrations)
        await self._step("end")

    async def _step(self, name):
        await asyncio.sleep(self._settle_seconds)
        append_to_log(self._node.data, {"step": name})

    async def _until(self, probe, *arguments):
        return await eventually(lambda: probe(*arguments), TIMEOUT_SECONDS, step=lambda: asyncio.sleep(0.05))

    async def _called(self, method, *drivers, in_any_step=False):
        """Wait until each driver has received a call."""

        def has_arrived():
            log = read_log(self._node.data)
            start = 0 if in_any_step else max(index for index, one in enumerate(log) if "step" in one)
            return set(drivers) <= {one["driver"] for one in log[start:] if one.get("method") == method}

        await self._until(has_arrived)

    async def _create_claim(self, volume):
        name, spec = volume["metadata"]["name"], volume["spec"]
        same = {key: spec[key] for key in ("accessModes", "storageClassName", "volumeMode") if key in spec}
        wanted = {**same, "volumeName": name, "resources": {"requests": spec["capacity"]}}
        await self._client.create(PERSISTENTVOLUMECLAIMS, {"metadata": {"name": name}, "spec": wanted}, "default")

    async def _start(self, *pods):
        for one in pods:
            uid = (await self._client.create(PODS, one, "default"))["metadata"]["uid"]
            inline_handle = hashlib.sha256(f"{uid}data".encode()).hexdigest()
            self.aliases |= {uid: f"UID({one['metadata']['name']})", inline_handle: "SHA256(UID + NAME)"}
        for one in pods:
            await self._until(self._is_running, one["metadata"]["name"])

    async def _is_running(self, name):
        return (await self._client.get(PODS, name, "default"))["status"]["phase"] == "Running"

    async def _delete(self, *names):
        for name in names:
            await self._client.delete(PODS, name, "default")
        for name in names:
            await self._until(self._is_gone, name)

    async def _is_gone(self, name):
        try:
            await self._client.get(PODS, name, "default")
        except NotFoundError:
            return True
        return False

    async def _attach_all(self):
        version = (await self._client.list(VOLUMEATTACHMENTS))["metadata"]["resourceVersion"]
        async for event in self._client.watch(VOLUMEATTACHMENTS, resource_version=version):
            if event.type == "ADDED":
                volume = event.object["spec"]["source"]["persistentVolumeName"]
                status = {"attached": True, "attachmentMetadata": {"device": f"/dev/for-{volume}"}}
                name = event.object["metadata"]["name"]
                await self._client.patch(VOLUMEATTACHMENTS, name, {"status": status}, subresource="status")

    async def _is_detached(self):
        return not (await self._client.list(VOLUMEATTACHMENTS))["items"]

    async def _request_expansion(self, name):
        size = {"storage": "2Gi"}
        await self._client.patch(PERSISTENTVOLUMECLAIMS, name, {"spec": {"resources": {"requests": size}}}, "default")
        status = {"allocatedResources": size, "allocatedResourceStatuses": {"storage": "ControllerResizeInProgress"}}
        await self._client.patch(PERSISTENTVOLUMECLAIMS, name, {"status": status}, "default", subresource="status")
        await self._client.patch(PERSISTENTVOLUMES, name, {"spec": {"capacity": size}})
        status = {
            "allocatedResourceStatuses": {"storage": "NodeResizePending"},
            "conditions": [{"type": "FileSystemResizePending", "status": "True"}],
        }
        await self._client.patch(PERSISTENTVOLUMECLAIMS, name, {"status": status}, "default", subresource="status")

    async def _expanded_status(self, name):
        status = (await self._client.get(PERSISTENTVOLUMECLAIMS, name, "default"))["status"]
        return status if status["capacity"]["storage"] == "2Gi" else None

    async def _registrations(self):
        (node,) = (await self._client.list(NODES))["items"]
        metadata = node["metadata"]
        entries = (await self._client.get(CSINODES, metadata["name"]))["spec"].get("drivers") or ()
        return {
            "CSINode": {one["name"]: one for one in entries if one["name"] in DRIVERS},
            "labels": {key: value for key, value in metadata["labels"].items() if ".test/" in key},
            "annotation": (metadata.get("annotations") or {}).get("csi.volume.kubernetes.io/nodeid"),
        }

    async def _no_registrations(self):
        found = await self._registrations()
        return None if found["CSINode"] or found["annotation"] else found


def _content(path):
    """Describe a volume: what its pod has written, and whether it was given to the pod's group."""
    if path.is_file():
        return path.read_bytes().rstrip(b"\0").decode()
    return {"files": sorted(one.name for one in path.iterdir()), "group": path.stat().st_gid}
