"""What a run needs of the cluster: the keys of `[tool.windlass.run]`, which a command line or an Executor overrides."""

import math
import os
import re
import tomllib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, Self

import click

from windlass import ConfigError
from windlass.commands import Connection, Seconds
from windlass.objects import cpu_millis, int_value
from windlass_images.public import is_shared
from windlass_run.names import LABEL

TABLE = "tool.windlass.run"
MIN_MEMORY_BYTES = 8 << 20
SLURM_TIMES = (r"(?:(?P<h>\d+):)?(?P<m>\d+):(?P<s>\d\d)", r"(?P<d>\d+)-(?P<h>\d+)(?::(?P<m>\d\d)(?::(?P<s>\d\d))?)?")
"""[HOURS:]MINUTES:SECONDS and DAYS-HOURS[:MINUTES[:SECONDS]]. Each group is named after its unit."""
VOLUME = re.compile(r"(?P<source>[^:.~][^:]*)(?::(?!r[ow]$)(?P<path>[^:]+))?(?::(?P<mode>r[ow]))?")


class Volume(NamedTuple):
    """`source` is a claim's name, or a directory that the nodes share."""

    source: str
    path: str
    is_read_only: bool


def _text(value: Any) -> str:
    if not isinstance(value, str | os.PathLike) or not str(value):
        raise ValueError
    return str(value)


def _texts(value: Any) -> list[str]:
    items = value if isinstance(value, list | tuple) else [value]
    return [_text(item) for item in items]


def _cpus(value: Any) -> str:
    if cpu_millis(str(value)) <= 0:
        raise ValueError
    return str(value)


def _size(value: Any) -> str:
    """Read `16G` and `16GB` as 16Gi, as Slurm and Docker do. To Kubernetes, `512m` would be half a byte."""
    text = re.sub(r"\s*([kmgt])i?b?$", lambda unit: f"{unit[1].upper()}i", str(value), flags=re.IGNORECASE)
    if int_value(text) < MIN_MEMORY_BYTES:
        raise ValueError
    return text


def _gpus(value: Any) -> float:
    count = float(value)
    if not (count.is_integer() and count >= 0) and not 0.001 <= count <= 0.999:
        raise ValueError
    return count


def _seconds(value: Any) -> int:
    for pattern in SLURM_TIMES:
        found = re.fullmatch(pattern, str(value))
        if found:
            value = "".join(f"{number}{unit}" for unit, number in found.groupdict("0").items())
    return math.ceil(Seconds().convert(value, None, None))


def _occasion(value: Any) -> str:
    if value not in ("end", "failure", "never"):
        raise ValueError
    return str(value)


def _user(value: Any) -> int:
    if not str(value).isdigit():
        raise ValueError
    return int(value)


def _pairs(value: Any, default: Callable[[str], str] = _text) -> dict[str, str]:
    if isinstance(value, Mapping):
        return {name: str(text).lower() if isinstance(text, bool) else str(text) for name, text in value.items()}
    parts = (text.partition("=") for text in _texts(value))
    return {_text(name): text if equals else default(name) for name, equals, text in parts}


def _local_variable(name: str) -> str:
    if name not in os.environ:
        raise ConfigError(f"the variable {name} is not set on this machine; set it, or write {name}=VALUE")
    return os.environ[name]


def _volumes(value: Any) -> list[Volume]:
    found = [VOLUME.fullmatch(text) for text in _texts(value)]
    if not all(found):
        raise ValueError
    return [
        Volume(match["source"], match["path"] or match["source"], match["mode"] == "ro") for match in found if match
    ]


