"""The labels and annotations in the manifests. Kubernetes ignores the annotations.

docs/reference/api.md describes those that users set or read.
"""

from windlass import ObjView
from windlass.objects import annotations_of, labels_of

PROJECT_LABEL = "compose.windlass.dev/project"
SERVICE_LABEL = "compose.windlass.dev/service"
VOLUME_LABEL = "compose.windlass.dev/volume"
DOCKER_VOLUME = "compose.windlass.dev/docker-volume"
"""On a claim or a PersistentVolume: the Docker volume that has its data. The next apply reuses it."""
VOLUME_KEYS = "compose.windlass.dev/volume-keys"
"""On a workload: the keys of the top-level volumes that it mounts. Its template does not depend on them."""
LAST_MOUNTS = "compose.windlass.dev/last-mounts"
"""On a claim: a line `SERVICE:PATH` for each mount that it had when `down` or `rm` removed the service."""
VOLUME_NAME = "compose.windlass.dev/volume-name"
"""On a claim: the name that Compose gives to its volume."""
SHARED_WITH = "compose.windlass.dev/shared-with"
"""On a claim: the namespace whose claim of the same volume has given it its directory."""
ENDS_WITH_SERVICE = "compose.windlass.dev/ends-with-service"
"""On the claim of an anonymous volume. A stored one without it returns after `down`."""
RETIRED = "compose.windlass.dev/retired"
"""On the claim of an anonymous volume: when its service was removed."""
SPARED_FILES = "compose.windlass.dev/spared-files"
"""On a Node: the time of the last restore, and the FILES_ID of each layer that an undo would need."""
GUEST_PREFIX = "guest.compose.windlass.dev/"
"""Names a service that runs in the pod of another one, as with `network_mode: service:NAME`."""
NETWORK_PREFIX = "network.compose.windlass.dev/"
"""A pod's label for each of its networks, by key. With `external.` before it, the label has the network's name."""
EXPOSED_PREFIX = "exposed.compose.windlass.dev/"
"""A pod's label, by which the Service for its published ports selects it."""
ALIAS_PREFIX = "alias.compose.windlass.dev/"
"""A pod's label for each of its aliases, by which the Service of that name selects it."""
INSPECTION_LABEL = "compose.windlass.dev/inspection"
"""On a pod that only inspects an image."""

# Read by the next apply, and by the commands.
UNHEALTHY_AFTER = "compose.windlass.dev/unhealthy-after"
"""On a workload: `SERVICE=SECONDS`, the time after which a service that is not ready counts as unhealthy."""
EDITION = "compose.windlass.dev/edition"
"""On a workload: which release's translation it keeps while it is unchanged."""
IMAGE_PREFIX = "image.compose.windlass.dev/"
"""On a workload, followed by a service: what the last apply found in its image."""

# Read by this plugin's controller.
REVISION = "compose.windlass.dev/revision"
"""On a workload and its pods: a digest that identifies the version of the service."""
DEPENDS_ON = "compose.windlass.dev/depends-on"
"""On a workload: the dependencies that its rollout waits for, as JSON."""
STOP_ORDER = "windlass.dev/stop-order"
"""On a pod: a node that shuts down stops the pods with the highest number first."""
REPLACES = "compose.windlass.dev/replaces"
"""On a workload: a sequence number, then the UIDs of the workloads that it replaces."""
FOLLOWS = "compose.windlass.dev/follows"
"""On a workload that writes data: the removed services that it waits for."""
ATTEMPT = "compose.windlass.dev/attempt"
"""On a pod template: how often the service was tried."""
INSTANCE = "compose.windlass.dev/instance"
"""On a workload: what replaces its UID in the identity of its containers' files. A new value discards them."""
PROVEN = "compose.windlass.dev/proven"
"""On a Deployment: which containers of a revision have run like a server."""
NOT_RETRIED = "compose.windlass.dev/not-retried"
"""On a Deployment that `compose up` has started: no run time raises its restart limits."""
CREATED = "compose.windlass.dev/created"
"""On a stopped workload whose version has never been started."""
PULLS_FOR = "compose.windlass.dev/pulls-for"
"""On a pod that pulls images before a rollout: the UID of the Deployment that waits for them."""
LISTENING = "compose.windlass.dev/listening"
"""The readiness gate and condition of a pod that is ready once it listens on its ports."""
MUST_LISTEN = "compose.windlass.dev/must-listen"
"""On a pod with that gate: it waits for a listening port even if no other pod of its service is ready."""

