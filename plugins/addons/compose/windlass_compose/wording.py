"""The words of Compose for `windlass why`. Only the diagnosis add-on's hook imports this module."""

from collections.abc import Iterator, Mapping

from windlass import Obj
from windlass.objects import annotations_of, labels_of
from windlass_compose.markers import (
    EXPOSED_PREFIX,
    PROJECT_LABEL,
    UNHEALTHY_AFTER,
    VOLUME_LABEL,
    WARNINGS,
    services_of,
)
from windlass_compose.status import written_name
from windlass_diagnosis import Wording

TERMS: Mapping[str, str | None] = {
    "pod": "container",
    "pods": "containers",
    "Pod Security": "Pod Security",
    "pod or container": "container",
    "the pod itself": "its own container",
    "in the same pod": "in the same network stack",
    "Service": "service",
    "the pods of Service": "service",
    "another pod": "another service",
    "the name of its Service": "its name",
    "has no pod": "does not run",
    "has no ready pod": "is not running, or is not healthy",
    "in namespace": "in project",
    "that workload": "that service",
    "The Job": "It",
    "Job *": "the service",
    "init container": "`pre_start` step",
    "from Secret *": "in the project",
    "Secret *": "the file",
    "NetworkPolicy * does not let": "`networks` does not let",
    "Its new pods do not start": "It does not start",
    "startup probe": "`healthcheck`",
    "readiness probe": "`healthcheck`",
    "the probe": "the `healthcheck`",
    "the probe's `timeoutSeconds`": "`healthcheck.timeout`",
    "raise its `failureThreshold`": "raise `healthcheck.start_period`",
    "add a `startupProbe`": "raise `healthcheck.start_period`",
    "give it a `readinessProbe`": "give it a `healthcheck`",
    "`postStart`": "`post_start`",
    "`env`": "`environment`",
    "the container's `env`": "the service's `environment`",
    "`args`": "`command`",
    "`runAsUser`": "`user`",
    "`runAsUser: 0`": "`user: root`",
    "`readOnlyRootFilesystem`": "`read_only`",
    "`readOnly`": "`:ro`",
    "an `emptyDir` volume": "a `tmpfs` or a volume",
    "the annotation `windlass.dev/ulimits`": "`ulimits`",
    "`sizeLimit`": "`size`",
    "the volume's `mountPath`": "the target of the mount",
    "Set `defaultMode: 0755` in": "Run `chmod +x` on the source of",
    "with `defaultMode: 0444`": "with `chmod a+r` or the key `mode`",
    "`capabilities.drop`": "`cap_drop`",
    "`securityContext.capabilities.add": "`cap_add",
    "`hostNetwork`": "`network_mode: host`",
    "`resources.limits.memory`": "`mem_limit` or `deploy.resources.limits.memory`",
    "`resources.requests.memory`": "`mem_reservation` or `deploy.resources.reservations.memory`",
    "`resources.requests.cpu`": "`deploy.resources.reservations.cpus`",
    "(it defaults to the limit), or add": "in the file, or add",
    "`imagePullPolicy`": "`pull_policy`",
    "`imagePullPolicy: IfNotPresent`": "`pull_policy: missing`",
    "a Secret and name it in `imagePullSecrets`": "a Secret and name it in `x-windlass.pull_secret`",
    "`nodeSelector`": "`deploy.placement.constraints`",
    "Set the Service's `targetPort`": "Set the container's port in `ports`",
    "make it the Service's `targetPort`": "make it the container's port in `ports`",
    "Check the Service's `targetPort` too": "Between services, that is the container's port, not the published one",
    "take its address from a variable with the `fieldRef` status.hostIP": (
        "add `host.docker.internal:host-gateway` to `extra_hosts`"
    ),
    "Add an `ingress` rule there for this pod's labels and namespace, and the pods' port *": (
        "Add a common network to the `networks` of both services"
    ),
    "Add an `egress` rule with an `ipBlock` for that address": "Add a network that is not `internal` to its `networks`",
    "or create the Service": "or add that service to the project",
    "For work that is meant to finish, use a Job": 'For work that is meant to finish, set `restart: "no"`',
    "a loop in the container or a CronJob": "a loop in the container",
    "StorageClass": "storage class",
    **dict.fromkeys(("ConfigMap", "a Secret", "apply the Job again", "`selector`", "`labels`", "`egress`", "`$(*)`")),
    **dict.fromkeys(("BackoffLimitExceeded", "let an init container", "Only a Service", "for Deployment")),
}
FIXES = {
    "MissingSecret": "For an `external` secret or config, create that Secret. Otherwise apply the project again.",
    "MissingSecretKey": "Add that key to the Secret. It has the name of the `external` secret or config.",
    "MissingClaim": "For an `external` volume, create that claim. Otherwise apply the project again.",
    "MissingStorageClass": (
        "Create that storage class, or give the cluster a default one. Then apply the project again."
    ),
    "MountFailed": "Correct the entry in `volumes`, or make its source available on that node.",
    "HostPortConflict": "Publish another port in `ports`, or remove `mode: host` there.",
    "NoExternalAddress": "Free the published port on the node, or publish another one in `ports`.",
    "NoMatchingNode": "Correct `deploy.placement.constraints`, or add the label to a node.",
    "SelectsNothing": "The service no longer publishes this. Apply the project with `--prune` to remove it.",
    "QuotaRequiresResources": "Set `deploy.resources.limits` and `deploy.resources.reservations` for the service.",
    "PodsRejected": "Change the service as the message requires.",
    "PodSecurityViolation": (
        "Change what the message names. The level `restricted` needs a numeric `user` other than 0, `cap_drop: [ALL]` "
        "and `security_opt: [no-new-privileges]`. An administrator can give the namespace another level."
    ),
    "RolloutStuck": "Fix what keeps the new container from becoming healthy, or apply the previous file.",
    "MissingCertificate": "Check that the host name in `x-windlass.host` leads to the cluster, and read the event.",
}
PINNED_TERMS = {"the `nodeSelector`": "the place of its bind mounts or loopback ports,"}
PINNED_FIX = (
    "Its bind mounts or its ports on 127.0.0.1 keep it on the node where it was deployed. Bring that node back, or set "
    "`x-windlass: {storage: node}` on the mounts and deploy on another node with `--take-over`."
)
SECRETS_DIRECTORY = "/run/secrets/"


