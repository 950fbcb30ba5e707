"""The keys of the Compose specification: their types, short forms, defaults and how overrides merge."""

from collections.abc import Hashable
from dataclasses import replace
from operator import itemgetter
from typing import Any

from windlass_compose.loading import short_syntax as short
from windlass_compose.loading import values
from windlass_compose.loading.commands import command
from windlass_compose.loading.session import Keys
from windlass_compose.loading.shapes import Assignments, Context, ListOf, MapOf, Record, Scalar, Shape


def _all(shape: Shape, keys: str) -> dict[str, Shape]:
    """Give the same shape to several keys, which are separated by spaces."""
    return dict.fromkeys(keys.split(), shape)


def _kept(shape: Shape) -> Shape:
    return replace(shape, keeps_zero=True)


def _name_part(entry: str) -> str:
    return entry.partition("=")[0]


def _port_identity(port: dict[str, Any]) -> Hashable:
    host_ip = port.get("host_ip", "0.0.0.0")  # noqa: S104
    return (host_ip, port.get("published"), port.get("target"), port.get("protocol", "tcp"))


def _with_count(request: dict[str, Any]) -> dict[str, Any]:
    return request if "device_ids" in request else {"count": -1} | request


def _capitalized(limit: dict[str, Any]) -> dict[str, Any]:
    return {key.capitalize(): value for key, value in limit.items()}


def _bind_options(options: dict[str, Any]) -> dict[str, Any]:
    """Keep `create_host_path` only if it is false."""
    return {key: value for key, value in options.items() if (key, value) != ("create_host_path", True)}


class _Options(MapOf):
    """A mapping in which a key without a value is an empty string."""

    def render(self, value: Any) -> Any:
        """Return the mapping with strings only."""
        return {key: text or "" for key, text in value.items()}


class _Labels(_Options, Assignments):
    """Assignments in which a name without a value is an empty string."""


class _Sorted(ListOf):
    """A list whose order has no meaning."""

    def render(self, value: Any) -> Any:
        """Return the items in order."""
        return sorted(value)


class _Subnets(ListOf):
    """An override lists all subnets. Those that it repeats keep their other keys."""

    def combine(self, earlier: Any, later: Any) -> Any:
        """Return the later subnets, each merged onto the earlier one."""
        known = {entry.get("subnet"): entry for entry in earlier}
        return [self.item.merge(known.get(entry.get("subnet")), entry) for entry in later]


class _Limit(Record):
    """A single number, or a soft and a hard limit."""

    def convert(self, value: Any, keys: Keys, context: Context) -> Any:
        """Read either form."""
        return Record.convert(self, value, keys, context) if isinstance(value, dict) else values.integer(value)

    def check(self, value: Any, keys: Keys) -> None:
        """Require both limits of a mapping."""
        if not isinstance(value, int):
            Record.check(self, value, keys)

    def render(self, value: Any) -> Any:
        """Return the limit. Zero is an empty mapping."""
        return (value or {}) if isinstance(value, int) else Record.render(self, value)


class _Logging(Record):
    """The options of one logging driver do not apply to another."""

    def combine(self, earlier: Any, later: Any) -> Any:
        """Merge only if the driver stays the same."""
        changes_driver = "driver" in earlier and "driver" in later and earlier["driver"] != later["driver"]
        return later if changes_driver else Record.combine(self, earlier, later)


TEXT = Scalar(values.text)
BOOLEAN = Scalar(values.boolean)
INTEGER = Scalar(values.integer)
TRUNCATED = Scalar(values.truncated)
COUNT = Scalar(values.between(0))
NUMBER = Scalar(values.number)
SIZE = Scalar(values.size)
DURATION = Scalar(values.duration)
PATH = Scalar(values.text, expand=short.local_path)
COMPOSE_FILE = Scalar(values.text, expand=short.compose_file)
CONTEXT = Scalar(values.text, expand=short.build_context)
TEXTS = ListOf(TEXT)
STRICT_SET = ListOf(TEXT, rejects_repeats=True)
SET = ListOf(TEXT, _name_part)
TEXT_OR_SET = replace(SET, expand=short.listed)
TEXT_OR_STRICT_SET = replace(STRICT_SET, expand=short.listed)
_ASSIGNED = Scalar(values.any_text, nullable=True, replaces=True)
VARIABLES = Assignments(_ASSIGNED, expand=short.variables)
LABELS = _Labels(_ASSIGNED, expand=short.assignments)
OPTIONS = MapOf(Scalar(values.text_or_number))
COMMAND = ListOf(TEXT, expand=command, nullable=True, keeps_zero=True, replaces=True)
EXTRA_HOSTS = _Sorted(TEXT, expand=short.extra_hosts)
ULIMITS = MapOf(_Limit(_all(INTEGER, "soft hard"), required=("soft", "hard"), replaces=True))
FILE_REFERENCE = Record(
    {**_all(TEXT, "source target uid gid"), "mode": Scalar(values.file_mode)}, expand=short.under("source")
)
_HOOK = {"command": COMMAND, **_all(TEXT, "user working_dir"), "privileged": BOOLEAN, "environment": VARIABLES}
HOOK = Record(_HOOK, required=("command",), defaults={"command": None})
DEVICE_REQUEST = Record(
    {
        **_all(STRICT_SET, "capabilities device_ids"),
        "count": Scalar(values.device_count),
        "driver": TEXT,
        "options": LABELS,
    },
    finish=_with_count,
)