TRAEFIK = "compose.windlass.dev/traefik"
"""On the workloads of a project that was applied with the option `traefik`."""

FILES = "compose.windlass.dev/files"
"""Changes with the configuration files that a pod mounts from its node."""

SHARES_DATA_WITH = "compose.windlass.dev/shares-data-with"
"""Set by users on a service: patterns for the names of the Docker containers that may write to its data."""
SHARES_DATA = "compose.windlass.dev/shares-data"
"""Set to `true` by users, as a label of a Docker container that may write to any service's data."""

WARNINGS = "compose.windlass.dev/warnings"
"""On a workload: what the last apply warned about, one warning on each line. The diagnosis repeats it."""

# Read by the controllers of Deployments and Jobs, and by the diagnosis.
RUNS_ONCE = "windlass.dev/runs-once"
"""On a Deployment, ReplicaSet or Job: containers that start at most once.

In a Job, `podFailurePolicy` then applies only to pods that have not started.

A ReplicaSet copies `windlass.dev/runs-once` to its new pods. The node never restarts those containers, even after a
reboot. If the annotation lists all containers, a pod that has started is not replaced. When it ends without completing,
the ReplicaSet and the Deployment have the condition `PodsLost`.
"""
GATE = "windlass.dev/gate"
"""On a Deployment, DaemonSet or Job: no rollout starts until a controller copies the value to GATE_OPENED.

The controller gives its reason in `windlass.dev/gate-waiting` or `windlass.dev/gate-failed`. `windlass rollout undo`
removes the gate.
"""
RESTORED_PREFIX = "restored-"
"""A rollback puts this before the value of GATE."""
GATE_OPENED = "windlass.dev/gate-opened"
"""The value of GATE for which the rollout may start."""
GATE_WAITING = "windlass.dev/gate-waiting"
GATE_FAILED = "windlass.dev/gate-failed"

PODS_LOST = "PodsLost"
"""The condition of a Deployment whose pod runs once, and has ended before it completed."""

# Read by the backups.
SAVED_PATHS = "windlass.dev/saved-paths"

# Read by `apply --wait`.
WAIT_WARNING = "windlass.dev/wait-warning"

# Read by the API server when it applies and prunes.
HOLDS_DATA = "windlass.dev/holds-data"
ADDS_LABELS = "windlass.dev/adds-labels"

