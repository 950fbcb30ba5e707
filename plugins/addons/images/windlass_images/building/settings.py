"""What a project can set in `[tool.windlass.build]`, and a command line or a Compose file can override."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Self

from windlass_images.building.errors import BuildError
from windlass_images.building.packages import Document

TABLE = "tool.windlass.build"
DEBIAN_PACKAGE = re.compile(r"[a-z0-9][a-z0-9+.-]+(:\w+)?([=/][\w.+:~-]+)?")
PLACES = ("cluster", "docker")


def _is_list(value: object, pattern: str | re.Pattern[str]) -> bool:
    return isinstance(value, list) and all(isinstance(item, str) and re.fullmatch(pattern, item) for item in value)


KEYS = {
    "commands": (lambda value: _is_list(value, r"[^\0]+"), "a list of shell commands"),
    "debian-packages": (lambda value: _is_list(value, DEBIAN_PACKAGE), "a list of package names"),
    "collectstatic": (lambda value: isinstance(value, bool), "true or false"),
    "backend": (lambda value: isinstance(value, bool), "true or false"),
    "bytecode": (lambda value: isinstance(value, bool), "true or false"),
    "procfile": (lambda value: isinstance(value, bool), "true or false"),
    "dependencies": (lambda value: _is_list([value], r"[^\0]+"), "the path of a file"),
    "extras": (lambda value: _is_list(value, r"\w[\w.-]*"), "a list of names"),
    "groups": (lambda value: _is_list(value, r"\w[\w.-]*"), "a list of names"),
    "run-in": (lambda value: value in PLACES, " or ".join(PLACES)),
}
"""The check of each key, and its description in an error."""


@dataclass(frozen=True, slots=True)
class Settings:
    """The values of the keys."""

    commands: Sequence[str] = ()
    debian_packages: Sequence[str] = ()
    collectstatic: bool = True
    dependencies: str = ""
    extras: Sequence[str] = ()
    groups: Sequence[str] = ()
    run_in: str = ""
    backend: bool | None = None
    procfile: bool | None = None
    bytecode: bool | None = None

    @classmethod
    def read(cls, pyproject: Document, overrides: Mapping[str, Any]) -> Self:
        """Return a project's settings. A key may have `_` for `-`, as is usual in Compose. Raises BuildError."""
        values = {}
        for place, table in ((f"{pyproject.path}: {TABLE}.", pyproject.get(TABLE, dict[str, Any]())), ("", overrides)):
            for key, value in table.items():
                known = KEYS.get(str(key).replace("_", "-"))
                if known is None:
                    raise BuildError(f"{place}{key} is not a setting of builds; use {', '.join(KEYS)}")
                is_valid, description = known
                if not is_valid(value):  # type: ignore[no-untyped-call]
                    raise BuildError(f"{place}{key} must be {description}, not {value!r}")
                values[key.replace("-", "_")] = value
        return cls(**values)

    @property
    def wants_collectstatic(self) -> bool:
        """Whether the build runs Django's collectstatic by itself."""
        return self.collectstatic and not any("collectstatic" in command for command in self.commands)