def wording_of(obj: Obj) -> Wording:
    """Return the wording for an object of a project."""
    labels = labels_of(obj)
    keys = services_of(obj)
    project = written_name(labels[PROJECT_LABEL])
    if not keys:
        claim = obj.get("spec", {}).get("claimRef") or obj["metadata"]
        name = written_name(claim["name"])
        title = f"volume {name}" if VOLUME_LABEL in labels else f"project {project}"
        return Wording(name, title, terms={**TERMS, "claim": "volume"}, fixes=FIXES)
    pod = obj.get("spec", {}).get("template") or (obj if obj["kind"] == "Pod" else {"metadata": {}, "spec": {}})
    namespace = obj["metadata"]["namespace"]
    compose = f"windlass compose -p {project}" + ("" if namespace == project else f" -n {namespace}")
    entries = (entry.partition("=") for entry in annotations_of(obj).get(UNHEALTHY_AFTER, "").split())
    terms, fixes = _for_placement(pod["spec"])
    return Wording(
        written_name(keys[0]),
        f"service {written_name(keys[0])}",
        terms={**terms, **{f"container {key}": f"service {written_name(key)}" for key in keys}, **dict(_volumes(pod))},
        fixes=fixes,
        logs={key: f"`{compose} logs {written_name(key)}`" for key in keys},
        warnings=annotations_of(obj).get(WARNINGS, "").splitlines(),
        plain_secrets=set(_plain_secrets(pod["spec"], keys)),
        start_seconds={key: float(seconds) for key, _, seconds in entries if seconds.isdecimal()},
        is_server=len(keys) == 1 and any(label.startswith(EXPOSED_PREFIX) for label in labels_of(pod)),
    )


def _for_placement(spec: Obj) -> tuple[Mapping[str, str | None], Mapping[str, str]]:
    """Return the terms and the fixes. A host name in the selector comes from no key of the file."""
    if "kubernetes.io/hostname" not in (spec.get("nodeSelector") or ()):
        return TERMS, FIXES
    fix = PINNED_FIX
    if "nodeAffinity" in (spec.get("affinity") or ()):
        fix += " The node must also match `platform` and `deploy.placement.constraints`."
    return {**TERMS, **PINNED_TERMS}, {**FIXES, "NoMatchingNode": fix}


def _volumes(pod: Obj) -> Iterator[tuple[str, str]]:
    """Yield the terms for the generated names of volumes."""
    for volume in pod["spec"].get("volumes") or ():
        source = volume.get("hostPath", {}).get("path")
        target = next((mount["mountPath"] for mount in _mounts(pod["spec"]) if mount["name"] == volume["name"]), "")
        if source or target:  # no container mounts an archive
            yield f"volume {volume['name']}", f"the bind mount of {source}" if source else f"the mount of {target}"


def _plain_secrets(spec: Obj, keys: list[str]) -> Iterator[str]:
    """Yield the Secrets that hold `environment`, `configs` and copied files."""
    generated = tuple(f"{key}-" for key in keys)
    for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
        references = [entry.get("secretRef") for entry in container.get("envFrom") or ()]
        references += [entry.get("valueFrom", {}).get("secretKeyRef") for entry in container.get("env") or ()]
        yield from (
            reference["name"] for reference in references if reference and reference["name"].startswith(generated)
        )
    of_secrets = {mount["name"] for mount in _mounts(spec) if mount["mountPath"].startswith(SECRETS_DIRECTORY)}
    for volume in spec.get("volumes") or ():
        name = volume.get("secret", {}).get("secretName", "")
        if name.startswith(generated) and volume["name"] not in of_secrets:
            yield name


def _mounts(spec: Obj) -> list[Obj]:
    return [mount for container in spec.get("containers") or () for mount in container.get("volumeMounts") or ()]