BUILD = Record(
    {
        "context": CONTEXT,
        **_all(TEXT, "dockerfile dockerfile_inline network target isolation"),
        **_all(TEXTS, "entitlements cache_from cache_to platforms"),
        **_all(BOOLEAN, "no_cache pull privileged"),
        **_all(Scalar(values.text_or_boolean), "provenance sbom"),
        "additional_contexts": MapOf(CONTEXT, expand=short.assignments),
        "args": VARIABLES,
        "extra_hosts": EXTRA_HOSTS,
        "labels": LABELS,
        "no_cache_filter": TEXT_OR_STRICT_SET,
        "secrets": ListOf(FILE_REFERENCE),
        "shm_size": SIZE,
        "ssh": MapOf(replace(PATH, nullable=True), expand=short.assignments),
        "tags": SET,
        "ulimits": ULIMITS,
    },
    expand=short.under("context"),
)

_UPDATE = Record(
    {
        "parallelism": _kept(COUNT),
        **_all(Scalar(lambda value: values.duration(value).removeprefix("0s")), "delay monitor"),
        "failure_action": TEXT,
        "max_failure_ratio": NUMBER,
        "order": Scalar(values.choice("start-first", "stop-first")),
    }
)
_RESOURCES = {"cpus": NUMBER, "memory": Scalar(values.size_text)}
_GENERIC_RESOURCE = Record({"kind": TEXT, "value": TRUNCATED}, defaults={"kind": "", "value": 0})
_RESERVATIONS = {
    "generic_resources": ListOf(Record({"discrete_resource_spec": _GENERIC_RESOURCE})),
    "devices": ListOf(replace(DEVICE_REQUEST, required=("capabilities",))),
}
DEPLOY = Record(
    {
        **_all(TEXT, "mode endpoint_mode"),
        **_all(_UPDATE, "update_config rollback_config"),
        "replicas": _kept(INTEGER),
        "labels": LABELS,
        "resources": Record(
            {"limits": Record(_RESOURCES | {"pids": INTEGER}), "reservations": Record(_RESOURCES | _RESERVATIONS)}
        ),
        "restart_policy": Record({"condition": TEXT, **_all(DURATION, "delay window"), "max_attempts": _kept(COUNT)}),
        "placement": Record(
            {"constraints": TEXTS, "preferences": ListOf(Record({"spread": TEXT})), "max_replicas_per_node": COUNT}
        ),
    },
    defaults={"resources": {}, "placement": {}},
    nullable=True,
)

