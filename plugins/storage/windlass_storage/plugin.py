"""Registers the built-in volume drivers, through the same hook as third-party ones."""

from collections.abc import Callable, Sequence
from pkgutil import resolve_name
from typing import Any

from windlass import DriverRegistration, NodeContext, hookimpl

windlass_hookspec_versions = (1,)
DEFAULT_STATE = "/var/lib/windlass/volumes"


def _stateless(name: str) -> Callable[[NodeContext], Any]:
    """Return a builder that imports the driver's class when it is called: every process loads this module."""
    return lambda _context: resolve_name(f"windlass_storage.{name}")()


def _with_state(name: str) -> Callable[[NodeContext], Any]:
    def build(context: NodeContext) -> Any:
        return resolve_name(f"windlass_storage.{name}")(str(context.state_dir or DEFAULT_STATE))

    return build


@hookimpl
def register_volume_drivers() -> Sequence[DriverRegistration]:
    """Register the drivers of ephemeral volumes, host paths and persistent volumes."""
    drivers = (
        ("empty-dir", _stateless("emptydir:EmptyDirDriver"), "emptyDir: a temporary directory on disk or in memory"),
        ("host-path", _stateless("hostpath:HostPathDriver"), "hostPath: a file or directory on the node"),
        ("configmap", _stateless("api_data:ConfigMapDriver"), "configMap: a ConfigMap's keys as files"),
        ("secret", _stateless("api_data:SecretDriver"), "secret: a Secret's keys as files in memory"),
        ("downward-api", _stateless("api_data:DownwardApiDriver"), "downwardAPI: pod fields as files"),
        (
            "projected",
            _stateless("api_data:ProjectedDriver"),
            "projected: several sources, including tokens, in one directory",
        ),
        (
            "local",
            _with_state("local:LocalDriver"),
            "local: directories on the node, provisioned by windlass.dev/hostpath",
        ),
        ("loop", _with_state("loop:build"), "windlass.dev/loop: fixed-size ext4 images on the node's disk"),
        ("nfs", _stateless("nfs:NfsDriver"), "nfs: an NFS export"),
    )
    return [DriverRegistration(*driver) for driver in drivers]
