"""The classes of errors, and how runtimes, shells, languages and servers word them. Pure."""

import re
from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import NamedTuple

MAX_LINE_LENGTH = 600
NEAR_LINES = 4
"""An error that more lines follow, besides a stack trace, may be one that the program survived."""


class Error(Enum):
    """A class of errors."""

    SERVICE_LINK = auto()
    API_FORBIDDEN = auto()
    NO_TOKEN = auto()
    LOGIN = auto()
    DATA_NOT_EMPTY = auto()
    DATA_VERSION = auto()
    LOCKED = auto()
    IS_ROOT = auto()
    NOT_ROOT = auto()
    UNKNOWN_USER = auto()
    FILE_MODE = auto()
    UNTRUSTED = auto()
    WRONG_PROTOCOL = auto()
    NO_SCHEMA = auto()
    LOCAL_SOCKET = auto()
    CLIENT_REJECTED = auto()
    NO_INPUT = auto()
    HEAP = auto()
    HTTP_STATUS = auto()
    EXISTS = auto()
    PORT_IN_USE = auto()
    FOREIGN_ADDRESS = auto()
    UNRESOLVED = auto()
    REFUSED = auto()
    TIMEOUT = auto()
    FORMAT = auto()
    READ_ONLY = auto()
    FULL = auto()
    DIRECTORY = auto()
    NOT_PERMITTED = auto()
    DENIED = auto()
    NO_LIBRARY = auto()
    NO_VARIABLE = auto()
    NO_FILE = auto()
    BAD_OPTION = auto()
    BAD_VALUE = auto()
    SYNTAX = auto()
    UNREACHABLE = auto()


