"""Read kubeconfig files: the server, its CA and the user's credentials."""

import base64
import binascii
import os
import ssl
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from windlass.apimachinery.parsing.yamlparse import Budget, parse_documents
from windlass.apimachinery.types import Obj
from windlass.certificates import Reloader
from windlass.client.transport import HttpTransport
from windlass.config.text import read_text
from windlass.errors import ApiError, ConfigError

SECTIONS = {"clusters": "cluster", "users": "user", "contexts": "context"}
"""The lists of a kubeconfig, and the key under which each of their entries has its settings."""
MAX_NODES, MAX_CHARACTERS = 1_000_000, 64 * 1024 * 1024


class _Entry(NamedTuple):
    """The settings of a cluster, user or context. Paths in them are relative to `file`."""

    settings: Obj
    file: Path

    def text(self, key: str) -> str:
        """Return the content of `KEY-data`, or of the file that `KEY` names, or ''."""
        if data := self.settings.get(f"{key}-data"):
            try:
                return base64.b64decode("".join(str(data).split()), validate=True).decode("utf-8-sig", "replace")
            except (binascii.Error, ValueError) as error:
                raise ConfigError(f"kubeconfig {self.file}: {key}-data is not base64") from error
        if name := self.settings.get(key):
            return read_text(self.file.parent / str(name), f"kubeconfig {self.file}: {key}")
        return ""

    def files(self, *keys: str) -> list[Path]:
        """Return the kubeconfig that has this entry, and the files that these keys name."""
        return [self.file, *(self.file.parent / str(name) for name in map(self.settings.get, keys) if name)]


class Kubeconfig:
    """One context of one or more kubeconfig files. As in kubectl, the first file that defines a name wins.

    The constructor and the methods raise ConfigError.
    """

    def __init__(self, files: Sequence[Path], context: str = "") -> None:
        self._configs = {file: parse_kubeconfig(read_text(file, "kubeconfig"), file) for file in files}
        self._description = f"kubeconfig {os.pathsep.join(map(str, files))}"
        current = (config["current-context"] for config in self._configs.values() if config.get("current-context"))
        name = context or next(current, "")
        if not name:
            raise ConfigError(f"{self._description}: current-context is not set")
        self._context = self._entry("contexts", name).settings
        self._cluster = self._entry("clusters", self._context.get("cluster"))

    @property
    def namespace(self) -> str:
        """The context's default namespace, or ''."""
        return str(self._context.get("namespace") or "")

    @property
    def server(self) -> str:
        """The API server's URL."""
        server = str(self._cluster.settings.get("server") or "")
        if not server.startswith(("https://", "http://")):
            raise ConfigError(f"{self._description}: cluster {self._context.get('cluster')!r} has no server URL")
        return server.rstrip("/")

    @property
    def authority(self) -> str:
        """The cluster's CA in PEM, or '' if the system's CAs apply."""
        return self._cluster.text("certificate-authority")

    def transport(self) -> HttpTransport:
        """Return a transport that authenticates as the context's user. It picks up changed certificates."""
        user = self._entry("users", self._context.get("user"))
        token = str(user.settings.get("token") or user.text("tokenFile")).strip()
        if not self.server.startswith("https://"):
            return HttpTransport(self.server, None, token)
        files = [*self._cluster.files("certificate-authority"), *user.files("client-certificate", "client-key")]
        reloader = Reloader(lambda: files, self._reload_tls)
        transport = HttpTransport(self.server, reloader.current, token)
        transport.reloader = reloader
        return transport

    def _reload_tls(self) -> ssl.SSLContext:
        """Return the TLS context of the same cluster and user, from the files as they are now."""
        for file in filter(Path.is_file, self._configs):  # a pipe can be read only once
            self._configs[file] = parse_kubeconfig(read_text(file, "kubeconfig"), file)
        self._cluster = self._entry("clusters", self._context.get("cluster"))
        return self._tls(self._entry("users", self._context.get("user")))

    def _entry(self, section: str, name: object) -> _Entry:
        for file, config in self._configs.items():
            for entry in config.get(section) or ():
                if str(entry.get("name") or "") == str(name or ""):
                    return _Entry(entry.get(SECTIONS[section]) or {}, file)
        raise ConfigError(f"{self._description}: no entry {name or ''!r} in {section}")

    def _tls(self, user: _Entry) -> ssl.SSLContext:
        certificate, key = user.text("client-certificate"), user.text("client-key")
        try:
            # PEM is ASCII, but the comments in a CA bundle need not be.
            context = ssl.create_default_context(cadata=self.authority.encode("ascii", "ignore").decode() or None)
            if self._cluster.settings.get("insecure-skip-tls-verify"):
                context.check_hostname = False
                context.verify_mode = ssl.CERT_NONE
            if certificate and key:
                _load_identity(context, f"{certificate}\n{key}".encode())
        except (ssl.SSLError, ValueError) as error:
            raise ConfigError(f"{self._description}: certificates cannot be used: {error}") from error
        return context


def load_kubeconfig(path: str | os.PathLike[str], context: str = "") -> HttpTransport:
    """Return the transport that a kubeconfig's current (or named) context describes. Raises ConfigError."""
    return Kubeconfig([Path(path)], context).transport()


def cluster_authority(path: str | os.PathLike[str]) -> str:
    """Return the CA, in PEM, that a kubeconfig's current context trusts, or '' if it names none. Raises ConfigError."""
    return Kubeconfig([Path(path)]).authority


def parse_kubeconfig(text: str, file: Path) -> Obj:
    """Parse a kubeconfig and check its structure. An empty file is an empty kubeconfig. Raises ConfigError."""
    try:
        documents = list(parse_documents(text, Budget(MAX_NODES, MAX_CHARACTERS)))
    except ApiError as error:
        raise ConfigError(f"kubeconfig {file}: {error}") from error
    if not documents:
        return {}
    config = documents[0].value
    if not isinstance(config, dict):
        raise ConfigError(f"kubeconfig {file}: not a mapping")
    if len(documents) > 1 or set(documents[0].duplicates) & set(SECTIONS):
        raise ConfigError(
            f"kubeconfig {file}: contains several kubeconfigs; keep them in separate files and list those in KUBECONFIG"
        )
    for section, key in SECTIONS.items():
        entries = config.get(section) or []
        if not isinstance(entries, list) or not all(
            isinstance(entry, dict) and isinstance(entry.get(key) or {}, dict) for entry in entries
        ):
            raise ConfigError(f"kubeconfig {file}: {section} must be a list of entries with `name` and `{key}`")
    return config


def _load_identity(context: ssl.SSLContext, pem: bytes) -> None:
    # The ssl module reads a key only from a file, so prefer one that never reaches a disk.
    directory = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None  # noqa: S108 - a private temporary file in it
    with tempfile.NamedTemporaryFile(dir=directory) as file:
        file.write(pem)
        file.flush()
        context.load_cert_chain(file.name)
