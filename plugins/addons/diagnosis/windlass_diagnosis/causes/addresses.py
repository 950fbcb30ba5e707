"""Finds the address that a container cannot reach, in its log and in its settings. Pure."""

import re
from collections.abc import Iterator
from ipaddress import ip_address
from typing import NamedTuple

from windlass.tls import is_loopback
from windlass_diagnosis.causes.settings import MAX_TEXT_LENGTH, Settings, variable_title

MAX_ADDRESSES = 20
_HOST = r"(?<![\w.$-])(?P<host>[A-Za-z][\w.-]{0,200}|\d{1,3}(?:\.\d{1,3}){3}|::1)"
_PORT = r"(?P<port>\d{2,5})\b"
_WITH_PORT = rf"{_HOST}\]?(?::{_PORT})?"
IN_LOGS = (
    # Python
    re.compile(rf"host='{_HOST}', port={_PORT}"),
    # PostgreSQL
    re.compile(rf"""(?:server at|host) \\?"{_HOST}\\?"(?: \([\w.:]{{1,40}}\))?,? port {_PORT}"""),
    # Go, Node, Java, PHP
    re.compile(rf"(?:lookup|ENOTFOUND|EAI_AGAIN|UnknownHostException:|getaddrinfo for|can't find) {_WITH_PORT}"),
    # busybox, nginx, MySQL
    re.compile(rf"""(?:address|upstream|host name|server host|server on|[Uu]nknown host) \\?['"]{_WITH_PORT}"""),
    # Java
    re.compile(rf"{_HOST}/[\d.]{{7,15}}:{_PORT}"),
    # a host and a port after a word that introduces an address
    re.compile(
        r"(?:(?:onnect\w{0,3}|reach)(?: to)?|REFUSED|TIMEDOUT|tcp[46]?|at|for|on|://)"
        rf""" ?[\["']?{_HOST}[\]"]?(?::| port ){_PORT}"""
    ),
    # a URL with a login
    re.compile(rf"://[^\s/@]{{1,200}}@{_HOST}:{_PORT}"),
    # busybox
    re.compile(rf"remote host \({_HOST}\)"),
    # curl, scripts
    re.compile(rf"""resolve (?:host(?:name)?:? ['"]?|')(?!(?:name|address)\b){_HOST}"""),
    # getaddrinfo
    re.compile(rf"{_HOST}: (?:Name or service|Name does not|Temporary failure|[Uu]nknown host)"),
    # localhost or an IP address anywhere
    re.compile(rf"(?P<host>localhost|\d{{1,3}}(?:\.\d{{1,3}}){{3}})(?::|', ){_PORT}"),
)
IN_SETTINGS = (
    re.compile(rf"\b(?P<scheme>[a-z+]{{2,20}})://(?:[^\s/@]{{1,200}}@)?{_WITH_PORT}"),
    re.compile(rf"\b(?:nc|telnet)(?: -[A-Za-z]{{1,5}}(?: ?\d{{1,3}}(?= ))?){{0,5}} {_HOST} {_PORT}"),
    re.compile(rf"(?: -h | --host[= ]|\bhost=){_HOST}(?: (?:-[pP] ?|--port[= ]|port=){_PORT})?"),
    re.compile(rf"\b(?:nslookup|getent hosts|ping(?: -\w ?\d{{1,3}}){{0,3}}) {_HOST}"),
    re.compile(rf"""connect(?:ion)?\(\(['"]{_HOST}['"], ?{_PORT}"""),
    re.compile(rf"(?<![/@:]){_HOST}:{_PORT}"),
)
SCHEME_PORTS = {"http": 80, "https": 443, "postgres": 5432, "postgresql": 5432, "mysql": 3306, "redis": 6379}
_HOST_AND_PORT = re.compile(rf"{_HOST} {_PORT}")
"""Two arguments of any program. They count as an address only if a Service has that name."""
_HOST_VARIABLE = re.compile(r"(\w+?)(?:HOST|HOSTNAME|SERVER|ADDR|ADDRESS)")
_OWN_ADDRESS = re.compile(r"BIND|LISTEN|ADVERTISE|ALLOWED|PUBLIC|PROXY|ORIGIN")
_ANY_ADDRESS = "0.0.0.0"  # noqa: S104 - compared, not bound
_NOT_HOSTS = (_ANY_ADDRESS, "on", "to", "at", "the", "with", "via", "using", "tcp", "getaddrinfo", "failed", "error")
_SOURCE_FILE = re.compile(r".*\.(?:go|py|js|ts|rb|php|java|c|cc|rs|sh|conf|yaml|yml|json)")


