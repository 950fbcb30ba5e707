"""Translates a pod's volume and its CSIDriver into the paths and arguments that the kubelet would use. Pure."""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from windlass import Obj, VolumeDriverError
from windlass.plugin.interfaces.volume import PublishRequest
from windlass_hostlib.kubelet.directory import PLUGINS, PODS

PREFIX = "csi.storage.k8s.io/"
ACCESS_MODES = {"ReadWriteOnce": 1, "ReadWriteOncePod": 1, "ReadOnlyMany": 3, "ReadWriteMany": 5}
PRECISE_ACCESS_MODES = {**ACCESS_MODES, "ReadWriteOncePod": 6, "ReadWriteOnce": 7}
"""CSI's numbers, for drivers without and with the capability SINGLE_NODE_MULTI_WRITER."""


def source_of(request: PublishRequest) -> Obj:
    """Return the `csi` field of a request's PersistentVolume or inline volume."""
    source: Obj = (request.persistent_volume["spec"] if request.persistent_volume else request.volume)["csi"]
    return source


@dataclass(frozen=True, slots=True)
class CsiVolume:
    """One volume of one pod. `settings` is the spec of its CSIDriver, or empty if there is none."""

    request: PublishRequest
    settings: Obj
    root: Path

    @property
    def source(self) -> Obj:
        """The `csi` field."""
        return source_of(self.request)

    @property
    def driver(self) -> str:
        """The CSI driver's name."""
        return str(self.source["driver"])

    @property
    def is_inline(self) -> bool:
        """Whether the pod defines the volume, instead of a PersistentVolume."""
        return self.request.persistent_volume is None

    @property
    def is_block(self) -> bool:
        """Whether the volume is a block device."""
        return self._spec.get("volumeMode") == "Block"

    @property
    def readonly(self) -> bool:
        """Whether the volume is published read-only. A PersistentVolume's own `readOnly` is for its attacher."""
        return bool(self.source.get("readOnly")) if self.is_inline else self.request.readonly

    @property
    def name(self) -> str:
        """The name of the PersistentVolume or of the inline volume."""
        volume = self.request.persistent_volume
        return str(volume["metadata"]["name"] if volume else self.request.volume["name"])

    @property
    def handle(self) -> str:
        """The driver's ID for the volume."""
        return f"csi-{_sha256(self._uid + self.name)}" if self.is_inline else str(self.source["volumeHandle"])

    @property
    def mode(self) -> str:
        """The volume's lifecycle mode."""
        return "Ephemeral" if self.is_inline else "Persistent"

    @property
    def staging_path(self) -> Path:
        """Where the volume is staged, if its driver stages."""
        if self.is_block:
            return self._plugin_dir / "volumeDevices/staging" / self.name
        return self._plugin_dir / self.driver / _sha256(self.handle) / "globalmount"

    @property
    def target_path(self) -> Path:
        """Where the volume is published. Backup tools look for it there too."""
        if self.is_block:
            return self._plugin_dir / "volumeDevices/publish" / self.name / self._uid
        return self.root / PODS / self._uid / "volumes/kubernetes.io~csi" / self.name / "mount"

    @property
    def device_path(self) -> str:
        """Where a block volume is mounted once more, and then measured; '' for a file system."""
        return str(self._plugin_dir / "volumeDevices" / self.name / "dev" / self._uid) if self.is_block else ""

    @property
    def publish_context(self) -> Mapping[str, str]:
        """What the attacher has reported."""
        return ((self.request.persistent_volume or {}).get("status") or {}).get("attachmentMetadata") or {}

    @property
    def attributes(self) -> Mapping[str, str]:
        """The volume's own attributes."""
        return self.source.get("volumeAttributes") or {}

    @property
    def _spec(self) -> Obj:
        return self.request.persistent_volume["spec"] if self.request.persistent_volume else {}

    @property
    def _uid(self) -> str:
        return str(self.request.pod["metadata"]["uid"])

    @property
    def _plugin_dir(self) -> Path:
        return self.root / PLUGINS / "kubernetes.io/csi"

    def check_mode(self) -> None:
        """Raise VolumeDriverError unless the driver supports the volume's lifecycle mode."""
        modes = self.settings.get("volumeLifecycleModes") or ["Persistent"]
        if self.mode not in modes:
            why = f"only supports {', '.join(modes)}" if self.settings else "no CSIDriver object"
            raise VolumeDriverError(f'volume mode "{self.mode}" not supported by driver {self.driver} ({why})')

    def pod_info(self) -> Mapping[str, str]:
        """Return the attributes that describe the pod, if the driver wants them."""
        if not self.settings.get("podInfoOnMount"):
            return {}
        pod = self.request.pod
        return {
            **{f"{PREFIX}pod.{key}": pod["metadata"][key] for key in ("name", "namespace", "uid")},
            f"{PREFIX}serviceAccount.name": pod["spec"].get("serviceAccountName") or "",
            f"{PREFIX}ephemeral": str(self.is_inline).lower(),
        }

    def secret(self, field: str) -> tuple[str, str] | None:
        """Return the namespace and name of the Secret in a field such as `nodeStageSecretRef`, or None."""
        reference = self.source.get(field)
        if not reference:
            return None
        return (self.request.pod["metadata"] if self.is_inline else reference)["namespace"], reference["name"]

    def capability(self, *, precise_modes: bool, with_group: bool = False) -> Obj:
        """Return the VolumeCapability. `with_group` passes the pod's `fsGroup` to the driver."""
        first_mode = (self._spec.get("accessModes") or ["ReadWriteOnce"])[0]
        access_mode = {"mode": (PRECISE_ACCESS_MODES if precise_modes else ACCESS_MODES)[first_mode]}
        if self.is_block:
            return {"access_mode": access_mode, "block": {}}
        group = self.request.fs_group
        mount = {
            "fs_type": self.source.get("fsType") or "",
            "mount_flags": self._spec.get("mountOptions") or (),
            "volume_mount_group": str(group) if with_group and group is not None else "",
        }
        return {"access_mode": access_mode, "mount": mount}

    def group_to_apply(self) -> int | None:
        """Return the group that the volume's files must get according to `fsGroupPolicy`, or None."""
        policy = self.settings.get("fsGroupPolicy")
        if self.readonly or self.is_block or policy == "None":
            return None
        has_one_node = self.is_inline or any(mode.startswith("ReadWriteOnce") for mode in self._spec["accessModes"])
        return self.request.fs_group if policy == "File" or (self.source.get("fsType") and has_one_node) else None


def _sha256(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()
