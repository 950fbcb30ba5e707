"""The labels and annotations in the manifests. Kubernetes ignores the annotations, and docs/reference/api.md describes them."""

from windlass import ObjView
from windlass.objects import labels_of

PROJECT_LABEL = "compose.windlass.dev/project"
SERVICE_LABEL = "compose.windlass.dev/service"
VOLUME_LABEL = "compose.windlass.dev/volume"
DOCKER_VOLUME = "compose.windlass.dev/docker-volume"
VOLUME_NAME = "compose.windlass.dev/volume-name"
"""On a claim: the name that Compose gives to its volume."""
SHARED_WITH = "compose.windlass.dev/shared-with"
"""On a claim: the namespace whose claim of the same volume has given it its directory."""
ENDS_WITH_SERVICE = "compose.windlass.dev/ends-with-service"
"""On the claim of an anonymous volume. One from 0.4.0 lacks it, and returns after `down`, as that release promised."""
RETIRED = "compose.windlass.dev/retired"
"""On the claim of an anonymous volume: when its service was removed."""
GUEST_PREFIX = "guest.compose.windlass.dev/"
"""Names a service that runs in the pod of another one, as with `network_mode: service:NAME`."""
NETWORK_PREFIX = "network.compose.windlass.dev/"
EXPOSED_PREFIX = "exposed.compose.windlass.dev/"
ALIAS_PREFIX = "alias.compose.windlass.dev/"
INSPECTION_LABEL = "compose.windlass.dev/inspection"

# Read by the next apply, and by the commands.
UNHEALTHY_AFTER = "compose.windlass.dev/unhealthy-after"
EDITION = "compose.windlass.dev/edition"
IMAGE_PREFIX = "image.compose.windlass.dev/"

# Read by this plugin's controller.
REVISION = "compose.windlass.dev/revision"
DEPENDS_ON = "compose.windlass.dev/depends-on"
REPLACES = "compose.windlass.dev/replaces"
FOLLOWS = "compose.windlass.dev/follows"
ATTEMPT = "compose.windlass.dev/attempt"
PROVEN = "compose.windlass.dev/proven"
NOT_RETRIED = "compose.windlass.dev/not-retried"
"""On a Deployment that `compose up` has started: no run time raises its restart limits."""
CREATED = "compose.windlass.dev/created"
"""On a stopped workload whose version has never been started."""
PULLS_FOR = "compose.windlass.dev/pulls-for"
LISTENING = "compose.windlass.dev/listening"
MUST_LISTEN = "compose.windlass.dev/must-listen"

TRAEFIK = "compose.windlass.dev/traefik"
"""On the workloads of a project that was applied with the option `traefik`."""

# Changes with the configuration files that a pod mounts from its node.
FILES = "compose.windlass.dev/files"

SHARES_DATA_WITH = "compose.windlass.dev/shares-data-with"
"""Set by users on a service: patterns for the names of the Docker containers that may write to its data."""
SHARES_DATA = "compose.windlass.dev/shares-data"
"""Set to `true` by users, as a label of a Docker container that may write to any service's data."""

WARNINGS = "compose.windlass.dev/warnings"
"""On a workload: what the last apply warned about, one warning on each line. The diagnosis repeats it."""

# Read by the controllers of Deployments and Jobs, and by the diagnosis.
RUNS_ONCE = "windlass.dev/runs-once"
GATE = "windlass.dev/gate"
GATE_OPENED = "windlass.dev/gate-opened"
GATE_WAITING = "windlass.dev/gate-waiting"
GATE_FAILED = "windlass.dev/gate-failed"

PODS_LOST = "PodsLost"
"""The condition of a Deployment whose pod runs once, and has ended before it completed."""

# Read by `apply --wait`.
WAIT_WARNING = "windlass.dev/wait-warning"

# Read by the API server when it applies and prunes.
HOLDS_DATA = "windlass.dev/holds-data"
ADDS_LABELS = "windlass.dev/adds-labels"

# Read by the host agent.
RETAINED = "windlass.dev/retained"
READINESS_GATE = "windlass.dev/readiness-gate"
OWN_NAMES = "windlass.dev/own-names"
USERS = "windlass.dev/users"
RESTART_LIMITS = "windlass.dev/restart-limits"
UNLIMITED = "unlimited"
STOP_SIGNAL = "windlass.dev/stop-signal"
ULIMITS = "windlass.dev/ulimits"
SELINUX_RELABEL = "windlass.dev/selinux-relabel"
IMAGE_IDS = "windlass.dev/image-ids"
START_AFTER = "windlass.dev/start-after"
NODE_NAMES = "windlass.dev/node-names"
PEER_NAMES = "windlass.dev/peer-names"
DOCKER_PRESENCE = "windlass.dev/docker-presence"
DOCKER_GRANT_PREFIX = "docker.windlass.dev/"
DNS_ADDRESS = "windlass.dev/dns-address"
NAMESPACED_SYSCTLS = "windlass.dev/namespaced-sysctls"
HOST_DEVICES = "windlass.dev/host-devices"
FILL_VOLUMES = "windlass.dev/fill-volumes"
HOST_ADDRESS = "windlass.dev/host-address"
UNPACK_VOLUMES = "windlass.dev/unpack-volumes"
SPARE_VOLUMES = "windlass.dev/spare-volumes"
ALL_PORTS = "windlass.dev/all-ports"
ADDRESS_FROM = "windlass.dev/address-from"
UNREADY_FALLBACK = "windlass.dev/unready-fallback"
WAIT_SECONDS = "windlass.dev/wait-seconds"
WAITING = "windlass.dev/waiting"
HOLD_SECONDS = 60
"""The value of WAIT_SECONDS: for how long connections wait while a service that stops first is replaced."""


def services_of(obj: ObjView) -> list[str]:
    """Return the services that run in a workload or pod, its own first. These are also the names of their containers."""
    labels = labels_of(obj)
    guests = sorted(key.removeprefix(GUEST_PREFIX) for key in labels if key.startswith(GUEST_PREFIX))
    return [labels[SERVICE_LABEL], *guests] if SERVICE_LABEL in labels else []
