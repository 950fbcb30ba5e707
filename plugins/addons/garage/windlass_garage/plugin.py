"""The plugin `windlass-garage`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Sequence
from functools import partial
from pkgutil import resolve_name
from typing import Any

from windlass import ControllerRegistration, DriverRegistration, hookimpl
from windlass.operators import lazy_operator
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_garage.names import PLUGIN

windlass_hookspec_versions = (1,)


@hookimpl
def register_kinds() -> Sequence[Any]:
    """Register FileStore and Bucket."""
    return list(resolve_name("windlass_garage.schemas:KINDS"))


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the operators."""
    return [
        lazy_operator("garage-store", "windlass_garage.stores:operator"),
        lazy_operator("garage-buckets", "windlass_garage.buckets:operator"),
    ]


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the guard of the copies."""
    return [DriverRegistration("FileStoreCopies", lambda _: resolve_name("windlass_garage.admission:KeepCopies")())]


@hookimpl(optionalhook=True)
def register_storage_providers() -> Sequence[DriverRegistration]:
    """Register `cluster://`."""
    return [DriverRegistration("cluster", partial(_build, "provider:ClusterStorage"), "three copies on the nodes")]


@hookimpl(optionalhook=True)
def register_diagnosis_checks() -> Sequence[Any]:
    """Register the checks of the store and of buckets."""
    return list(resolve_name("windlass_garage.checks:CHECKS"))


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep a restore from losing the files, and a drill from touching them."""
    steps = {step: f"windlass_garage.restoring:{step}" for step in ("keep", "forget_machines", "silence")}
    return [
        RestoreRules(PLUGIN, keep=steps["keep"], forget_machines=steps["forget_machines"], silence=steps["silence"])
    ]


def _build(target: str, context: Any) -> Any:
    return resolve_name(f"windlass_garage.{target}")(context)