KEYS: dict[str, tuple[Callable[[Any], Any], str]] = {
    "cpus": (_cpus, "a positive number, such as 2 or 0.5"),
    "memory": (_size, "a size with its unit, such as 512M or 16G"),
    "gpus": (_gpus, "a whole number, or a share between 0.001 and 0.999"),
    "gpu_resource": (_text, "a resource's name, such as amd.com/gpu"),
    "queue": (_text, "a Queue's name"),
    "priority": (_text, "a PriorityClass's name"),
    "notify": (_occasion, "end, failure or never"),
    "time": (_seconds, "a duration, such as 90m, 2h, 3d or 1:30:00"),
    "keep": (_seconds, "a duration, such as 90m, 2h or 3d"),
    "env": (lambda value: _pairs(value, _local_variable), "NAME=VALUE, or the NAME of a local variable"),
    "secrets": (_texts, "NAME or NAME:PATH"),
    "volumes": (_volumes, "CLAIM:PATH[:ro], or /SHARED:PATH[:ro] on the nodes (`include` sends local files)"),
    "node_selector": (lambda value: _pairs(value, lambda _: _text("")), "LABEL=VALUE"),
    "image": (_text, "an image's name"),
    "base": (_text, "an image's name or an archive"),
    "extras": (_texts, "a list of names"),
    "groups": (_texts, "a list of names"),
    "include": (_texts, "a list of paths"),
    "output": (lambda value: tuple(_texts(value)), "a directory, or a list of them"),
    "output_size": (_size, "a size with its unit, such as 512M or 16G"),
    "user": (_user, "a user ID"),
}
"""The converter of each key, and its description in an error."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The values of the keys. `time` and `keep` are in seconds."""

    cpus: str = ""
    memory: str = ""
    gpus: float = 0
    gpu_resource: str = "nvidia.com/gpu"
    queue: str = ""
    priority: str = ""
    notify: str = "never"
    time: int = 0
    keep: int = 0
    env: Mapping[str, str] = field(default_factory=dict)
    secrets: Sequence[str] = ()
    volumes: Sequence[Volume] = ()
    node_selector: Mapping[str, str] = field(default_factory=dict)
    image: str = ""
    base: str = ""
    extras: Sequence[str] = ()
    groups: Sequence[str] = ()
    include: Sequence[str] = ()
    output: str | tuple[str, ...] = ""
    output_size: str = "1Gi"
    user: int = field(default_factory=lambda: os.getuid() or 1000)

    @property
    def outputs(self) -> tuple[str, ...]:
        """Each output as DIR or DIR:PATH. Those of a command line replace the project's."""
        return (self.output,) if self.output and isinstance(self.output, str) else tuple(self.output)

    @classmethod
    def read(cls, directory: Path, given: Mapping[str, Any], connection: Connection | None = None) -> Self:
        """Return the kubeconfig's Queue, overridden by the project's table and then by `given`. Raises ConfigError.

        Lists and tables are added to the project's.
        """
        own = connection.kubeconfig.extension(LABEL) if connection else None
        queue = {"queue": own.get("queue")} if isinstance(own, dict) else {}  # a kubeconfig must not send local files
        path, table = _find_table(directory)
        values = _converted(queue, "the kubeconfig's ") | _converted(table, f"{path}: {TABLE}.")
        values |= {"include": [str(path.parent / name) for name in values.get("include", ())]}
        if values.get("base", "").startswith("."):
            values["base"] = str(path.parent / values["base"])
        for key, value in _converted(given, "").items():
            if isinstance(value, list):
                values[key] = values.get(key, []) + value
            elif isinstance(value, dict):
                values[key] = values.get(key, {}) | value
            else:
                values[key] = value
            if key == "image":  # the project's settings for a build do not apply
                values |= {name: "" for name in ("base", "extras", "groups") if not given.get(name)}
        build_key = next(filter(values.get, ("base", "extras", "groups")), "")
        if values.get("image") and build_key:
            raise ConfigError(
                f"`image` is used as it is, so `{build_key}` does not apply; to add to an image, use only `base`"
            )
        return cls(**values)


def _find_table(directory: Path) -> tuple[Path, Mapping[str, Any]]:
    """Return the nearest pyproject.toml and its table."""
    path = next(filter(_is_own_file, (parent / "pyproject.toml" for parent in (directory, *directory.parents))), None)
    if path is None:
        return directory, {}
    from windlass.documents import EncodingError, decode_text  # noqa: PLC0415 - it imports PyYAML, which is slow

    try:
        table: Any = tomllib.loads(decode_text(path.read_bytes()))
    except (OSError, EncodingError, tomllib.TOMLDecodeError) as error:
        raise ConfigError(f"cannot read {path}: {error}") from error
    for name in TABLE.split("."):
        table = table.get(name, {})
        if not isinstance(table, dict):
            raise ConfigError(f"{path}: {TABLE} must be a table")
    return path, table


def _is_own_file(path: Path) -> bool:
    return path.is_file() and not is_shared(path.parent)


def _converted(table: Mapping[str, Any], place: str) -> dict[str, Any]:
    values = {}
    for key, value in table.items():
        name = key.replace("-", "_")
        if name not in KEYS:
            known = ", ".join(setting.replace("_", "-") if place else setting for setting in KEYS)
            raise ConfigError(f"{place}{key} is not a setting of runs; use {known}")
        if value is None or value in ((), []):
            continue
        try:
            values[name] = KEYS[name][0](value)
        except ValueError, TypeError, click.BadParameter:
            shown = ", ".join(map(str, value)) if isinstance(value, list | tuple) else value
            raise ConfigError(f"{place}{key} must be {KEYS[name][1]}, not {shown!r}") from None
    return values
