"""The options of exec, attach, port-forward and proxy requests, and their admission as the operation CONNECT."""

import re
from urllib.parse import unquote

from windlass.api.http.request import ApiRequest
from windlass.apimachinery.types import Obj
from windlass.errors import BadRequestError, InternalServerError
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass.registry.generic.admit import admit, validate
from windlass.registry.registry import Registry

STREAM_FLAGS = ("stdin", "stdout", "stderr", "tty")
KINDS = {"exec": "Exec", "attach": "Attach", "portforward": "PortForward", "proxy": "Proxy"}
TEXT_FIELDS = ("container", "path")
LIST_FIELDS = {"command": str, "ports": int}


def options_kind(parent: str, subresource: str) -> str:
    """Return the kind of a connection's options, such as PodExecOptions."""
    return f"{parent}{KINDS[subresource]}Options"


async def admitted_options(request: ApiRequest, registry: Registry) -> Obj:
    """Return the request's options, such as a PodExecOptions, after webhooks and policies have admitted them.

    Other admission plugins are not called, because they expect an object with metadata. Raises 400, or the denial.
    """
    path = request.parsed_path
    backend = registry.backend
    kind = options_kind(registry.kind.kind, path.subresource)
    options = {"kind": kind, "apiVersion": "v1", **{name: value for name, value in _fields(request).items() if value}}
    review = AdmissionRequest(
        operation="CONNECT",
        group=path.group,
        version=path.version,
        kind=kind,
        resource=path.plural,
        subresource=path.subresource,
        namespace=path.namespace,
        name=path.name,
        obj=options,
        old=None,
        user=request.context.user,
        dry_run=False,
        reader=backend.reader,
        warnings=[],
        authorize=backend.access.decide if backend.access else None,
    )
    if await admit(backend, review):
        _check_types(review.obj or {})
    await validate(backend, review)
    request.warnings = review.warnings
    return review.obj or options


def _fields(request: ApiRequest) -> Obj:
    subresource = request.parsed_path.subresource
    if subresource == "proxy":
        return {"path": unquote(request.parsed_path.tail)}
    if subresource == "portforward":
        return {"ports": [_port(text) for value in request.values("ports") if value for text in value.split(",")]}
    command = {"command": request.values("command")} if subresource == "exec" else {}
    return {**{name: request.flag(name) for name in STREAM_FLAGS}, "container": request.value("container"), **command}


def _port(text: str) -> int:
    if not re.fullmatch(r"[0-9]{1,5}", text) or not 1 <= int(text) <= 65535:
        raise BadRequestError(f"ports: {text[:20]!r} is not a number from 1 to 65535")
    return int(text)


def _check_types(options: Obj) -> None:
    for name, value in options.items():
        if name in LIST_FIELDS:
            valid = type(value) is list and all(type(item) is LIST_FIELDS[name] for item in value)
        elif name in STREAM_FLAGS:
            valid = type(value) is bool
        elif name in TEXT_FIELDS:
            valid = type(value) is str
        else:
            valid = True
        if value is not None and not valid:
            raise InternalServerError(f"a mutating webhook set {options['kind']}.{name} to a value of the wrong type")
