"""Checks of the volume sources that no built-in driver serves, in pods and in PersistentVolumes."""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import invalid, required
from windlass.errors import FieldError

Source = Mapping[str, Any]
Errors = Iterator[FieldError]

REQUIRED = {
    "awsElasticBlockStore": ("volumeID",),
    "azureDisk": ("diskName", "diskURI"),
    "azureFile": ("secretName", "shareName"),
    "cephfs": ("monitors",),
    "cinder": ("volumeID",),
    "fc": (),
    "flexVolume": (),
    "flocker": (),
    "gcePersistentDisk": ("pdName",),
    "gitRepo": (),
    "glusterfs": ("endpoints", "path"),
    "iscsi": ("targetPortal", "iqn"),
    "photonPersistentDisk": ("pdID",),
    "portworxVolume": ("volumeID",),
    "quobyte": ("registry", "volume"),
    "rbd": ("monitors", "image"),
    "scaleIO": ("gateway", "system", "volumeName"),
    "storageos": ("volumeName",),
    "vsphereVolume": ("volumePath",),
}
ISCSI_NAME = re.compile(r"iqn\.\d{4}-\d{2}\.[A-Za-z0-9.-]+:[^,;*&$|\s]+|eui.[A-Za-z0-9]{16}|naa.[A-Za-z0-9]{32}")
HOST_AND_PORT = re.compile(r"(\[[^\[\]]*\]|[^:\[\]]*):[^:\[\]]*")
MAX_TENANT = 64
MAX_INTERFACE = 64
_byte = checks.in_range(0, 255)


def validate_external_source(name: str, source: Source, path: str, *, persistent: bool = False) -> Errors:
    """Check one source by its name, such as `iscsi`. Other names pass. A persistent source also names namespaces."""
    if name not in REQUIRED:
        return
    yield from (required(f"{path}.{field}") for field in REQUIRED[name] if not source.get(field))
    for field in () if source.get("wwids") else ("partition", "lun"):
        yield from _byte(source.get(field, 0), f"{path}.{field}")
    for field in ("secretNamespace", "endpointsNamespace"):
        if source.get(field) == "":
            yield required(f"{path}.{field}")
    yield from checks.dns_label(source.get("endpointsNamespace"), f"{path}.endpointsNamespace")
    secret = source.get("secretRef")
    if secret is not None and (name in ("cinder", "storageos") or (name == "iscsi" and persistent)):
        fields = ("name", "namespace") if persistent and name != "iscsi" else ("name",)
        yield from (required(f"{path}.secretRef.{field}") for field in fields if not secret.get(field))
    if name in _CHECKS:
        yield from _CHECKS[name](source, path)


def validate_iscsi_name(name: str, volume: Source, path: str) -> Errors:
    """Check the name of a volume. With an iSCSI `initiatorName`, it becomes part of an interface's name."""
    iscsi = volume.get("iscsi") or {}
    if iscsi.get("initiatorName") is not None and len(f"{name}:{iscsi.get('targetPortal')}") > MAX_INTERFACE:
        yield invalid(path, name, f"NAME:TARGET_PORTAL must have at most {MAX_INTERFACE} characters")


def _azure_disk(source: Source, path: str) -> Errors:
    prefix = "/subscriptions/" if source.get("kind") == "Managed" else "https://"
    if source.get("diskURI") and not source["diskURI"].startswith(prefix):
        yield invalid(f"{path}.diskURI", source["diskURI"], f"must start with {prefix} for this `kind`")


def _fibre_channel(source: Source, path: str) -> Errors:
    if bool(source.get("targetWWNs")) == bool(source.get("wwids")):
        yield invalid(f"{path}.targetWWNs", source.get("targetWWNs"), "must specify either targetWWNs or wwids")
    if source.get("targetWWNs") and source.get("lun") is None:
        yield required(f"{path}.lun", "lun is required if targetWWNs is specified")


def _flex_volume(source: Source, path: str) -> Errors:
    for key in source.get("options") or ():
        if f".{key.partition('/')[0].lower()}".endswith((".kubernetes.io", ".k8s.io")):
            yield invalid(f"{path}.options[{key}]", key, "kubernetes.io and k8s.io namespaces are reserved")


def _flocker(source: Source, path: str) -> Errors:
    name = source.get("datasetName") or ""
    if bool(name) == bool(source.get("datasetUUID")):
        yield invalid(f"{path}.datasetName", name, "must specify either datasetName or datasetUUID")
    if "/" in name:
        yield invalid(f"{path}.datasetName", name, "must not contain '/'")


def _git_repo(source: Source, path: str) -> Errors:
    yield from checks.local_descending_path(source.get("directory") or "", f"{path}.directory")


def _iscsi(source: Source, path: str) -> Errors:
    for field in ("iqn", "initiatorName"):
        if source.get(field) is not None and not ISCSI_NAME.fullmatch(source[field]):
            yield invalid(f"{path}.{field}", source[field], "must be an iSCSI name in the format iqn, eui or naa")
    if (source.get("chapAuthDiscovery") or source.get("chapAuthSession")) and source.get("secretRef") is None:
        yield required(f"{path}.secretRef", "must be specified for CHAP authentication")


def _quobyte(source: Source, path: str) -> Errors:
    registry = source.get("registry")
    if registry and not all(HOST_AND_PORT.fullmatch(part) for part in registry.split(",")):
        yield invalid(f"{path}.registry", registry, "must be host:port pairs, separated by commas")
    yield from checks.max_bytes(MAX_TENANT)(source.get("tenant") or "", f"{path}.tenant")


def _storageos(source: Source, path: str) -> Errors:
    for field in ("volumeName", "volumeNamespace"):
        yield from checks.dns_label(source.get(field), f"{path}.{field}")


_CHECKS: Mapping[str, Callable[[Source, str], Errors]] = {
    "azureDisk": _azure_disk,
    "fc": _fibre_channel,
    "flexVolume": _flex_volume,
    "flocker": _flocker,
    "gitRepo": _git_repo,
    "iscsi": _iscsi,
    "quobyte": _quobyte,
    "storageos": _storageos,
}
