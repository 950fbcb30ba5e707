"""The failures and delays of a hollow runtime, from its configuration and from pod annotations. Pure."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from windlass.plugin.interfaces.runtime import ContainerStats, ContainerStatus

PREFIX = "hollow.windlass.dev/"
"""The prefix of the annotations that docs/reference/api.md lists."""
IMAGE_USER = "65532"
"""Not root, so that `runAsNonRoot` without `runAsUser` succeeds."""


@dataclass(slots=True)
class Fault:
    """A failure of a runtime method. `times` is the number of calls that still fail; -1 means all."""

    reason: str = "RuntimeError"
    message: str = "injected failure"
    times: int = -1


@dataclass(frozen=True, slots=True)
class Behaviour:
    """How one container behaves. `run_seconds` below 0 means it runs until stopped."""

    start_seconds: float = 0.0
    run_seconds: float = -1.0
    exit_code: int = 0
    stop_seconds: float = 0.0
    oom: bool = False


@dataclass(slots=True)
class HollowConfig:
    """Configuration of the driver: delays in seconds and faults per verb, the default behaviour, missing images."""

    delays: Mapping[str, float] = field(default_factory=dict)
    faults: dict[str, Fault] = field(default_factory=dict)
    behaviour: Behaviour = field(default_factory=Behaviour)
    missing_images: frozenset[str] = frozenset()
    local_images: frozenset[str] = frozenset()
    output: str = ""
    image_user: str = IMAGE_USER


def parse_config(config: Mapping[str, Any]) -> HollowConfig:
    """Read the plugin's configuration section (already validated by its schema)."""
    timing = {
        key: config[key] for key in ("start_seconds", "run_seconds", "exit_code", "stop_seconds") if key in config
    }
    return HollowConfig(
        delays=config.get("delays") or {},
        faults={verb: Fault(**fields) for verb, fields in (config.get("faults") or {}).items()},
        behaviour=Behaviour(**timing),
        missing_images=frozenset(config.get("missing_images") or ()),
        local_images=frozenset(config.get("local_images") or ()),
        output=config.get("output", ""),
        image_user=config.get("image_user", IMAGE_USER),
    )


def _number(annotations: Mapping[str, str], key: str, default: float) -> float:
    try:
        return float(annotations[PREFIX + key])
    except KeyError, ValueError:
        return default


def container_annotations(annotations: Mapping[str, str], container: str) -> dict[str, str]:
    """Return a pod's annotations as they apply to one container: `KEY.CONTAINER` overrides `KEY`.

    The suffix of an `exec-*` key names a program, not a container.
    """
    suffix = f".{container}"
    own = {
        key.removesuffix(suffix): value
        for key, value in annotations.items()
        if key.startswith(PREFIX) and key.endswith(suffix) and not key.startswith(f"{PREFIX}exec-")
    }
    return {**annotations, **own}


def behaviour_of(annotations: Mapping[str, str], default: Behaviour) -> Behaviour:
    """Overlay a pod's annotations on the driver's default; unreadable numbers leave the default."""
    return Behaviour(
        start_seconds=_number(annotations, "start-seconds", default.start_seconds),
        run_seconds=_number(annotations, "run-seconds", default.run_seconds),
        exit_code=int(_number(annotations, "exit-code", default.exit_code)),
        stop_seconds=_number(annotations, "stop-seconds", default.stop_seconds),
        oom=annotations.get(PREFIX + "oom", str(default.oom)).lower() == "true",
    )


def fault_of(annotations: Mapping[str, str], verb: str) -> Fault | None:
    """Return the failure that a pod's annotations inject into a method, if any."""
    reason = annotations.get(f"{PREFIX}fail-{verb.replace('_', '-')}")
    return Fault(reason, f"{verb} failed: failure injected by a pod annotation") if reason else None


@dataclass(frozen=True, slots=True)
class ExecBehaviour:
    """How one command in a container behaves."""

    exit_code: int = 0
    output: str = ""
    seconds: float = 0.0


def exec_behaviour(annotations: Mapping[str, str], program: str) -> ExecBehaviour:
    """Return a command's behaviour. An annotation for its program overrides the general one."""
    name = program.rpartition("/")[2]

    def text(key: str) -> str:
        return annotations.get(f"{PREFIX}{key}.{name}", annotations.get(f"{PREFIX}{key}", ""))

    def number(key: str) -> float:
        return _number(annotations, f"{key}.{name}", _number(annotations, key, 0.0))

    return ExecBehaviour(int(number("exec-exit-code")), text("exec-output"), number("exec-seconds"))


def simulated_stats(status: ContainerStatus, annotations: Mapping[str, str], now: float) -> ContainerStats:
    """Return a container's usage from its annotations. Without them it is 0."""

    def amount(key: str) -> int:
        return int(_number(annotations, key, 0.0))

    memory = amount("memory-bytes")
    return ContainerStats(
        container_id=status.id,
        name=status.name,
        labels=status.labels,
        timestamp=now,
        cpu_usage_nanoseconds=int((now - status.started_at) * amount("cpu-millis") * 1_000_000),
        memory_usage_bytes=memory,
        memory_working_set_bytes=memory,
        memory_rss_bytes=memory,
        rootfs_bytes=amount("rootfs-bytes"),
        log_bytes=amount("log-bytes"),
        pids=amount("pids") or 1,
    )