class Address(NamedTuple):
    """A host, its port or 0, and the setting that has it or ''."""

    host: str
    port: int = 0
    setting: str = ""

    @property
    def is_loopback(self) -> bool:
        """Whether it means the pod itself."""
        return is_loopback(self.host)

    @property
    def is_ip(self) -> bool:
        """Whether the host is an IP address."""
        try:
            ip_address(self.host)
        except ValueError:
            return False
        return True

    @property
    def place(self) -> str:
        """Where to correct it."""
        return self.setting or "its configuration"


def logged(line: str, known: list[Address]) -> Address | None:
    """Return the address in an error, completed from the addresses in the settings."""
    words = {word.rstrip(".") for word in re.findall(r"[\w.-]+", line.lower())}
    found = next((address for pattern in IN_LOGS for address in _matches(pattern, line)), None)
    if found is None:
        named = next((address for address in known if address.host in words), None)
        if named is None:
            return None
        port = re.search(rf"{re.escape(named.host)}(?::| port ){_PORT}", line)
        return named._replace(port=int(port[1])) if port else named
    for address in known:
        is_same = address.host == found.host or (address.is_loopback and found.is_loopback)
        if is_same and (not found.port or address.port in (0, found.port)):
            return address._replace(port=found.port or address.port)
    return found


def configured(settings: Settings) -> list[Address]:
    """Return the addresses in a container's variables, command and mounted files."""
    found = list(_in_variables(settings))
    texts = [(f"the {variable_title(name, value)}", value.text) for name, value in settings.variables.items()]
    texts = [(setting, text) for setting, text in texts if not _OWN_ADDRESS.search(setting)]
    texts += [
        ("its command", settings.command_line),
        *((str(file.source), file.text) for file in settings.files.values()),
    ]
    remaining = MAX_TEXT_LENGTH
    for setting, text in texts:
        part = (text or "")[:remaining]
        remaining -= len(part)
        found += [address._replace(setting=setting) for pattern in IN_SETTINGS for address in _matches(pattern, part)]
    pairs = _matches(_HOST_AND_PORT, settings.command_line)
    found += [address._replace(setting="its command") for address in pairs if address.host in settings.public]
    # An address without a port gets the first one that another setting gives for its host.
    ports = {address.host: address.port for address in reversed(found) if address.port}
    unique: dict[tuple[str, int], Address] = {}
    for address in found:
        port = address.port or ports.get(address.host, 0)
        unique.setdefault((address.host, port), address._replace(port=port))
    return list(unique.values())[:MAX_ADDRESSES]


def _in_variables(settings: Settings) -> Iterator[Address]:
    for name, value in settings.variables.items():
        prefix = _HOST_VARIABLE.fullmatch(name[:100])
        host = (value.text or "").strip()
        if prefix and re.fullmatch(_HOST, host) and not _OWN_ADDRESS.search(name) and host not in _NOT_HOSTS:
            port = settings.variables.get(f"{prefix[1]}PORT")
            number = int(port.text) if port and port.text and re.fullmatch(_PORT, port.text) else 0
            yield Address(host.lower().rstrip("."), number, f"the {variable_title(name, value)}")


def _matches(pattern: re.Pattern[str], text: str) -> Iterator[Address]:
    for found in pattern.finditer(text):
        fields = found.groupdict()
        host = fields["host"].lower().rstrip(".")
        if host not in _NOT_HOSTS and not _SOURCE_FILE.fullmatch(host):
            yield Address(host, int(fields.get("port") or SCHEME_PORTS.get(fields.get("scheme", ""), 0)))
