"""What happens to each key of the Compose specification. The table in the manual is generated from this one.

A path leaves out the names of services, volumes and so on. A key that has no entries below it stands for all of its
content.
"""

from dataclasses import dataclass
from enum import StrEnum


class Treatment(StrEnum):
    """The loader and the builder obey their keys before the translation starts."""

    OBEYED = "obeyed"
    LOADED = "loaded"
    BUILT = "built"
    WARNED = "warning"
    REJECTED = "rejected"


@dataclass(frozen=True, slots=True)
class Rule:
    """`text` is the message, or for an obeyed key what users should know. `harmless` values cause no message."""

    treatment: Treatment
    text: str = ""
    harmless: tuple[object, ...] = ()


def _each(parent: str, names: str, rule: Rule) -> dict[str, Rule]:
    return {f"{parent}.{name}".lstrip("."): rule for name in names.split()}


def _obeyed(text: str = "") -> Rule:
    return Rule(Treatment.OBEYED, text)


def _ignored(advice: str, *harmless: object) -> Rule:
    return Rule(Treatment.WARNED, f"it has no effect; {advice}", harmless)


def _rejected(advice: str, *harmless: object) -> Rule:
    return Rule(Treatment.REJECTED, f"it is not supported; {advice}", harmless)


NAMED = (
    "services",
    "networks",
    "volumes",
    "secrets",
    "configs",
    "services.depends_on",
    "services.networks",
    "services.ulimits",
)
"""The mappings whose keys the user chooses."""
OBEYED = _obeyed()
LOADED = Rule(Treatment.LOADED)
BUILT = Rule(Treatment.BUILT)
REMOVE = _ignored("remove it", False)
NODE_DECIDES = _ignored("the node's runtime decides", False)
NO_FIXED_ADDRESS = _ignored("the cluster assigns addresses, so connect by service name")
GPU_CAPABILITIES = _ignored("a request is for a GPU, whose driver decides", ["gpu"])
HOOK_OPTIONS = "user privileged working_dir environment"

