"""Reports the keys of a model that have no effect, and checks the values of `x-windlass`, which the loader skips."""

from typing import Any

from windlass.plugin.interfaces.compose_keys import ComposeKey
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.keys import KEYS, NAMED, Treatment

PARENTS = {path.rpartition(".")[0] for path in KEYS}
EXTENSION = "x-windlass"
EMPTY: tuple[object, ...] = (None, {}, [])
TYPES: dict[str, tuple[tuple[type, ...], str]] = {
    EXTENSION: ((dict,), "a mapping"),
    "host": ((str, list), "a DNS name, or a list of them"),
    "port": ((int, str), "a number"),
    "pull_secret": ((str,), "the name of a Secret"),
    "traefik": ((bool,), "true or false"),
    "host_path": ((bool,), "true or false"),
    "storage": ((str,), "node, claim, copy or writable-copy"),
    "shared": ((bool,), "true or false"),
    "size": ((str,), "a quantity such as 10Gi"),
    "storage_class": ((str,), "the name of a StorageClass"),
}


def check_keys(project: Project) -> None:
    """Add a warning or an error for each key that has no effect."""
    _check_content(project, project.model, "", "")


def path_of(key: ComposeKey) -> str:
    """Return the path of a plugin's key, as in the table."""
    return f"services.{EXTENSION}.{key.name}" if key.of_service else f"{EXTENSION}.{key.name}"


def _check_content(project: Project, value: Any, path: str, shown: str) -> None:
    """Check a mapping, or a list of them. `path` is as in the table, and `shown` includes the user's names."""
    mappings = value if isinstance(value, list) else [value]
    for mapping in mappings:
        if not isinstance(mapping, dict):
            continue
        for key, content in mapping.items():
            is_third_party = key.startswith("x-") and key != EXTENSION
            if not is_third_party and content not in EMPTY:
                _check_key(project, content, f"{path}.{key}".lstrip("."), f"{shown}.{key}".lstrip("."))


def _check_key(project: Project, value: Any, path: str, shown: str) -> None:
    rule = KEYS.get(path)
    is_extension = EXTENSION in path.split(".")
    if rule is None:
        if not is_extension:
            project.warn(shown, "Windlass does not know this key; correct or remove it")
        elif path not in map(path_of, project.facts.plugin_keys):
            project.reject(shown, "Windlass does not know this key; correct or remove it, or install its plugin here")
        return
    if rule.treatment in (Treatment.WARNED, Treatment.REJECTED):
        report = project.warn if rule.treatment is Treatment.WARNED else project.reject
        if value not in rule.harmless:
            report(shown, rule.text)
        return
    expected = _mismatch(path.rpartition(".")[2], value) if is_extension else ""
    if expected:
        project.reject(shown, f"it must be {expected}")
    elif path in NAMED:
        for name, content in value.items():
            _check_content(project, content, path, f"{shown}.{name}")
    elif path in PARENTS:
        _check_content(project, value, path, shown)


def _mismatch(key: str, value: object) -> str:
    """Return what a key of `x-windlass` must be, or '' if it is that. An interpolated port is a string."""
    types, expected = TYPES[key]
    is_valid = isinstance(value, types) and (key != "port" or (str(value).isdecimal() and len(str(value)) <= 5))
    return "" if is_valid else expected
