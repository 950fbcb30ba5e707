"""The list of built-in kinds."""

from windlass.apimachinery.scheme import KindDefinition, Scheme
from windlass.apis.admissionregistration import v1 as admissionregistration
from windlass.apis.apiextensions import v1 as apiextensions
from windlass.apis.apiregistration import v1 as apiregistration
from windlass.apis.apps import v1 as apps
from windlass.apis.autoscaling import v1 as autoscaling
from windlass.apis.batch import v1 as batch
from windlass.apis.certificates import v1 as certificates
from windlass.apis.coordination import v1 as coordination
from windlass.apis.core.v1 import configmap, event, namespace, replication_controller, secret, serviceaccount
from windlass.apis.core.v1.nodes import node
from windlass.apis.core.v1.pods import pod, template
from windlass.apis.core.v1.quota import limit_range, resource_quota
from windlass.apis.core.v1.services import endpoints, service
from windlass.apis.core.v1.volumes import persistent_volume, persistent_volume_claim
from windlass.apis.discovery import v1 as discovery
from windlass.apis.events import v1 as events
from windlass.apis.flowcontrol import v1 as flowcontrol
from windlass.apis.networking import v1 as networking
from windlass.apis.node import v1 as node_group
from windlass.apis.policy import v1 as policy
from windlass.apis.rbac import v1 as rbac
from windlass.apis.resource import v1 as resource
from windlass.apis.scheduling import v1 as scheduling
from windlass.apis.snapshot import v1 as snapshot
from windlass.apis.storage import v1 as storage

MODULES = (
    configmap,
    endpoints,
    event,
    limit_range,
    namespace,
    node,
    persistent_volume,
    persistent_volume_claim,
    pod,
    template,
    replication_controller,
    resource_quota,
    secret,
    service,
    serviceaccount,
    admissionregistration,
    apiextensions,
    apiregistration,
    apps,
    autoscaling,
    batch,
    certificates,
    coordination,
    discovery,
    events,
    flowcontrol,
    networking,
    node_group,
    policy,
    rbac,
    resource,
    scheduling,
    snapshot,
    storage,
)


def builtin_kinds() -> list[KindDefinition]:
    """Return every built-in kind."""
    return [kind for module in MODULES for kind in module.KINDS]


def builtin_scheme() -> Scheme:
    """Return a scheme of the built-in kinds."""
    return Scheme(builtin_kinds())
