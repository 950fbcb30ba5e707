"""The logins that `docker login` stored for the agent's user, for all runtimes.

The calls block, so use `in_own_thread`.

They are in `config.json` in `$DOCKER_CONFIG` or `~/.docker`. The Docker SDK reads the same files, but its import costs
15 MB, and it waits for a credential helper without a timeout.
"""

import os
import re
import signal
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from windlass.apimachinery.parsing.go_json import MapOf, decode
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass.plugin.logins import LOGINS, login_of
from windlass_oci.registries.settings import DOCKER_HUB, canonical

HELPER_SECONDS = 20
DOCKER_HUB_SERVER = "https://index.docker.io/v1/"
"""The name under which Docker stores the login for Docker Hub."""
TOKEN_USER = "<token>"  # noqa: S105 - the user name with which a helper returns an identity token
UNREADABLE = (OSError, ValueError)
CONFIG = {"auths": LOGINS, "credsStore": str, "credHelpers": MapOf(str)}
HELPER_OUTPUT = {"Username": str, "Secret": str}
log = get_logger(__name__)


def config_path() -> Path:
    """Return the path of Docker's client configuration."""
    return Path(os.environ.get("DOCKER_CONFIG") or Path.home() / ".docker") / "config.json"


def read_config() -> Mapping[str, Any]:
    """Return Docker's client configuration, or else the older `~/.dockercfg` in its form.

    Raises one of `UNREADABLE`.
    """
    if config_path().exists():
        return dict(decode(config_path().read_bytes().strip() or "{}", CONFIG, allow_trailing=True))
    legacy = Path.home() / ".dockercfg"
    return {"auths": decode(legacy.read_bytes(), LOGINS)} if legacy.exists() else {}


def node_credentials(registry: str) -> RegistryAuth | None:
    """Return the login for a registry, or None.

    A broken file or helper is logged, because public images need neither.
    """
    registry = canonical(registry)
    try:
        config = read_config()
        helper = _entry(config.get("credHelpers"), registry) or config.get("credsStore")
        found = _from_helper(helper, registry) if helper else None
        return found or login_of(_entry(config.get("auths"), registry) or {}, registry)
    except UNREADABLE as error:
        log.warning("docker_login_ignored", registry=registry, file=str(config_path()), error=str(error))
        return None


def _entry(by_server: Mapping[str, Any] | None, registry: str) -> Any:
    """Return a registry's entry in a table whose keys are hosts or URLs."""
    entries = by_server or {}
    # As in Docker, the exact name takes precedence over other spellings.
    for key in (server_name(registry), *entries):
        if key in entries and canonical(key.split("://")[-1].partition("/")[0]) == registry:
            return entries[key]
    return None


def server_name(registry: str) -> str:
    """Return the name by which Docker and its credential helpers know a registry."""
    return DOCKER_HUB_SERVER if registry == DOCKER_HUB else registry


def _run_helper(program: str, server: str) -> subprocess.CompletedProcess[str]:
    """Run a helper in its own session, so that a timeout also ends what it waits for, such as a password prompt."""
    pipe = subprocess.PIPE
    command = [program, "get"]
    with subprocess.Popen(  # noqa: S603 - the administrator's choice
        command, stdin=pipe, stdout=pipe, stderr=pipe, text=True, start_new_session=True
    ) as helper:
        try:
            stdout, stderr = helper.communicate(server, timeout=HELPER_SECONDS)
        except subprocess.TimeoutExpired:
            with suppress(ProcessLookupError):
                os.killpg(helper.pid, signal.SIGKILL)
            raise ValueError(f"{program} did not respond within {HELPER_SECONDS} s; unlock its keyring") from None
    return subprocess.CompletedProcess(command, helper.returncode, stdout, stderr)


def _from_helper(helper: str, registry: str) -> RegistryAuth | None:
    if not re.fullmatch(r"[\w.-]+", helper):
        raise ValueError(f"{helper!r} is not the name of a credential helper")
    program = f"docker-credential-{helper}"
    done = _run_helper(program, server_name(registry))
    if done.returncode:
        if "credentials not found" in done.stdout:
            return None
        raise ValueError(f"{program} failed: {(done.stdout or done.stderr).strip()[:200]}")
    found = decode(done.stdout, HELPER_OUTPUT, allow_trailing=True)
    username = found.get("Username", "")
    secret = found.get("Secret", "")
    if username == TOKEN_USER:
        return RegistryAuth(identity_token=secret, server_address=registry)
    return RegistryAuth(username, secret, server_address=registry) if secret else None
