"""Image pull secrets: which credentials a pod has for an image, by the rules of the kubelet's keyring. Pure.

Beyond those rules, a Secret may have any type, Docker Hub's names are equivalent, and identity tokens are used.
"""

import base64
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase

from windlass import Obj
from windlass.apimachinery.parsing.go_json import decode
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass.plugin.logins import LOGINS, login_of

DEFAULT_REGISTRY = "docker.io"
DEFAULT_ALIASES = ("docker.io", "index.docker.io", "registry-1.docker.io")
DOCKER_CONFIG_JSON = ".dockerconfigjson"
DOCKER_CFG = ".dockercfg"
DOCKER_CFG_TYPE = "kubernetes.io/dockercfg"


@dataclass(frozen=True, slots=True)
class Credentials:
    """The logins to try, in order. `problems` has the reason for each Secret that cannot be used, by its name."""

    logins: list[RegistryAuth] = field(default_factory=list)
    problems: dict[str, str] = field(default_factory=dict)


def registry_of(image: str) -> tuple[str, str]:
    """Split an image name into its registry and the path in it."""
    first, slash, rest = image.partition("/")
    named = slash and ("." in first or ":" in first or first == "localhost")
    return (_canonical(first), rest) if named else (DEFAULT_REGISTRY, image)


def _canonical(host: str) -> str:
    return DEFAULT_REGISTRY if host.lower() in DEFAULT_ALIASES else host.lower()


def _entries(secret: Obj) -> Mapping[str, Mapping[str, str]]:
    """Return a Secret's entries by server. Raises ValueError if it has none."""
    data = secret.get("data") or {}
    is_legacy = secret.get("type") == DOCKER_CFG_TYPE or DOCKER_CONFIG_JSON not in data
    key = DOCKER_CFG if is_legacy else DOCKER_CONFIG_JSON
    if key not in data:
        raise ValueError(f"it has no key {DOCKER_CONFIG_JSON}")
    try:
        document = base64.b64decode(data[key])
        entries = decode(document, LOGINS) if is_legacy else decode(document, {"auths": LOGINS}).get("auths", {})
    except ValueError as error:
        raise ValueError(f"{key} is invalid: {error}") from error
    if not entries:
        raise ValueError(f"{key} lists no registry" if is_legacy else f"{key} lists no registry under `auths`")
    return dict(entries)


def _host_and_prefix(server: str) -> tuple[str, str]:
    """Split a server as Docker's configuration writes it (`https://host/v1/`, `host/path`).

    The API's version is no path.
    """
    bare = server.partition("://")[2] or server
    authority, _, path = bare.partition("/")
    return _canonical(authority.rpartition("@")[2]), re.sub(r"^v[12](/|$)", "", path)


def _matches_host(pattern: str, host: str) -> bool:
    """Compare label by label. `*` matches any part of one label, but never a port."""
    ours = re.split("[.:]", pattern)
    theirs = re.split("[.:]", host)
    if len(ours) != len(theirs) or pattern.partition(":")[2] != host.partition(":")[2]:
        return False
    return all(p == h or fnmatchcase(h, p) for p, h in zip(ours, theirs, strict=True))


def _key_for(server: str, image: str) -> str:
    """Return a server's key in the keyring if it applies to the image, and otherwise ''."""
    registry, path = registry_of(image)
    repository = re.split("[:@]", path)[0]
    if registry == DEFAULT_REGISTRY and "/" not in repository:
        repository = f"library/{repository}"
    host, prefix = _host_and_prefix(server)
    # The prefix is one of characters, so `team` also applies to `team-a/app`.
    applies = _matches_host(host, registry) and f"{repository}/".startswith(prefix)
    return f"{host}/{prefix}" if applies else ""


def _logins(entry: Mapping[str, str], server: str) -> list[RegistryAuth]:
    """Return the logins to try for an entry. Raises ValueError if it has none."""
    login = login_of(entry, server)
    if login is None:
        raise ValueError("it has neither `auth` nor `username`, and a Secret cannot use a credential helper")
    if login.password and login.identity_token:
        return [replace(login, identity_token=""), login]  # the kubelet would use only the password
    return [login]


def credentials(image: str, secrets: Sequence[Obj]) -> Credentials:
    """Return the credentials for an image: the most specific server first, then in the order of the Secrets."""
    found = Credentials()
    by_key: dict[str, list[RegistryAuth]] = {}
    for secret in secrets:
        name = secret["metadata"]["name"]
        try:
            entries = _entries(secret)
        except ValueError as error:
            found.problems[name] = str(error)
            continue
        for server, entry in entries.items():
            try:
                if key := _key_for(server, image):
                    by_key.setdefault(key, []).extend(_logins(entry, server))
            except ValueError as error:
                found.problems[name] = f"the entry for {registry_of(image)[0]} is invalid: {error}"
    for key in sorted(by_key, reverse=True):
        found.logins.extend(by_key[key])
    return found
