"""Reject workloads that lack the labels which this cluster requires.

[plugins.config.require-labels]
labels = ["team"]
"""

import logging
from collections.abc import Mapping, Sequence
from typing import Any

import marshmallow
import pluggy

from windlass import AdmissionRequest, DriverContext, DriverRegistration, InvalidError, hookimpl, hookspec

log = logging.getLogger(__name__)
WORKLOADS = frozenset({"deployments", "replicasets", "pods"})


class Section(marshmallow.Schema):
    """The plugin's configuration."""

    labels = marshmallow.fields.List(marshmallow.fields.String(), load_default=["team"])


class Hooks:
    """The hooks that other plugins may implement. `relay` calls them."""

    relay: pluggy.HookRelay | None = None

    @hookspec(firstresult=True)
    def exempt_from_required_labels(self, request: AdmissionRequest) -> bool | None:
        """Return True to accept a workload that lacks a required label."""


class RequireLabels:
    """Requires labels on workloads without an owner. Those that a controller creates get their owner's labels."""

    name = "RequireLabels"

    def __init__(self, context: DriverContext) -> None:
        self._labels = tuple(context.config["labels"])

    def admit(self, request: AdmissionRequest) -> None:
        """Change nothing."""

    def validate(self, request: AdmissionRequest) -> None:
        """Reject with 422, naming the first missing label.

        An update may not remove a label. An object that lacked one before the policy existed may still be changed and
        deleted.
        """
        if request.operation not in ("CREATE", "UPDATE") or request.subresource or request.obj is None:
            return
        metadata = request.obj["metadata"]
        if request.resource not in WORKLOADS or metadata.get("ownerReferences") or metadata.get("deletionTimestamp"):
            return
        missing = [label for label in self._labels if label not in metadata.get("labels", {})]
        if request.old is not None:
            had = request.old["metadata"].get("labels", {})
            missing = [label for label in missing if label in had]
        if missing and not (Hooks.relay and Hooks.relay.exempt_from_required_labels(request=request)):
            raise InvalidError(
                f"metadata.labels: this cluster requires the label {missing[0]!r}; add it and apply again"
            )


@hookimpl
def add_hooks(pluginmanager: pluggy.PluginManager) -> None:
    """Declare `exempt_from_required_labels`."""
    pluginmanager.add_hookspecs(Hooks)
    Hooks.relay = pluginmanager.hook


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's configuration section."""
    return {"section": "require-labels", "schema": Section}


@hookimpl
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Register the admission plugin."""
    return [DriverRegistration("RequireLabels", RequireLabels, "rejects workloads that lack the required labels")]


@hookimpl
def on_startup(process: str) -> None:
    """Log that the policy is in force, in the process that enforces it."""
    if process == "apiserver":
        log.warning("require-labels is in force")


@hookimpl
def on_shutdown(process: str) -> None:
    """Log that the policy is no longer in force."""
    if process == "apiserver":
        log.warning("require-labels is no longer in force")