# Read by the host agent.
RETAINED = "windlass.dev/retained"
"""On a `local` PersistentVolume: a note about data that outlasts it. Pruning and `windlass down --purge` print it."""
READINESS_GATE = "windlass.dev/readiness-gate"
"""On a Pod: one more readiness gate."""
OWN_NAMES = "windlass.dev/own-names"
"""On a Pod: more names for its own address in `/etc/hosts`."""
USERS = "windlass.dev/users"
"""On a Pod: `CONTAINER=USER[:GROUP]`, by name, or `*` for the image's `USER` with its group.

With CRI, the group must be a number.
"""
RESTART_LIMITS = "windlass.dev/restart-limits"
"""On a Pod of a ReplicaSet: `CONTAINER=N` or `CONTAINER=unlimited`.

The container is not restarted after its own exit with 0, and at most N times after a failure.

A pod has completed when `windlass.dev/restart-limits` lists all of its containers, and they have exited with 0. Its
ReplicaSet does not replace it, even after its deletion, and counts it as available. When all replicas have completed,
the ReplicaSet and the Deployment have the condition `Completed`. Scaling down forgets completed pods. A pod with a
container that has no restarts left stays `Running` and unready.
"""
UNLIMITED = "unlimited"
STOP_SIGNAL = "windlass.dev/stop-signal"
ULIMITS = "windlass.dev/ulimits"
UNSET_ENV = "windlass.dev/unset-env"
SELINUX_RELABEL = "windlass.dev/selinux-relabel"
IMAGE_IDS = "windlass.dev/image-ids"
"""On a Pod: `IMAGE=sha256:HEX`.

A node that still has this version of the image runs it, although the tag has moved. The pull policy `Always` overrides
it.
"""
START_AFTER = "windlass.dev/start-after"
"""On a Pod: `CONTAINER=OTHER:STATE`. The container first starts when the other is `started`, `ready` or `completed`."""
NODE_NAMES = "windlass.dev/node-names"
"""On a Pod: names for its node's address in `/etc/hosts`."""
PEER_NAMES = "windlass.dev/peer-names"
"""On a Service: `LABEL=NAME`.

Pods with that label key resolve the name to it, with or without their namespace's domain. In another namespace they do
so only if both Namespaces have `LABEL=true`.
"""
DOCKER_PRESENCE = "windlass.dev/docker-presence"
DOCKER_GRANT_PREFIX = "docker.windlass.dev/"
DNS_ADDRESS = "windlass.dev/dns-address"
"""On a Pod: a loopback address on which it also reaches the cluster DNS. The node needs `nft` and `ip`."""
LOOPBACK_ONLY = "windlass.dev/loopback-only"
"""On a Pod: if `true`, it has no interface but loopback, and no address."""
NAMESPACED_SYSCTLS = "windlass.dev/namespaced-sysctls"
HOST_DEVICES = "windlass.dev/host-devices"
FILL_VOLUMES = "windlass.dev/fill-volumes"
"""On a Pod: volumes whose empty claim gets the image's files."""
HOST_ADDRESS = "windlass.dev/host-address"
UNPACK_VOLUMES = "windlass.dev/unpack-volumes"
"""On a Pod: `ARCHIVE=TARGET`.

The files of the volume `ARCHIVE` are the parts of a tar.gz, which is unpacked into an emptyDir or a provisioned claim,
like a writable copy. Nodes that can do it have this key as a label.
"""
SPARE_VOLUMES = "windlass.dev/spare-volumes"
ALL_PORTS = "windlass.dev/all-ports"
"""On a Service: if `true`, nftables forwards every port of the cluster IP."""
ADDRESS_FROM = "windlass.dev/address-from"
UNREADY_FALLBACK = "windlass.dev/unready-fallback"
"""On a Service: if `true`, unready pods are used while none is ready."""
WAIT_SECONDS = "windlass.dev/wait-seconds"
"""On a Service: for how many seconds, up to 120, new TCP connections and requests to the ingress wait.

They wait only while the Service has the label WAITING.
"""
WAITING = "windlass.dev/waiting"
"""The label that a controller sets on a Service while its pods are replaced."""
HOLD_SECONDS = 60
"""The value of WAIT_SECONDS: for how long connections wait while a service that stops first is replaced."""


def pairs_in(annotation: str) -> dict[str, str]:
    """Parse an annotation's value of the form `NAME=VALUE NAME=VALUE`."""
    entries = (entry.partition("=") for entry in annotation.split())
    return {name: value for name, _, value in entries}


def services_of(obj: ObjView) -> list[str]:
    """Return the services that run in a workload or pod, its own first. Their containers have the same names."""
    labels = labels_of(obj)
    guests = sorted(key.removeprefix(GUEST_PREFIX) for key in labels if key.startswith(GUEST_PREFIX))
    return [labels[SERVICE_LABEL], *guests] if SERVICE_LABEL in labels else []


def template_revision(workload: ObjView) -> str:
    """Return the revision of a workload's pod template, or ''."""
    return annotations_of(workload["spec"]["template"]).get(REVISION, "")
