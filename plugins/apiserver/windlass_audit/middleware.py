"""Writes an `audit.k8s.io/v1` Event for each request.

Auditing only observes. It reads nothing from the client, and none of its failures reaches the response. A request whose
bodies cannot be logged still has an event, and so has one that is cancelled.

Secrets, token requests and reviews, the groups `windlass.dev` and `cluster.windlass.dev`, proxied requests and
non-resource URLs are limited to `Metadata`. The request that starts a rollout names it in its URI, as in
`machinerollouts/cluster?change=install+cost-aware`.

Request bodies are converted to JSON from YAML or protobuf. Undecodable ones, and responses over 1 MiB, are left out.
Each object of a submitted manifest has its own event. A request that the server cancels has the code 504.
"""

import json
import re
import time
from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Any

import orjson
from prometheus_client import Counter

from windlass import Clock, Obj
from windlass.clock import rfc3339_micro
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import Attributes, UserInfo
from windlass_audit.bodies import LEFT_OUT, LoggedBody, is_sensitive, logged_body, parsed_response
from windlass_audit.log_file import LogFile
from windlass_audit.policy import LEVEL_NAMES, Decision, Level, Policy

WRITES = frozenset({"create", "update", "patch", "delete", "deletecollection"})
UNDECODED = frozenset({400, 413, 415, 429})
"""With these codes, the body may be anything. A webhook's denial is the exception: its code is 400 by default."""
CANCELLED = {"status": "Failure", "code": 504, "message": "the request was cancelled; it may still have taken effect"}
SELECTED_NAME = re.compile(r"(?:^|,)metadata\.name==?([^,\\]+)(?:,|$)")
MAX_USER_AGENT_LENGTH = 1024
EVENTS = Counter("apiserver_audit_event", "Audit events written.")
ERRORS = Counter("apiserver_audit_error", "Audit events that could not be written.")
log = get_logger(__name__)


class Audit:
    """Falcon middleware. `req` and `resp` are those of the API server."""

    def __init__(self, policy: Policy, file: LogFile, clock: Clock) -> None:
        self._policy = policy
        self._file = file
        self._clock = clock
        self._failing = False

    async def process_request(self, req: Any, _resp: Any) -> None:
        """Note that the request was authorized: Falcon skips this method for one that was not."""
        req.context.audit_authorized = True
        req.connection.on_end = partial(self._log_cancelled, req)

    async def process_response(self, req: Any, resp: Any, *_outcome: object) -> None:
        """Log the request. A stream is logged when it starts and when it ends."""
        request, decision = self._decide(req)
        if decision.level is Level.NONE:
            req.connection.on_end = None
            return
        event = self._event(req, request, decision, {"code": resp.status_code})
        # From here on, the event is written even if the client leaves, the stream fails or the server stops.
        complete = req.connection.on_end = partial(self._write, event, "ResponseComplete", decision)
        try:
            await _add_bodies(event, req, resp, decision)
        except Exception:
            log.exception("audit_bodies_not_logged", audit_id=event["auditID"])
        if resp.stream is None and resp.status_code != 101:
            req.connection.on_end = None
            complete()
        else:
            self._write(event, "ResponseStarted", decision)

    def _log_cancelled(self, req: Any) -> None:
        request, decision = self._decide(req)
        if decision.level is not Level.NONE:
            self._write(self._event(req, request, decision, CANCELLED), "ResponseComplete", decision)

    def _decide(self, req: Any) -> tuple[Attributes, Decision]:
        """As in Kubernetes, rules match the authenticated user, not the one that it impersonates."""
        request = _as_in_kubernetes(req.context.attributes)
        decision = self._policy.decide(request._replace(user=req.context.impersonator or request.user))
        if decision.level > Level.METADATA and is_sensitive(request):
            decision = decision._replace(level=Level.METADATA)
        return request, decision

    def _event(self, req: Any, request: Attributes, decision: Decision, status: Obj) -> Obj:
        context = req.context
        authorized = req.context.get("audit_authorized", False)
        received = self._clock.now() - timedelta(seconds=time.perf_counter() - context.started)
        event: Obj = {
            "kind": "Event",
            "apiVersion": "audit.k8s.io/v1",
            "level": LEVEL_NAMES[decision.level],
            "auditID": context.audit_id,
            "requestURI": _uri(req.scope),
            "verb": request.verb,
            "user": _user(context.impersonator or request.user),
            # Falcon's `remote_addr` parses the client's Forwarded header, and raises if it is malformed.
            "sourceIPs": [(req.scope.get("client") or ("127.0.0.1",))[0]],
            "userAgent": (req.user_agent or "")[:MAX_USER_AGENT_LENGTH],
            "responseStatus": {"metadata": {}, **status},
            "requestReceivedTimestamp": rfc3339_micro(received),
        }
        if context.impersonator is not None:
            event["impersonatedUser"] = _user(request.user)
        if context.impersonation_mode:
            event["authenticationMetadata"] = {"impersonationConstraint": f"impersonate:{context.impersonation_mode}"}
        if authorized or status["code"] == 403:
            event["annotations"] = {"authorization.k8s.io/decision": "allow" if authorized else "forbid"}
        if request.resource:
            event["objectRef"] = _reference(request)
        return event

    def _write(self, event: Obj, stage: str, decision: Decision) -> None:
        if stage in decision.omit_stages:
            return
        staged = {**event, "stage": stage, "stageTimestamp": rfc3339_micro(self._clock.now())}
        try:
            self._file.append(_line(staged))
        except OSError as error:
            ERRORS.inc()
            if not self._failing:
                log.error("audit_event_not_written", error=str(error))  # noqa: TRY400 - a traceback adds nothing
            self._failing = True
        else:
            EVENTS.inc()
            self._failing = False

    async def process_shutdown(self, _scope: object, _event: object) -> None:
        """Close the log."""
        self._file.close()


