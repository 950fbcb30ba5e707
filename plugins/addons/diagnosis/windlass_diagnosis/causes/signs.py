"""Phrases that show which setting to compare with an error. None of them is a cause by itself. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import NamedTuple

from windlass.plugin.interfaces.authn import ACCOUNT_PREFIX
from windlass_diagnosis.wording import MAX_LINE_LENGTH


class Error(Enum):
    """A class of errors that the spec or the cluster can confirm."""

    OPEN_FILES = auto()
    SERVICE_LINK = auto()
    API_FORBIDDEN = auto()
    NO_TOKEN = auto()
    LOGIN = auto()
    PORT_IN_USE = auto()
    UNRESOLVED = auto()
    REFUSED = auto()
    TIMEOUT = auto()
    FORMAT = auto()
    READ_ONLY = auto()
    FULL = auto()
    DIRECTORY = auto()
    NOT_PERMITTED = auto()
    DENIED = auto()
    NO_MODULE = auto()
    NO_VARIABLE = auto()
    NO_FILE = auto()
    BAD_OPTION = auto()
    BAD_VALUE = auto()
    UNREACHABLE = auto()


PHRASES: Mapping[Error, Sequence[str]] = {
    Error.OPEN_FILES: ("too many open files", "emfile:", "no file descriptors available", "max file descriptors ["),
    Error.SERVICE_LINK: ("'tcp' is not a valid port", "tcp://"),
    Error.API_FORBIDDEN: (ACCOUNT_PREFIX,),
    Error.NO_TOKEN: ("kubernetes.io/serviceaccount", "service token file does not exist"),
    Error.LOGIN: (
        "authentication failed",
        "access denied for user",
        "wrongpass",
        "invalid password",
        "wrong password",
        "login failed",
        "access_refused",
        "invalid credentials",
        "401 unauthorized",
        "invalid header",
        "invalid token",
        "invalid api key",
    ),
    Error.PORT_IN_USE: ("already in use", "eaddrinuse", "address in use"),
    Error.UNRESOLVED: (
        "no such host",
        "name or service not known",
        "failure in name resolution",
        "name does not resolve",
        "getaddrinfo",
        "eai_again",
        "unknownhost",
        "unknown host",
        "bad address",
        "host not found",
        "could not translate host",
        "nxdomain",
        "server host '",
        "resolve host",
        "server misbehaving",
        "no servers could be reached",
        "no address associated",
        "server can't find",
        ": lookup ",
        "can't resolve '",
    ),
    Error.REFUSED: ("connection refused", "econnrefused"),
    Error.TIMEOUT: ("timed out", "i/o timeout", "etimedout", "timeout expired", "no route to host", "is unreachable"),
    Error.FORMAT: ("exec format error",),
    Error.READ_ONLY: ("read-only file system", "erofs", "no usable temporary directory"),
    Error.FULL: ("no space left on device", "enospc"),
    Error.DIRECTORY: ("is a directory", "eisdir", "not a directory", "enotdir", "resource busy", "ebusy"),
    Error.NOT_PERMITTED: ("operation not permitted", "eperm:"),
    Error.DENIED: ("permission denied", "eacces", "accessdeniedexception", "is not writable"),
    Error.NO_MODULE: ("no module named", "cannot find module", "cannot load such file", "could not import module"),
    Error.NO_VARIABLE: (
        "keyerror",
        "not set",
        "unbound variable",
        "is required",
        "must be set",
        "missing",
        "resolve placeholder",
        "to specify",
        "must specify",
        "must be defined",
        "is unset",
        "is empty",
        "key not found",
        "please set",
        "set the ",
        "variable not found",
        "variable is not defined",
        "not provided",
    ),
    Error.NO_FILE: (
        "no such file",
        "enoent",
        "not found",
        "unable to access jarfile",
        "could not open input file",
        "bad interpreter",
        "does not exist",
        "filenotfound",
        "nosuchfile",
        "failed opening required",
    ),
    Error.BAD_OPTION: (
        "unknown flag",
        "unknown option",
        "unrecognized option",
        "unrecognized argument",
        "invalid option",
        "bad option",
        "illegal option",
        "flag provided but not defined",
        "no such option",
        "unknown shorthand flag",
        "unknown long flag",
    ),
    Error.BAD_VALUE: (
        "invalid",
        "numberformatexception",
        "bad port",
        "bad number",
        "could not convert",
        "illegal number",
    ),
    Error.UNREACHABLE: (
        "t connect",
        "to connect",
        "connecting to",
        "connection to",
        "connection fail",
        "waiting for",
        "unreachable",
        "not reach",
        "can't reach",
        "unable to reach",
        "no response",
    ),
}
CONNECTIONS = (Error.UNRESOLVED, Error.REFUSED, Error.TIMEOUT, Error.UNREACHABLE)
_PAST_THE_NETWORK = (
    "certificate",
    "ssl",
    "tls",
    "authentication",
    "password",
    "denied",
    "too many",
    "fatal:  ",
    "x509",
)
"""A client that fails like this has reached its server."""


class ErrorLine(NamedTuple):
    """A line that may report an error of a class. `position` is where its phrase begins."""

    error: Error
    line: str
    position: int = 0


def error_lines_in(lines: Sequence[str]) -> Iterator[ErrorLine]:
    """Yield each line with every class that it may have, the specific ones first. A connection gets only one class."""
    cut = {line[:MAX_LINE_LENGTH]: line[:MAX_LINE_LENGTH].lower() for line in lines}
    has_reached = any(word in lower for lower in cut.values() for word in _PAST_THE_NETWORK)
    connection = None
    for error, phrases in PHRASES.items():
        if error in CONNECTIONS and (connection or (error is Error.UNREACHABLE and has_reached)):
            continue
        for line, lower in cut.items():
            phrase = next((phrase for phrase in phrases if phrase in lower), None)
            if phrase:
                connection = error if error in CONNECTIONS else connection
                yield ErrorLine(error, line, lower.find(phrase))