KEYS: dict[str, Rule] = {
    **_each("", "name services networks volumes secrets configs", OBEYED),
    **_each("", "version include", LOADED),
    **_each("services", "env_file label_file extends profiles", LOADED),
    **_each(
        "services",
        "image command entrypoint environment working_dir stdin_open tty init user privileged read_only cap_add"
        " cap_drop container_name hostname links dns_opt dns_search extra_hosts expose ports networks volumes"
        " volumes_from tmpfs shm_size secrets configs depends_on healthcheck restart scale deploy stop_signal"
        " stop_grace_period pre_start post_start pre_stop cpus cpu_quota cpu_period mem_limit mem_reservation gpus"
        " platform pull_policy labels annotations x-windlass",
        OBEYED,
    ),
    "services.build": BUILT,
    "services.devices": _obeyed("below `/dev`"),
    "services.ulimits": _obeyed("not with the runtime `containerd`"),
    **_each("services.ulimits", "soft hard", OBEYED),
    "services.group_add": _obeyed("by number"),
    "services.network_mode": _obeyed("`container:` only within the project"),
    "services.runtime": _obeyed("names a RuntimeClass"),
    "services.security_opt": _obeyed("`no-new-privileges`, `apparmor`, `label` and `seccomp=unconfined`"),
    "services.sysctls": OBEYED,
    **_each("services", "pid ipc", _obeyed("`host`, or a service, which then shares its network too")),
    **_each(
        "services",
        "blkio_config cgroup cgroup_parent device_cgroup_rules isolation mem_swappiness memswap_limit oom_kill_disable"
        " oom_score_adj pids_limit storage_opt userns_mode uts",
        NODE_DECIDES,
    ),
    **_each(
        "services",
        "cpu_count cpu_percent cpu_shares cpu_rt_period cpu_rt_runtime cpuset",
        _ignored("use `cpus` or `deploy.resources`"),
    ),
    **_each("services", "attach develop domainname pull_refresh_after", REMOVE),
    "services.dns": _ignored("the cluster DNS forwards to the node's servers"),
    "services.external_links": _obeyed("on a shared network"),
    "services.logging": _ignored("read the logs with `windlass logs`"),
    "services.mac_address": NO_FIXED_ADDRESS,
    "services.credential_spec": _rejected("nodes run only Linux, so remove it"),
    "services.use_api_socket": _rejected("mount the node's socket in `volumes`", False),
    **dict.fromkeys(
        ("models", "services.models", "services.provider"), _rejected("run it as a service with an `image`")
    ),
    **_each(
        "services.build",
        "context dockerfile dockerfile_inline args target labels network no_cache pull cache_from cache_to extra_hosts"
        " shm_size ulimits ssh secrets additional_contexts entitlements privileged platforms tags x-windlass",
        BUILT,
    ),
    **_each("services.build", "isolation provenance sbom no_cache_filter", REMOVE),
    **_each("services.x-windlass", "host port pull_secret", OBEYED),
    "x-windlass": OBEYED,
    **_each("", "x-windlass.traefik services.x-windlass.traefik", _obeyed("serves Traefik's routers")),
    **_each("services.depends_on", "condition required restart", OBEYED),
    **_each("services.healthcheck", "test disable interval timeout retries start_period start_interval", OBEYED),
    **_each("services.ports", "target published host_ip protocol app_protocol mode", OBEYED),
    "services.ports.name": REMOVE,
    "services.networks.aliases": OBEYED,
    **_each("services.networks", "ipv4_address ipv6_address link_local_ips mac_address", NO_FIXED_ADDRESS),
    **_each("services.networks", "interface_name driver_opts priority gw_priority", REMOVE),
    **_each("services.volumes", "source target read_only bind volume tmpfs x-windlass x-windlass.host_path", OBEYED),
    "services.volumes.x-windlass.storage": _obeyed("`node`, `claim`, `copy` or `writable-copy`"),
    "services.volumes.type": _obeyed("`volume`, `bind` or `tmpfs`"),
    **_each(
        "services.volumes",
        "bind.propagation bind.selinux bind.create_host_path volume.nocopy volume.subpath tmpfs.size",
        OBEYED,
    ),
    **_each("services.volumes", "consistency bind.recursive volume.labels tmpfs.mode", REMOVE),
    "services.volumes.image": _rejected("copy the files into the service's image"),
    **_each("services.secrets", "source target mode", OBEYED),
    **_each("services.configs", "source target mode", OBEYED),
    **dict.fromkeys(
        ("services.secrets.uid", "services.secrets.gid", "services.configs.uid", "services.configs.gid"),
        Rule(Treatment.WARNED, "the file belongs to root, and every user in the container can read it", ("0",)),
    ),
    **_each("services.devices", "source target permissions", OBEYED),
    **_each("services.pre_start", f"command image {HOOK_OPTIONS}", OBEYED),
    "services.pre_start.per_replica": _ignored("a step runs in each new pod", True),
    **_each("services", "post_start.command pre_stop.command", _obeyed("one hook")),
    **_each("services.post_start", HOOK_OPTIONS, _ignored("a hook runs with the container's settings", False)),
    **_each("services.pre_stop", HOOK_OPTIONS, _ignored("a hook runs with the container's settings", False)),
    **_each("services.gpus", "count driver device_ids", OBEYED),
    "services.gpus.capabilities": GPU_CAPABILITIES,
    "services.gpus.options": REMOVE,
    **_each(
        "services.deploy",
        "mode replicas endpoint_mode labels update_config update_config.order update_config.parallelism"
        " update_config.delay restart_policy restart_policy.condition restart_policy.max_attempts placement"
        " placement.constraints placement.max_replicas_per_node",
        OBEYED,
    ),
    "services.deploy.update_config.failure_action": Rule(Treatment.LOADED, "`rollback` undoes the whole release"),
    "services.deploy.update_config.monitor": _ignored("an update has succeeded once its containers are healthy"),
    "services.deploy.update_config.max_failure_ratio": _ignored("one container that fails stops the update", 0, "0"),
    "services.deploy.rollback_config": _ignored("a rollback replaces containers as `update_config` says"),
    **_each("services.deploy", "restart_policy.delay restart_policy.window placement.preferences", REMOVE),
    "services.deploy.resources": OBEYED,
    **_each(
        "services.deploy.resources",
        "limits limits.cpus limits.memory reservations reservations.cpus reservations.memory reservations.devices",
        OBEYED,
    ),
    **_each("services.deploy.resources.reservations.devices", "count driver device_ids", OBEYED),
    "services.deploy.resources.reservations.devices.capabilities": GPU_CAPABILITIES,
    "services.deploy.resources.reservations.devices.options": REMOVE,
    "services.deploy.resources.reservations.generic_resources": _rejected("request a GPU with `gpus`"),
    "services.deploy.resources.limits.pids": NODE_DECIDES,
    **_each("networks", "name internal external", OBEYED),
    "networks.driver": _ignored("all pods are on the cluster's network", "bridge", "overlay"),
    "networks.ipam": NO_FIXED_ADDRESS,
    **_each("networks", "driver_opts enable_ipv4 enable_ipv6 attachable labels", _ignored("remove it")),
    **_each("volumes", "name external x-windlass x-windlass.shared x-windlass.size x-windlass.storage_class", OBEYED),
    "volumes.driver": _rejected("name a StorageClass in `x-windlass.storage_class`", "local"),
    "volumes.driver_opts": _obeyed("bind, nfs or tmpfs"),
    "volumes.labels": _obeyed("on a Docker node"),
    **_each("secrets", "name file environment external", OBEYED),
    **_each("configs", "name file environment content external", OBEYED),
    **_each("", "secrets.labels configs.labels", REMOVE),
    **_each(
        "",
        "secrets.driver secrets.driver_opts secrets.template_driver configs.template_driver",
        _rejected("use `file`, `environment` or `external`"),
    ),
}
