"""Keeps the import paths of released modules working. A former name gives the module itself, not a copy."""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

MOVED = {
    "windlass.admission.authorizer": "windlass_api.dynamic_admission.authorizer",
    "windlass.admission.matching": "windlass_api.dynamic_admission.matching",
    "windlass.admission.plugin": "windlass_admission.plugin",
    "windlass.admission.policy": "windlass_api.policies.enforcement",
    "windlass.admission.service_address": "windlass_api.service_address",
    "windlass.admission.webhooks": "windlass_api.webhooks",
    "windlass.api.aggregator": "windlass_api.aggregation",
    "windlass.api.filters.flow_control": "windlass_api.flowcontrol.middleware",
    "windlass.api.flowcontrol": "windlass_api.flowcontrol",
    "windlass.api.manifests": "windlass_api.manifests",
    "windlass.api.metrics": "windlass_api.request_metrics.plugin",
    "windlass.api.proxy": "windlass_api.connections",
    "windlass.api.resources.node_watches": "windlass_api.node_revocation.node_watches",
    "windlass.api.virtual": "windlass_api.resource_metrics",
    "windlass.api.virtual.certificate_renewals": "windlass_api.certificates.certificate_renewals",
    "windlass.api.virtual.component_statuses": "windlass_api.component_statuses.component_statuses",
    "windlass.api.virtual.node_joins": "windlass_api.joins.node_joins",
    "windlass.api.virtual.plugins": "windlass_api.plugin_inventory.plugins",
    "windlass.api.virtual.pod_bindings": "windlass_api.binding.pod_bindings",
    "windlass.api.virtual.reviews": "windlass_auth.reviews.reviews",
    "windlass.api.virtual.service_account_tokens": "windlass_auth.service_accounts.service_account_tokens",
    "windlass.apimachinery.cel": "windlass_kinds.cel",
    "windlass.apimachinery.structural.defaults": "windlass_kinds.structural.defaults",
    "windlass.apimachinery.structural.formats": "windlass_kinds.structural.formats",
    "windlass.apimachinery.structural.patterns": "windlass_kinds.structural.patterns",
    "windlass.apimachinery.structural.validation": "windlass_kinds.structural.validation",
    "windlass.apis.admissionregistration": "windlass_kinds.admissionregistration",
    "windlass.apis.apiextensions": "windlass_kinds.apiextensions",
    "windlass.apis.apiregistration": "windlass_kinds.apiregistration",
    "windlass.apis.apps": "windlass_kinds.apps",
    "windlass.apis.authentication": "windlass_kinds.authentication",
    "windlass.apis.authorization": "windlass_kinds.authorization",
    "windlass.apis.autoscaling": "windlass_kinds.autoscaling",
    "windlass.apis.batch": "windlass_kinds.batch",
    "windlass.apis.batch.v1.schedule": "windlass.objects.schedules",
    "windlass.apis.certificates": "windlass_kinds.certificates",
    "windlass.apis.discovery": "windlass_kinds.discovery",
    "windlass.apis.events": "windlass_kinds.events",
    "windlass.apis.flowcontrol": "windlass_api.flowcontrol",
    "windlass.apis.metrics": "windlass_api.resource_metrics",
    "windlass.apis.networking": "windlass_kinds.networking",
    "windlass.apis.node": "windlass_kinds.node",
    "windlass.apis.policy": "windlass_kinds.policy",
    "windlass.apis.rbac": "windlass_auth.rbac",
    "windlass.apis.resource": "windlass_kinds.resource",
    "windlass.apis.scheduling": "windlass_kinds.scheduling",
    "windlass.apis.scheme": "windlass.testing.kinds",
    "windlass.apis.snapshot": "windlass_kinds.snapshot",
    "windlass.apis.storage": "windlass_kinds.storage",
    "windlass.apiserver.controllers.api_services": "windlass_api.aggregation.api_services",
    "windlass.apiserver.controllers.certificate_signer": "windlass_api.certificates.certificate_signer",
    "windlass.apiserver.controllers.crds": "windlass_api.crds.controller",
    "windlass.apiserver.controllers.dns_service": "windlass_api.services.dns_service",
    "windlass.apiserver.controllers.flow_control": "windlass_api.flowcontrol.controller",
    "windlass.apiserver.controllers.kubernetes_service": "windlass_api.services.kubernetes_service",
    "windlass.apiserver.controllers.node_revocation": "windlass_api.node_revocation.pruning",
    "windlass.apiserver.controllers.retired_objects": "windlass_auth.rbac.retired_objects",
    "windlass.apiserver.controllers.server_leases": "windlass_api.services.server_leases",
    "windlass.apiserver.controllers.server_probes": "windlass_api.services.server_probes",
    "windlass.apiserver.controllers.service_cidr": "windlass_api.services.service_cidr",
    "windlass.apiserver.controllers.service_repair": "windlass_api.services.service_repair",
    "windlass.auth.authn": "windlass_auth.authenticators",
    "windlass.auth.authn.authenticators": "windlass.auth.authenticators",
    "windlass.auth.authn.token_file": "windlass.auth.token_file",
    "windlass.auth.authz": "windlass_auth.authorizers",
    "windlass.auth.authz.authorizers": "windlass.auth.authorizers",
    "windlass.auth.authz.chain": "windlass.auth.chain",
    "windlass.auth.ingress": "windlass_auth.ingress",
    "windlass.auth.plugin": "windlass_auth.plugin",
    "windlass.auth.rbac": "windlass_auth.rbac",
    "windlass.auth.service_accounts.authenticator": "windlass_auth.service_accounts.authenticator",
    "windlass.auth.service_accounts.tokens": "windlass_auth.service_accounts.tokens",
    "windlass.objects.access": "windlass_kinds.objects.access",
    "windlass.objects.devices": "windlass_kinds.objects.devices",
    "windlass.objects.pods": "windlass_kinds.objects.pods",
    "windlass.objects.quota": "windlass_kinds.objects.quota",
    "windlass.objects.volumes": "windlass_kinds.objects.volumes",
    "windlass.objects.workloads": "windlass_kinds.objects.workloads",
    "windlass.plugin.hostnet": "windlass_hostlib.hostnet",
    "windlass.registry.crd": "windlass_api.crds",
    "windlass.registry.pods": "windlass_api",
    "windlass.registry.pods.binding": "windlass_api.binding.binding",
    "windlass.registry.pods.body": "windlass_api.pod_request_body",
    "windlass.registry.pods.eviction": "windlass_api.eviction.eviction",
    "windlass.registry.quota": "windlass_api.quota",
    "windlass.registry.rbac": "windlass_auth.rbac",
    "windlass.registry.services": "windlass_api.services",
}
"""The current name of each former one. A package's entry also covers those of its modules that have none."""


def current_name(name: str) -> str | None:
    """Return the current name of a module, or None if it has not moved."""
    package = name
    while package:
        if package in MOVED:
            return MOVED[package] + name.removeprefix(package)
        package = package.rpartition(".")[0]
    return None


class MovedModules:
    """A finder and loader at the end of `sys.meta_path`, where Python calls it only for a name that does not exist."""

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> ModuleSpec | None:
        """Return a spec for a former name."""
        current = current_name(name) if name.startswith("windlass.") else None
        return None if current is None else ModuleSpec(name, self, loader_state=current)  # type: ignore[arg-type]

    def create_module(self, _spec: ModuleSpec) -> None:
        """Let Python create the placeholder that `exec_module` replaces."""

    def exec_module(self, placeholder: ModuleType) -> None:
        """Import the module under its current name."""
        assert placeholder.__spec__ is not None
        module = sys.modules[placeholder.__name__] = import_module(placeholder.__spec__.loader_state)
        # Python would find a moved package's modules by itself, and load each again under its former name.
        if hasattr(module, "__path__") and sys.meta_path[0] is not self:
            sys.meta_path.insert(0, self)


def install() -> None:
    """Make the former names importable."""
    sys.meta_path.append(MovedModules())