def _as_in_kubernetes(request: Attributes) -> Attributes:
    """Set a Namespace's namespace to its own name, and the name of a list or watch that selects one object."""
    if not request.name and request.verb in ("list", "watch"):
        selected = SELECTED_NAME.search(request.field_selector)
        if selected:
            return request._replace(name=selected[1])
    return (
        request._replace(namespace=request.name) if (request.group, request.resource) == ("", "namespaces") else request
    )


async def _add_bodies(event: Obj, req: Any, resp: Any, decision: Decision) -> None:
    """Add the bodies that the level requires, the name of a created object, and the reason of an error."""
    code = resp.status_code
    request = req.context.attributes
    is_error = code >= 400
    needs_response = is_error or code == 201 or decision.level is Level.REQUEST_RESPONSE
    response = await parsed_response(resp) if needs_response else {}
    # An error can quote the request's body, so its message is logged only if that body may be.
    # The body of a request that was not authorized has not been read.
    may_quote = not (req.context.get("audit_authorized") and is_sensitive(request))
    has_body = request.verb in WRITES and req.connection.has_body and not is_sensitive(request)
    if has_body and (is_error or decision.level >= Level.REQUEST):
        sent = await _sent_body(req, code, response, decision)
        may_quote = sent.is_complete
        if decision.level >= Level.REQUEST and sent.encoded is not None:
            event["requestObject"] = sent.encoded
    if is_error:
        wanted = ("status", "reason", *(("message",) if may_quote else ()))
        event["responseStatus"] |= {key: response[key] for key in wanted if key in response}
    elif code == 201 and request.resource and not request.name:
        with suppress(KeyError, TypeError):
            event["objectRef"]["name"] = response["metadata"]["name"]
    if decision.level is Level.REQUEST_RESPONSE and response and (may_quote or not is_error):
        returned = await logged_body(response, omit_managed_fields=decision.omit_managed_fields)
        if returned.encoded is not None:
            event["responseObject"] = returned.encoded


async def _sent_body(req: Any, code: int, response: Obj, decision: Decision) -> LoggedBody:
    """Return the body that the responder has read. As in Kubernetes, one that it has not decoded is left out."""
    if code in UNDECODED and not str(response.get("message")).startswith("admission webhook"):
        return LEFT_OUT
    try:
        value = await req.get_media(default_when_empty=None)
    except Exception:  # noqa: BLE001 - a malformed body of a request that failed for another reason first
        return LEFT_OUT
    return await logged_body(value, omit_managed_fields=decision.omit_managed_fields)


def _line(event: Obj) -> bytes:
    try:
        return orjson.dumps(event, option=orjson.OPT_APPEND_NEWLINE)
    except orjson.JSONEncodeError:  # a lone surrogate, which an identity provider can put in a name
        return json.dumps(event, default=lambda body: orjson.loads(orjson.dumps(body))).encode() + b"\n"


def _uri(scope: Obj) -> str:
    path = (scope.get("raw_path") or scope["path"].encode()).partition(b"?")[0]
    query = scope["query_string"]
    return str((path + b"?" + query if query else path).decode("latin-1"))


def _user(user: UserInfo) -> Obj:
    extra = {key: list(values) for key, values in user.extra.items()}
    described = {"username": user.name, "uid": user.uid, "groups": list(user.groups), "extra": extra}
    return {key: value for key, value in described.items() if value}


def _reference(request: Attributes) -> Obj:
    reference = {
        "resource": request.resource,
        "subresource": request.subresource,
        "namespace": request.namespace,
        "name": request.name,
        "apiGroup": request.group,
        "apiVersion": request.version,
    }
    return {key: value for key, value in reference.items() if value}
