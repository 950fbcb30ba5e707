"""Credential plugins: the program in a kubeconfig's `exec`, which prints a token or a client certificate.

As in kubectl, the program runs before the first request, and again once its credential has expired or the server has
responded with 401. It has no time limit, because it may wait for the user to log in with a browser.
"""

import os
import ssl
import sys
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import orjson

from windlass.apimachinery.parsing.yamlparse import parse_yaml
from windlass.apimachinery.types import Obj
from windlass.config import is_string_list
from windlass.errors import ApiError, ConfigError, UnauthorizedError

V1 = "client.authentication.k8s.io/v1"
V1BETA1 = "client.authentication.k8s.io/v1beta1"
INTERACTIVE_MODES = ("Never", "IfAvailable", "Always")
_CREDENTIAL_FIELDS = ("token", "clientCertificateData", "clientKeyData")
NEVER = datetime.max.replace(tzinfo=UTC)


@dataclass(frozen=True, slots=True)
class Credential:
    """What a plugin has returned. `tls` is a context that presents its client certificate, if there is one."""

    token: str = field(repr=False)
    tls: ssl.SSLContext | None
    expires: datetime


class ExecPlugin:
    """Runs a plugin and caches its credential. All transports of a kubeconfig share one, so a user logs in once."""

    def __init__(self, settings: Any, directory: Path, cluster: Obj, tls: Callable[[str], ssl.SSLContext]) -> None:
        """`tls` builds a context from a certificate and key in PEM. Raises ValueError if `settings` are invalid."""
        _check(settings)
        self._settings: Obj = settings
        command = settings["command"]
        self._command = str(directory.absolute() / command) if os.sep in command else command
        self._cluster = cluster
        self._tls = tls
        self._credential: Credential | None = None
        self._running = threading.Lock()

    @property
    def cached(self) -> Credential | None:
        """The credential, or None if the plugin has to run first."""
        credential = self._credential
        return credential if credential and datetime.now(UTC) < credential.expires else None

    def credential(self) -> Credential:
        """Return a credential. Blocks while the plugin runs. Raises UnauthorizedError."""
        with self._running:
            self._credential = credential = self.cached or self._parse(self._run())
        return credential

    def discard(self, rejected: Credential) -> None:
        """Forget a credential that the server has rejected, unless it has been replaced already."""
        if self._credential is rejected:
            self._credential = None

    def _run(self) -> bytes:
        import subprocess  # noqa: PLC0415 - every command imports this module, and few kubeconfigs have a plugin

        is_interactive = self._is_interactive()
        spec: Obj = {"interactive": is_interactive}
        spec |= {"cluster": self._cluster} if self._settings.get("provideClusterInfo") else {}
        request = {"kind": "ExecCredential", "apiVersion": self._settings["apiVersion"], "spec": spec}
        variables = {variable["name"]: variable.get("value") or "" for variable in self._settings.get("env") or ()}
        try:
            done = subprocess.run(  # noqa: S603 - running the kubeconfig's command is the purpose of `exec`
                [self._command, *(self._settings.get("args") or ())],
                env={**os.environ, **variables, "KUBERNETES_EXEC_INFO": orjson.dumps(request).decode()},
                stdin=None if is_interactive else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                check=False,
            )
        except FileNotFoundError:
            advice = str(self._settings.get("installHint") or "").strip() or "install it, or correct `exec.command`"
            raise self._error(f"was not found; {advice}") from None
        except OSError as error:
            raise self._error(f"cannot be run: {error.strerror}") from None
        if done.returncode:
            raise self._error(f"failed with exit code {done.returncode}")
        return done.stdout

    def _is_interactive(self) -> bool:
        mode = self._settings.get("interactiveMode")
        has_terminal = sys.stdin is not None and sys.stdin.isatty()
        if mode == "Always" and not has_terminal:
            raise self._error("has interactiveMode Always, but standard input is not a terminal")
        return has_terminal and mode != "Never"

    def _parse(self, output: bytes) -> Credential:
        """Read an ExecCredential. No error repeats the output, which may have a secret."""
        try:
            response: Any = parse_yaml(output).value
            version = response["apiVersion"]
            status = response["status"]
            token, certificate, key = (status.get(name) or "" for name in _CREDENTIAL_FIELDS)
            stamp = status.get("expirationTimestamp")
            expires = datetime.fromisoformat(stamp).astimezone(UTC) if stamp else NEVER
        except ApiError, KeyError, TypeError, AttributeError, ValueError, OverflowError:
            raise self._error("did not print a valid ExecCredential") from None
        if version != self._settings["apiVersion"]:
            raise self._error(f"returned {version}, but the kubeconfig has {self._settings['apiVersion']}")
        if bool(certificate) != bool(key) or not (token or certificate) or not str(token).isprintable():
            raise self._error("must return a token of one line, or a client certificate with its key")
        try:
            return Credential(str(token), self._tls(f"{certificate}\n{key}") if certificate else None, expires)
        except ConfigError:
            raise self._error("returned a client certificate or key that cannot be used") from None

    def _error(self, problem: str) -> UnauthorizedError:
        return UnauthorizedError(f"the kubeconfig's credential plugin {self._command} {problem}")


def _check(settings: Any) -> None:
    if not isinstance(settings, dict) or not is_string_list([settings.get("command") or None]):
        raise ValueError("exec needs a command")
    if settings.get("apiVersion") not in (V1, V1BETA1):
        raise ValueError(f"exec.apiVersion must be {V1} or {V1BETA1}")
    default_mode = "IfAvailable" if settings["apiVersion"] == V1BETA1 else None
    if (settings.get("interactiveMode") or default_mode) not in INTERACTIVE_MODES:
        raise ValueError("exec.interactiveMode must be Never, IfAvailable or Always")
    if not is_string_list(settings.get("args") or []):
        raise ValueError("exec.args must be a list of strings; put numbers in quotes")
    variables = settings.get("env") or []
    if not isinstance(variables, list) or not all(map(_is_variable, variables)):
        raise ValueError("exec.env must be a list of strings `name` and `value`; put numbers in quotes")


def _is_variable(entry: Any) -> bool:
    is_valid = isinstance(entry, dict) and is_string_list([entry.get("name") or None, entry.get("value", "")])
    return is_valid and "=" not in entry["name"]
