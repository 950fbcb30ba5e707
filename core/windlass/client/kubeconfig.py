"""Read kubeconfig files: the server, its CA and the user's credentials."""

import base64
import binascii
import os
import ssl
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple
from urllib.parse import urlsplit

from windlass.apimachinery.parsing.yamlparse import Budget, parse_documents
from windlass.apimachinery.types import Obj
from windlass.certificates import Reloader
from windlass.client.access import fields
from windlass.client.access.light import LightTransport, first_ready
from windlass.client.access.options import AccessOptions
from windlass.client.access.waiting import Waiter
from windlass.config.text import read_text
from windlass.errors import ApiError, ConfigError
from windlass.serving.api_servers import SERVER_NAME, SERVERS_EXTENSION
from windlass.tls import client_context, is_loopback, unverified_context

if TYPE_CHECKING:
    from windlass.client.access.exec_plugin import ExecPlugin
    from windlass.client.transport import HttpTransport

SECTIONS = {"clusters": "cluster", "users": "user", "contexts": "context"}
"""The lists of a kubeconfig, and the key under which each of their entries has its settings."""
EXEC_EXTENSION = "client.authentication.k8s.io/exec"
MAX_OTHER_SERVERS = 8
MAX_NODES = 1_000_000
MAX_CHARACTERS = 64 * 1024 * 1024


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

    def extension(self, name: str) -> object:
        """Return the value of an entry of `extensions`, or None."""
        entries = self.settings.get("extensions")
        named = (entry for entry in entries if isinstance(entry, dict)) if isinstance(entries, list) else ()
        return next((entry.get("extension") for entry in named if entry.get("name") == name), None)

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
        contexts = (entry for config in self._configs.values() for entry in config.get("contexts") or ())
        if not name and all(entry.get("name") for entry in contexts):  # kubectl takes a context without a name
            raise ConfigError(f"{self._description}: current-context is not set")
        self._context_entry = self._entry("contexts", name)
        self._context = self._context_entry.settings
        self._cluster = self._entry("clusters", self._context.get("cluster"))
        self._other_server = ""

    def choose_server(self) -> None:
        """Use another control plane that the kubeconfig lists, if its `server` is not ready. Blocks.

        Call this before the first request, so that none is ever sent twice. As in `Failover`, the other server must
        have the name that only API servers are certified for.
        """
        settings = self._cluster.settings
        extension = self._cluster.extension(SERVERS_EXTENSION)
        listed = extension.get("servers") if isinstance(extension, dict) else None
        if not isinstance(listed, list) or settings.get("proxy-url") or not self.server.startswith("https://"):
            return
        others = [url for url in listed[:MAX_OTHER_SERVERS] if str(url).startswith("https://") and url != self.server]
        if not others:
            return
        names = {self.server: self.options.server_name, **dict.fromkeys(others, SERVER_NAME)}
        chosen = first_ready(names, self._tls())
        if chosen != self.server:
            self._other_server = chosen
            self.options = replace(self.options, server_name=SERVER_NAME)

    @property
    def namespace(self) -> str:
        """The context's default namespace, or ''."""
        return str(self._context.get("namespace") or "")

    def extension(self, name: str) -> object:
        """Return the value of an entry in the context's `extensions`, or None."""
        return self._context_entry.extension(name)

    @property
    def server(self) -> str:
        """The API server's URL."""
        with self._checking(f"cluster {self._context.get('cluster')!r}"):
            return fields.server_url({"server": self._other_server} if self._other_server else self._cluster.settings)

    @property
    def authority(self) -> str:
        """The cluster's CA in PEM, or '' if the system's CAs apply."""
        return self._cluster.text("certificate-authority")

    @cached_property
    def options(self) -> AccessOptions:
        """The proxy, the TLS server name, the impersonated user and the credential plugin."""
        cluster = self._cluster.settings
        user = self._user
        with self._checking(f"cluster {self._context.get('cluster')!r}"):
            server_name = fields.one_line(cluster, "tls-server-name") or None
            proxy_url = fields.proxy_url(cluster)
        with self._checking(f"user {self._context.get('user')!r}"):
            login = fields.basic_login(cluster, user.settings)
            plugin = None if login else self._plugin(user)
            return AccessOptions(server_name, proxy_url, fields.impersonation(user.settings), plugin, login)

    @cached_property
    def reader(self) -> LightTransport:
        """A transport that blocks, and that a command's threads share."""
        return self.light_transport(Waiter())

    def light_transport(self, waiter: Waiter) -> LightTransport:
        """Return a transport that authenticates as the context's user, but ignores `proxy-url`."""
        return LightTransport(self.server, self._shared_tls, self.token, self.options, waiter)

    @cached_property
    def _shared_tls(self) -> Reloader[ssl.SSLContext] | None:
        return self._reloader()

    def transport(self) -> HttpTransport:
        """Return a transport that authenticates as the context's user. It picks up changed certificates."""
        from windlass.client.transport import HttpTransport  # noqa: PLC0415 - `reader` does not need aiohttp

        transport = HttpTransport(self.server, None, self.token, options=self.options)
        transport.reloader = self._reloader()
        return transport

    def _reloader(self) -> Reloader[ssl.SSLContext] | None:
        files = self._cluster.files("certificate-authority") + self._user.files("client-certificate", "client-key")
        return Reloader(lambda: files, self._reload_tls) if self.server.startswith("https://") else None

    @property
    def _user(self) -> _Entry:
        """The context's user. As in kubectl, it may have none. Its credentials leave the machine only with TLS."""
        name = self._context.get("user")
        has_tls = self.server.startswith("https://")
        user = self._entry("users", name, is_required=bool(name) and has_tls)
        if has_tls or is_loopback(urlsplit(self.server).hostname or ""):
            return user
        return user._replace(settings={key: user.settings.get(key) for key in fields.IMPERSONATION_FIELDS})

    @property
    def token(self) -> str:
        """The content of the user's `tokenFile`, or else its `token`, or ''."""
        token = str(self._user.settings.get("token") or "").strip()
        with suppress(ConfigError) if token else nullcontext():  # as in kubectl, `token` replaces a missing file
            token = self._user.text("tokenFile").strip() or token
        with self._checking(f"user {self._context.get('user')!r}"):
            return fields.one_line({"token": token}, "token")

    def _plugin(self, user: _Entry) -> ExecPlugin | None:
        """As in kubectl, a token or a certificate in the file takes precedence."""
        if user.settings.get("exec") is None or self.token or user.text("client-certificate"):
            return None
        from windlass.client.access.exec_plugin import ExecPlugin  # noqa: PLC0415 - few kubeconfigs have one

        return ExecPlugin(user.settings["exec"], user.file.parent, self._cluster_info(), self._tls)

    def _cluster_info(self) -> Obj:
        """Return the cluster as `provideClusterInfo` passes it to a credential plugin."""
        settings = self._cluster.settings
        keys = ("server", "tls-server-name", "insecure-skip-tls-verify", "proxy-url", "disable-compression")
        info = {key: settings.get(key) for key in keys}
        info["certificate-authority-data"] = base64.b64encode(self.authority.encode()).decode()
        config = self._cluster.extension(EXEC_EXTENSION)
        return {key: value for key, value in info.items() if value} | {"config": config}

    @contextmanager
    def _checking(self, what: str) -> Iterator[None]:
        try:
            yield
        except ValueError as error:
            raise ConfigError(f"{self._description}: {what}: {error}") from None

    def _reload_tls(self) -> ssl.SSLContext:
        """Return the TLS context of the same cluster and user, from the files as they are now."""
        for file in filter(Path.is_file, self._configs):  # a pipe can be read only once
            self._configs[file] = parse_kubeconfig(read_text(file, "kubeconfig"), file)
        self._cluster = self._entry("clusters", self._context.get("cluster"))
        return self._tls()

    def _entry(self, section: str, name: object, *, is_required: bool = True) -> _Entry:
        for file, config in self._configs.items():
            for entry in config.get(section) or ():
                if str(entry.get("name") or "") == str(name or ""):
                    settings = entry.get(SECTIONS[section]) or {}
                    with self._checking(f"{SECTIONS[section]} {name!r}"):
                        fields.check_names(SECTIONS[section], settings)
                    return _Entry(settings, file)
        if is_required:
            raise ConfigError(f"{self._description}: no entry {name or ''!r} in {section}")
        return _Entry({}, self._context_entry.file)

    def _tls(self, identity: str = "") -> ssl.SSLContext:
        """Return a context that presents `identity`, a certificate and key in PEM, or else the user's own."""
        certificate = self._user.text("client-certificate")
        key = certificate and self._user.text("client-key")
        with self._checking(f"cluster {self._context.get('cluster')!r}"):
            is_insecure = fields.skips_verification(self._cluster.settings)
        if certificate and not key:
            raise ConfigError(f"{self._description}: client-certificate needs a client-key")
        try:
            context = unverified_context() if is_insecure else client_context(self.authority)
            if identity or certificate:
                _load_identity(context, (identity or f"{certificate}\n{key}").encode())
        except (ssl.SSLError, ValueError) as error:
            raise ConfigError(f"{self._description}: certificates cannot be used: {error}") from error
        return context


