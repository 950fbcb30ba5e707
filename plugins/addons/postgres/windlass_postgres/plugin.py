"""The plugin `windlass-postgres`. Every process loads this module, so it imports the others when they are used."""

from collections.abc import Sequence
from pkgutil import resolve_name
from typing import Any

from windlass import CommandRegistration, ControllerRegistration, DriverRegistration, hookimpl
from windlass.operators import lazy_operator
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_postgres.names import GROUP, PLUGIN

windlass_hookspec_versions = (1,)


@hookimpl
def register_kinds() -> Sequence[Any]:
    """Register Postgres."""
    return [resolve_name("windlass_postgres.schemas:KIND")]


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Register the operator."""
    return [lazy_operator("postgres", "windlass_postgres.controller:operator")]


@hookimpl
def register_commands() -> Sequence[CommandRegistration]:
    """Register `windlass postgres`."""
    target = "windlass_postgres.commands:postgres"
    return [CommandRegistration("postgres", target, "Create and use PostgreSQL databases.", "applications")]


@hookimpl
def register_preparers() -> Sequence[DriverRegistration]:
    """Build the image for a namespace's first database."""
    return [DriverRegistration(f"Postgres.{GROUP}", lambda _: resolve_name("windlass_postgres.images:ImagePreparer")())]


@hookimpl(optionalhook=True)
def register_compose_keys() -> Sequence[Any]:
    """Register `postgres` and `database`."""
    return list(resolve_name("windlass_postgres.compose:KEYS"))


@hookimpl(optionalhook=True)
def register_diagnosis_checks() -> Sequence[Any]:
    """Register the check of databases."""
    return list(resolve_name("windlass_postgres.checks:CHECKS"))


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep a restore from electing a stale primary, and a copy of the cluster from writing to the archive."""
    steps = "windlass_postgres.restoring"
    return [RestoreRules(PLUGIN, keep=f"{steps}:keep", forget_machines=f"{steps}:forget_machines")]