_WATCH = Record(
    {
        "path": PATH,
        "action": Scalar(values.choice("rebuild", "sync", "restart", "sync+restart", "sync+exec")),
        **_all(TEXT_OR_STRICT_SET, "ignore include"),
        "target": TEXT,
        "exec": HOOK,
        "initial_sync": Scalar(values.strict_boolean),
    },
    required=("path", "action"),
    defaults={"exec": {}},
)
_RATE = Record({"path": TEXT, "rate": SIZE}, defaults={"path": "", "rate": "0"}, finish=_capitalized)
_WEIGHT = Record({"path": TEXT, "weight": COUNT}, defaults={"path": "", "weight": 0}, finish=_capitalized)
BLOCK_IO = Record(
    {
        **_all(ListOf(_RATE), "device_read_bps device_read_iops device_write_bps device_write_iops"),
        "weight": COUNT,
        "weight_device": ListOf(_WEIGHT),
    }
)
DEPENDENCY = Record(
    {
        "condition": Scalar(values.choice("service_started", "service_healthy", "service_completed_successfully")),
        "restart": BOOLEAN,
        "required": Scalar(values.strict_boolean),
    },
    required=("condition",),
    defaults={"required": True},
)
ENV_FILE = Record(
    {"path": PATH, "format": TEXT, "required": BOOLEAN},
    required=("path",),
    defaults={"required": True},
    expand=short.under("path"),
)
HEALTHCHECK = Record(
    {
        "test": ListOf(TEXT, expand=short.health_test, replaces=True),
        **_all(DURATION, "interval timeout start_period start_interval"),
        "retries": Scalar(lambda value: values.between(0)(values.truncated(value)), keeps_zero=True),
        "disable": BOOLEAN,
    }
)
ATTACHMENT = Record(
    {
        **_all(SET, "aliases link_local_ips"),
        **_all(TEXT, "interface_name ipv4_address ipv6_address mac_address"),
        **_all(Scalar(values.unquoted_integer), "priority gw_priority"),
        "driver_opts": OPTIONS,
    },
    nullable=True,
)
PORT = Record(
    {
        **_all(TEXT, "name mode protocol app_protocol"),
        "host_ip": Scalar(values.ip_address),
        "target": Scalar(values.between(1)),
        "published": Scalar(values.text_or_integer),
    },
    required=("target",),
    defaults={"mode": "ingress", "protocol": "tcp"},
    expand=short.port,
)
_BIND = {
    "propagation": TEXT,
    "create_host_path": _kept(BOOLEAN),
    "recursive": Scalar(values.choice("enabled", "disabled", "writable", "readonly")),
    "selinux": Scalar(values.choice("z", "Z")),
}
MOUNT = Record(
    {
        "type": Scalar(values.choice("bind", "volume", "tmpfs", "cluster", "npipe", "image")),
        **_all(TEXT, "source target consistency"),
        "read_only": BOOLEAN,
        "bind": Record(_BIND, finish=_bind_options),
        "volume": Record({"labels": LABELS, "nocopy": BOOLEAN, "subpath": TEXT}),
        "tmpfs": Record({"size": SIZE, "mode": Scalar(values.unquoted_integer)}),
        "image": Record({"subpath": TEXT}),
    },
    required=("type",),
    expand=short.mount,
)
_DEVICE = Record(_all(TEXT, "source target permissions"), required=("source", "target"), expand=short.device)
_PULL_POLICIES = "always|never|build|if_not_present|missing|refresh|daily|weekly|every_([0-9]+[wdhms])+"
_PROVIDER_OPTION = ListOf(Scalar(values.any_text), expand=lambda value, *_: value if type(value) is list else [value])