# The first phrase that a line contains decides, so the specific classes come first.
# fmt: off
PHRASES: Mapping[Error, Sequence[str]] = {
    Error.SERVICE_LINK: ("'tcp' is not a valid port", "'tcp://", '"tcp://', "=tcp://", ": tcp://", "port tcp://"),
    Error.API_FORBIDDEN: ("system:serviceaccount:",),
    Error.NO_TOKEN: ("kubernetes.io/serviceaccount", "service token file does not exist"),
    Error.LOGIN: (
        "authentication failed", "access denied for user", "wrongpass", "noauth ", "invalid password", "wrong password",
        "login failed", "access_refused", "invalid credentials", "401 unauthorized", "no password supplied",
        "invalid header field value", "invalid header value", "invalid token", "invalid api key", 'fatal:  role "',
    ),
    Error.DATA_NOT_EMPTY: ("lost+found", "exists but is not empty", "data directory has files in it"),
    Error.DATA_VERSION: (
        "database files are incompatible", "can't handle rdb format", "cannot downgrade", "invalid mysql server downgrade",
    ),
    Error.LOCKED: (
        "unable to lock", "database is locked", "dbpathinuse", "failed to obtain node lock", "could not acquire lock",
        "lock db directory", "can't lock", 'lock file "postmaster.pid"', "resource temporarily unavailable: lock",
    ),
    Error.IS_ROOT: ("as root is not", "cannot be run as root", "can not run elasticsearch as root", '"root" execution'),
    Error.NOT_ROOT: ("are you root", "must be run as root", "must be root", "must be superuser"),
    Error.UNKNOWN_USER: ("uid not found", "unknown uid", "no user exists for uid", "look up effective user id"),
    Error.FILE_MODE: ("has group or world access", "are too open", "has wrong ownership", "has invalid permissions"),
    Error.UNTRUSTED: (
        "x509: certificate", "certificate verify failed", "pkix path building", "self-signed certificate",
        "self signed certificate", "unable to get local issuer", "unable to verify the first certificate",
    ),
    Error.WRONG_PROTOCOL: (
        "http response to https client", "wrong version number", "wrong_version_number", "ssl is not enabled on the server",
        "server does not support ssl", "http request to an https server", "does not look like a tls handshake",
    ),
    Error.NO_SCHEMA: (
        "unknown database", 'fatal:  database "', 'pq: database "', 'relation "', "no such table", "pending migration",
    ),
    Error.LOCAL_SOCKET: ("connection to server on socket", "local mysql server through socket", "local server through socket"),
    Error.CLIENT_REJECTED: ("no pg_hba.conf entry", "is not allowed to connect to this", "running in protected mode"),
    Error.NO_INPUT: ("eof when reading a line", "input device is not a tty", "stdin is not a terminal"),
    Error.HEAP: ("outofmemoryerror", "heap out of memory", "allowed memory size of", "insufficient memory for the java"),
    Error.HTTP_STATUS: (
        "404 not found", "403 forbidden", "returned error: ", "client error: ", "server error: ", "with status code ",
        "http error ", "502 bad gateway", "503 service",
    ),
    Error.EXISTS: ("file exists", "eexist", "already exists", "a server is already running"),
    Error.PORT_IN_USE: ("already in use", "eaddrinuse", "address in use"),
    Error.FOREIGN_ADDRESS: ("assign requested address", "eaddrnotavail", "address not available"),
    Error.UNRESOLVED: (
        "no such host", "name or service not known", "failure in name resolution", "name does not resolve", "getaddrinfo",
        "eai_again", "unknownhost", "unknown host", "bad address", "host not found", "could not translate host", "nxdomain",
        "server host '", "failed to resolve", "not resolve host", "cannot resolve", "can't resolve", "unable to resolve",
        "server misbehaving", "no servers could be reached", "no address associated", "server can't find", ": lookup ",
    ),
    Error.REFUSED: ("connection refused", "econnrefused", "can't connect to", "couldn't connect to", "failed to connect"),
    Error.TIMEOUT: ("timed out", "i/o timeout", "etimedout", "timeout expired", "no route to host", "is unreachable"),
    Error.FORMAT: ("exec format error", "cannot execute binary file"),
    Error.READ_ONLY: ("read-only file system", "erofs", "readonly database", "no usable temporary directory"),
    Error.FULL: ("no space left on device", "enospc", "disk quota exceeded"),
    Error.DIRECTORY: ("is a directory", "eisdir", "not a directory", "enotdir", "resource busy", "ebusy"),
    Error.NOT_PERMITTED: ("operation not permitted", "eperm:"),
    Error.DENIED: (
        "permission denied", "eacces", "accessdeniedexception", "is not writable", "unable to open database file",
    ),
    Error.NO_LIBRARY: (
        "no module named", "cannot load such file", "error while loading shared", "error loading shared library",
        "classnotfoundexception", "could not find or load main class", "version `glibc", "could not import module",
    ),
    Error.NO_VARIABLE: (
        "keyerror", "not set", "unbound variable", "environment variable", "env var", "is required", "must be set",
        "resolve placeholder", "need to specify", "must specify", "missing required", "required key", "is not defined",
        "is undefined", "must be defined", "is unset", "is empty", "field required", "key not found", "please set",
    ),
    Error.NO_FILE: (
        "no such file", "enoent", ": not found", "command not found", "file not found", "cannot find module",
        "unable to access jarfile", "could not open input file", "nonexistent directory", "bad interpreter",
        "does not exist", "filenotfound", "nosuchfile", "failed opening required", "not found", "can't cd to",
    ),
    Error.BAD_OPTION: (
        "unknown flag", "unknown option", "unrecognized option", "unrecognized argument", "invalid option", "bad option",
        "illegal option", "flag provided but not defined", "unknown command", "no such option", "unknown shorthand flag",
        "unknown long flag", "usage:",
    ),
    Error.BAD_VALUE: (
        "invalid literal", "numberformatexception", "invalid syntax", "bad port", "invalid port", "invalid number",
        "could not convert", "could not be cast", "unknown url type", "no scheme supplied", "not an http or ftp url",
        "bad number", "invalid url", "invalid value", "illegal number", "invalid control character", "unknown port",
    ),
    Error.SYNTAX: (
        "syntax error", "syntaxerror", "unknown directive", "directive is not allowed", "unexpected end of file",
        'unexpected "', "yaml: line", "yaml.scanner", "yaml.parser", "jsondecodeerror", "bad directive", "parse error",
        "error parsing", "failed to parse", "indentationerror", "bad substitution", "tomldecodeerror",
    ),
    Error.UNREACHABLE: (
        "connect", "waiting for", "unreachable", "not reach", "can't reach", "unable to reach",
        "unavailable", "no response", "timeout",
    ),
}
# fmt: on
_MISSING_VARIABLE = re.compile(
    r"\b[A-Z][A-Z0-9]{0,30}_[A-Z0-9_]{1,60}\b.{0,12}\b(?:missing|not found)|[Mm]issing \W?[A-Z_]{4}"
)
_HARMLESS = re.compile(r"\b(?:warn|warning|info|debug|notice|note|deprecated)\b|continuing|ignor(?:ed|ing)|skipping")
_FATAL = re.compile(r"error|fatal|panic|exception|emerg|php warning")
_TRACE = re.compile(r"\s|at |from |goroutine |\}|$|exit status|Node\.js v|[\w./*()]{1,200}\(.{0,200}\)$")


class ErrorLine(NamedTuple):
    """A line that reports an error. `position` is where its phrase begins."""

    error: Error
    line: str
    position: int = 0
    is_last: bool = True


def error_lines_in(lines: Sequence[str]) -> Iterator[ErrorLine]:
    """Yield the errors in a log, the newest first."""
    later = 0
    for whole in reversed(lines):
        line = whole[:MAX_LINE_LENGTH]
        if error_line := _classify(line):
            yield error_line._replace(is_last=later < NEAR_LINES)
        elif not _TRACE.match(line):
            later += 1


def _classify(line: str) -> ErrorLine | None:
    lower = line.lower()
    if _HARMLESS.search(lower[:60]) and not _FATAL.search(lower):
        return None
    if line.startswith("SyntaxError: "):
        return ErrorLine(Error.SYNTAX, line)
    for error, phrases in PHRASES.items():
        if error is Error.NO_FILE and _MISSING_VARIABLE.search(line) and "/" not in line:
            return ErrorLine(Error.NO_VARIABLE, line)
        # Ruby and PHP write tcp:// too.
        if error is Error.SERVICE_LINK and ("connect" in lower or "use" in lower.split()):
            continue
        for phrase in phrases:
            if phrase in lower:
                return ErrorLine(error, line, lower.find(phrase))
    return None
