"""The logins that `docker login` stored for the agent's user. The calls block, so use a thread.

The Docker SDK reads the same files, but its import costs 15 MB, and it waits for a credential helper without a timeout.
"""

import base64
import json
import os
import re
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass_runtime.registries.settings import DOCKER_HUB, canonical

HELPER_SECONDS = 20
DOCKER_HUB_SERVER = "https://index.docker.io/v1/"
"""The name under which Docker stores the login for Docker Hub."""
TOKEN_USER = "<token>"  # noqa: S105 - the user name with which a helper returns an identity token
UNREADABLE = (OSError, ValueError, TypeError, AttributeError, subprocess.SubprocessError)
log = get_logger(__name__)


def config_path() -> Path:
    """Return the path of Docker's client configuration."""
    return Path(os.environ.get("DOCKER_CONFIG") or Path.home() / ".docker") / "config.json"


def read_config() -> Mapping[str, Any]:
    """Return Docker's client configuration, or else the older `~/.dockercfg` in its form. Raises one of `UNREADABLE`."""
    if config_path().exists():
        return dict(json.loads(config_path().read_bytes().strip() or "{}"))
    legacy = Path.home() / ".dockercfg"
    return {"auths": json.loads(legacy.read_bytes())} if legacy.exists() else {}


def node_credentials(registry: str) -> RegistryAuth | None:
    """Return the login for a registry, or None. A broken file or helper is logged, because public images need neither."""
    registry = canonical(registry)
    try:
        config = read_config()
        helper = _entry(config.get("credHelpers"), registry) or config.get("credsStore")
        found = _from_helper(helper, registry) if helper else None
        return found or _from_file(_entry(config.get("auths"), registry) or {}, registry)
    except UNREADABLE as error:
        log.warning("docker_login_ignored", registry=registry, file=str(config_path()), error=str(error))
        return None


def _entry(by_server: Mapping[str, Any] | None, registry: str) -> Any:
    """Return a registry's entry in a table whose keys are hosts or URLs."""
    entries = (by_server or {}).items()
    return next((one for key, one in entries if canonical(key.split("://")[-1].partition("/")[0]) == registry), None)


def _from_file(entry: Mapping[str, Any], registry: str) -> RegistryAuth | None:
    username, password = str(entry.get("username") or ""), str(entry.get("password") or "")
    if entry.get("auth"):
        username, _, password = base64.b64decode(entry["auth"]).decode().partition(":")
    token = str(entry.get("identitytoken") or "")
    return RegistryAuth(username, password, token, registry) if username or token else None


def _from_helper(helper: str, registry: str) -> RegistryAuth | None:
    if not re.fullmatch(r"[\w.-]+", helper):
        raise ValueError(f"{helper!r} is not the name of a credential helper")
    server = DOCKER_HUB_SERVER if registry == DOCKER_HUB else registry
    command = [f"docker-credential-{helper}", "get"]
    done = subprocess.run(command, input=server, capture_output=True, text=True, timeout=HELPER_SECONDS, check=False)  # noqa: S603 - the administrator's choice
    if done.returncode:
        if "credentials not found" in done.stdout:
            return None
        raise ValueError(f"{command[0]} failed: {(done.stdout or done.stderr).strip()[:200]}")
    found = json.loads(done.stdout)
    username, secret = str(found.get("Username") or ""), str(found.get("Secret") or "")
    if username == TOKEN_USER:
        return RegistryAuth(identity_token=secret, server_address=registry)
    return RegistryAuth(username, secret, server_address=registry) if secret else None