SERVICE = Record(
    {
        **_all(TEXT, "cgroup_parent cpuset domainname hostname image ipc isolation mac_address network_mode platform"),
        **_all(TEXT, "pull_refresh_after restart runtime stop_signal user userns_mode uts working_dir"),
        **_all(BOOLEAN, "oom_kill_disable privileged read_only stdin_open tty"),
        **_all(_kept(BOOLEAN), "attach init"),
        **_all(TRUNCATED, "cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares pids_limit"),
        **_all(SIZE, "mem_limit mem_reservation mem_swappiness memswap_limit shm_size"),
        **_all(SET, "cap_add cap_drop dns_opt links profiles"),
        **_all(STRICT_SET, "device_cgroup_rules external_links security_opt volumes_from"),
        **_all(TEXT_OR_SET, "dns_search tmpfs"),
        **_all(LABELS, "annotations labels sysctls"),
        **_all(COMMAND, "command entrypoint"),
        **_all(ListOf(HOOK), "post_start pre_stop"),
        "blkio_config": BLOCK_IO,
        "build": BUILD,
        "cgroup": Scalar(values.choice("host", "private")),
        "configs": ListOf(FILE_REFERENCE, lambda config: config.get("target", f"/{config.get('source')}")),
        "container_name": Scalar(values.matching("(?s).*[a-zA-Z0-9][a-zA-Z0-9_.-].*", "two or more letters or digits")),
        "cpu_count": COUNT,
        "cpu_percent": Scalar(values.between(0, 100)),
        "cpus": NUMBER,
        "credential_spec": Record(_all(TEXT, "config file registry")),
        "depends_on": MapOf(
            DEPENDENCY, has_names=True, expand=short.names({"condition": "service_started", "required": True})
        ),
        "deploy": DEPLOY,
        "develop": Record({"watch": ListOf(_WATCH)}, nullable=True),
        "devices": ListOf(_DEVICE, lambda device: device.get("target")),
        "dns": replace(SET, expand=short.dns_servers),
        "env_file": ListOf(ENV_FILE, lambda file: file.get("path"), expand=short.listed),
        "environment": VARIABLES,
        "expose": ListOf(Scalar(values.text_or_integer), str),
        "extends": Record({"service": TEXT, "file": COMPOSE_FILE}, expand=short.under("service"), nullable=True),
        "extra_hosts": EXTRA_HOSTS,
        "gpus": ListOf(DEVICE_REQUEST, expand=short.gpus),
        "group_add": ListOf(Scalar(values.text_or_integer), rejects_repeats=True),
        "healthcheck": HEALTHCHECK,
        "label_file": ListOf(PATH, expand=short.listed),
        "logging": _Logging({"driver": TEXT, "options": _Options(Scalar(values.text_or_number, nullable=True))}),
        "models": MapOf(Record(_all(TEXT, "endpoint_var model_var"), nullable=True), expand=short.names(None)),
        "networks": MapOf(ATTACHMENT, has_names=True, expand=short.names(None)),
        "oom_score_adj": Scalar(values.between(-1000, 1000)),
        "pid": Scalar(values.text, nullable=True),
        "ports": ListOf(PORT, _port_identity),
        "pre_start": ListOf(Record(_HOOK | {"image": TEXT, "per_replica": BOOLEAN}, defaults={"command": None})),
        "provider": Record({"type": TEXT, "options": MapOf(_PROVIDER_OPTION)}, required=("type",)),
        "pull_policy": Scalar(values.matching(_PULL_POLICIES, "always, never, missing, build, daily or weekly")),
        "scale": _kept(INTEGER),
        "secrets": ListOf(FILE_REFERENCE, lambda secret: secret.get("target", f"/run/secrets/{secret.get('source')}")),
        "stop_grace_period": DURATION,
        "storage_opt": OPTIONS,
        "ulimits": ULIMITS,
        "use_api_socket": Scalar(values.strict_boolean),
        "volumes": ListOf(MOUNT, itemgetter("target")),
    },
    defaults={"command": None, "entrypoint": None},
)

_RESOURCE = {"name": TEXT, "external": BOOLEAN, "labels": LABELS}
_DRIVER = {"driver": TEXT, "driver_opts": OPTIONS}
_FILE = {**_all(TEXT, "environment template_driver"), "file": PATH}
_SUBNET = Record({**_all(TEXT, "subnet ip_range gateway"), "aux_addresses": MapOf(TEXT)})
NETWORK = Record(
    {
        **_RESOURCE,
        **_DRIVER,
        **_all(BOOLEAN, "internal attachable"),
        **_all(_kept(BOOLEAN), "enable_ipv4 enable_ipv6"),
        "ipam": Record({"driver": TEXT, "config": _Subnets(_SUBNET), "options": MapOf(TEXT)}),
    },
    defaults={"ipam": {}},
    expand=short.external,
    nullable=True,
)
_MODEL = Record({**_all(TEXT, "name model"), "context_size": INTEGER, "runtime_flags": TEXTS}, required=("model",))
_INCLUDE = Record(
    {
        "path": ListOf(COMPOSE_FILE, expand=short.listed),
        "env_file": ListOf(PATH, expand=short.listed),
        "project_directory": PATH,
    },
    expand=short.under("path"),
)
RESOURCE_KINDS = ("networks", "volumes", "secrets", "configs", "models")
PROJECT = Record(
    {
        **_all(TEXT, "version name"),
        "include": ListOf(_INCLUDE, nullable=True),
        "services": MapOf(SERVICE, has_names=True),
        "networks": MapOf(NETWORK),
        "volumes": MapOf(Record(_RESOURCE | _DRIVER, expand=short.external, nullable=True), has_names=True),
        "secrets": MapOf(Record(_RESOURCE | _DRIVER | _FILE, expand=short.external), has_names=True),
        "configs": MapOf(Record(_RESOURCE | _FILE | {"content": TEXT}, expand=short.external), has_names=True),
        "models": MapOf(_MODEL),
    },
    defaults={"services": {}},
)