def load_kubeconfig(path: str | os.PathLike[str], context: str = "") -> HttpTransport:
    """Return the transport that a kubeconfig's current (or named) context describes. Raises ConfigError."""
    return Kubeconfig([Path(path)], context).transport()


def cluster_authority(path: str | os.PathLike[str]) -> str:
    """Return the CA, in PEM, that a kubeconfig's current context trusts, or '' if it names none. Raises ConfigError."""
    return Kubeconfig([Path(path)]).authority


def parse_kubeconfig(text: str, file: Path, *, to_rewrite: bool = False) -> Obj:
    """Parse a kubeconfig and check its structure. An empty file is an empty kubeconfig. Raises ConfigError.

    Like kubectl, this ignores further documents, all but the last of a repeated key, and null entries. With
    `to_rewrite` they are errors, because writing the result would drop them.
    """
    try:
        documents = list(parse_documents(text, Budget(MAX_NODES, MAX_CHARACTERS)))
    except ApiError as error:
        raise ConfigError(f"kubeconfig {file}: {error}") from error
    if not documents:
        return {}
    config = documents[0].value
    if not isinstance(config, dict):
        raise ConfigError(f"kubeconfig {file}: not a mapping")
    if to_rewrite and (len(documents) > 1 or set(documents[0].duplicates) & set(SECTIONS)):
        raise ConfigError(
            f"kubeconfig {file}: contains several kubeconfigs; keep them in separate files and list those in KUBECONFIG"
        )
    for section, key in SECTIONS.items():
        entries = config.get(section) or []
        if isinstance(entries, list) and not to_rewrite:
            entries[:] = [entry for entry in entries if entry is not None]
        if not isinstance(entries, list) or not all(
            isinstance(entry, dict) and isinstance(entry.get(key) or {}, dict) for entry in entries
        ):
            raise ConfigError(f"kubeconfig {file}: {section} must be a list of entries with `name` and `{key}`")
    return config


def _load_identity(context: ssl.SSLContext, pem: bytes) -> None:
    # The ssl module reads a key only from a file, so prefer one that never reaches a disk. It opens the file twice.
    with suppress(OSError), _piped(pem) as certificate, _piped(pem) as key:
        return context.load_cert_chain(certificate, key)
    import tempfile  # noqa: PLC0415 - only without /dev/fd, or for more than a pipe holds

    directory = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None  # noqa: S108 - a private temporary file in it
    with tempfile.NamedTemporaryFile(buffering=0, dir=directory) as file:
        file.write(pem)
        return context.load_cert_chain(file.name)


@contextmanager
def _piped(data: bytes) -> Iterator[str]:
    """Yield a path from which the data can be read once. Raises OSError."""
    reading, writing = os.pipe()
    with os.fdopen(reading, "rb"):
        with os.fdopen(writing, "wb") as pipe:
            os.set_blocking(writing, False)
            pipe.write(data)
        yield f"/dev/fd/{reading}"
