"""`serviceaccounts/NAME/token`, and the documents for verifying service account tokens."""

from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple

import falcon.asgi
import orjson

from windlass.aio.fairness import offload
from windlass.api.http.body import read_body
from windlass.api.http.negotiation import negotiate
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, json_response
from windlass.api.resources.endpoints import RawSubresource, kinds_with
from windlass.api.resources.handler import context_of
from windlass.apimachinery.decoding.nulls import with_nulls
from windlass.apimachinery.names import LEGACY_ISSUER
from windlass.apimachinery.types import Obj, ObjView
from windlass.apiserver.context import Server
from windlass.auth.service_accounts.algorithm import ALGORITHM
from windlass.clock import rfc3339
from windlass.errors import BadRequestError, ConflictError, FieldError, ForbiddenError, NotFoundError
from windlass.plugin.interfaces.authn import NODE_PREFIX, ObjectReader, UserInfo
from windlass.registry.backend import Backend
from windlass.registry.errors import conflict, invalid
from windlass.registry.generic.admit import admission_request, admitted, validate
from windlass.registry.generic.decoding import decode_body
from windlass.registry.options import RequestContext, Target
from windlass.registry.registry import Registry
from windlass_auth.authorizers.node_authorizer import is_node
from windlass_auth.service_accounts.tokens import ServiceAccountTokens
from windlass_kinds.authentication.tokens import TOKEN_REQUESTS

MIN_SECONDS = 600
MAX_SECONDS = 1 << 32
POD_SECONDS = 3607
"""The lifetime that marks the token which admission adds to every pod, as opposed to one that its author chose."""
BOUND_KINDS = {("v1", "Pod"): "pods", ("v1", "Secret"): "secrets", ("v1", "Node"): "nodes"}
CONFIGURATION = "/.well-known/openid-configuration"
KEYS = "/openid/v1/jwks"
JWKS_TYPE = "application/jwk-set+json"


def endpoints(server: Server) -> list[RawSubresource] | None:
    """Return the subresource for each kind that lists it, or None if the server has no keys."""
    tokens = server.shared(_tokens_of)
    if tokens is None:
        return None
    handlers = {"create": TokenRequestHandler(tokens, server.reader).handle}
    parents = kinds_with(server.backend.scheme, "token")
    return [RawSubresource(kind.resource, "token", handlers, TOKEN_REQUESTS) for kind in parents]


def routes(server: Server) -> dict[str, object] | None:
    """Return the routes of the issuer's documents, or None if the server has no keys."""
    tokens = server.shared(_tokens_of)
    if tokens is None:
        return None
    documents = IssuerDocuments(tokens, f"{server.settings.host}:{server.settings.port}")
    return {CONFIGURATION: documents, KEYS: (documents, "keys")}


def _tokens_of(server: Server) -> ServiceAccountTokens | None:
    pki = server.settings.pki_dir
    return ServiceAccountTokens(Path(pki), server.clock) if pki else None


class Bound(NamedTuple):
    """An object that a token is bound to; `key` is its claim."""

    key: str
    obj: ObjView


class TokenRequestHandler:
    """Issues service account tokens."""

    def __init__(self, tokens: ServiceAccountTokens, reader: ObjectReader) -> None:
        self._tokens = tokens
        self._reader = reader

    async def handle(self, request: ApiRequest, registry: Registry) -> ApiResponse:
        """Issue a token. Raises 400, 403 (admission, or a node that requests another node's pod), 404, 409, 422."""
        negotiate(request.header(b"accept"), forms=False)
        context = context_of(request)
        path = request.parsed_path
        body = await read_body(request)
        token_request, errors = await offload(decode_body, TOKEN_REQUESTS, body, context, when=body.large)
        sent = token_request.get("metadata") or {}
        if (sent.get("namespace") or path.namespace) != path.namespace:
            raise BadRequestError("the namespace of the TokenRequest does not match the namespace in the URL")
        if (sent.get("name") or path.name) != path.name:
            errors.append(_invalid("metadata.name", sent["name"], "must match the service account name if specified"))
        if errors:
            raise invalid(TOKEN_REQUESTS, path.name, errors)
        account = (await registry.get(path.namespace, path.name)).obj
        uid = sent.get("uid")
        if uid and uid != account["metadata"]["uid"]:
            raise conflict(
                TOKEN_REQUESTS,
                path.name,
                f"the UID {uid} is not that of the service account, which may have been recreated",
            )
        token_request = await self._admitted(
            registry.backend, context, Target(registry.kind, path.namespace, path.name, "token"), token_request
        )
        spec = token_request["spec"]
        _check_node(request.context.user, spec.get("boundObjectRef") or {}, path.namespace, self._reader)
        bound = self._bound(spec, account)
        metadata = {key: account["metadata"][key] for key in ("name", "namespace", "uid", "creationTimestamp")}
        status = self._issue(account, spec, bound)
        issued = {**token_request, "metadata": metadata, "status": status}
        return json_response(with_nulls(issued), 201, context.warnings)

    def _issue(self, account: ObjView, spec: Obj, bound: Bound | None) -> Obj:
        """Return the status. The audience LEGACY_ISSUER selects a token for storing in the bound Secret."""
        namespace, name, uid = (account["metadata"][key] for key in ("namespace", "name", "uid"))
        if bound is not None and bound.key == "secret" and spec["audiences"] == [LEGACY_ISSUER]:
            return {"token": self._tokens.issue_for_secret(namespace, name, uid, bound.obj["metadata"]["name"])}
        claims = self._private_claims(account, bound)
        seconds = spec["expirationSeconds"]
        is_pod_default = "pod" in claims and seconds == POD_SECONDS and spec["audiences"] == [self._tokens.issuer]
        token, expiry = self._tokens.issue(
            namespace, name, claims, audiences=spec["audiences"], seconds=seconds, extended=is_pod_default
        )
        return {"token": token, "expirationTimestamp": rfc3339(datetime.fromtimestamp(expiry, UTC))}

    async def _admitted(self, backend: Backend, context: RequestContext, target: Target, token_request: Obj) -> Obj:
        """Return the admitted TokenRequest, with default audiences. Raises 422, or admission's error."""
        token_request["metadata"] = {
            **(token_request.get("metadata") or {}),
            "name": target.name,
            "namespace": target.namespace,
        }
        request = admission_request(backend, context, target, obj=token_request, old=None)
        request.kind = TOKEN_REQUESTS.kind
        request.kind_api_version = TOKEN_REQUESTS.api_version
        token_request, errors = await admitted(backend, request, TOKEN_REQUESTS, TOKEN_REQUESTS.strategy)
        errors = errors or _validate(token_request["spec"])
        if errors:
            raise invalid(TOKEN_REQUESTS, target.name, errors)
        token_request["spec"] = {
            **token_request["spec"],
            "audiences": token_request["spec"].get("audiences") or [self._tokens.issuer],
        }
        await validate(backend, request)
        return token_request

    def _bound(self, spec: Obj, account: ObjView) -> Bound | None:
        ref = spec.get("boundObjectRef")
        if ref is None:
            return None
        resource = BOUND_KINDS.get((ref.get("apiVersion") or "v1", ref.get("kind") or ""))
        if resource is None:
            raise BadRequestError("spec.boundObjectRef: a token can be bound only to a Pod, Secret or Node")
        namespace = account["metadata"]["namespace"]
        name = ref.get("name") or ""
        obj = self._reader.get(resource, "" if resource == "nodes" else namespace, name)
        if obj is None:
            raise NotFoundError(f'{resource} "{name}" not found')
        uid = obj["metadata"]["uid"]
        if ref.get("uid") and ref["uid"] != uid:
            raise ConflictError(
                f'Operation cannot be fulfilled on {ref["kind"]} "{name}": '
                f"the UID in the bound object reference ({ref['uid']}) "
                "does not match the UID in record. The object might have been deleted and then recreated"
            )
        if resource == "pods" and obj["spec"].get("serviceAccountName") != account["metadata"]["name"]:
            raise BadRequestError(
                f'cannot bind token for serviceaccount "{account["metadata"]["name"]}" to pod running with different '
                f"serviceaccount name."
            )
        return Bound(ref["kind"].lower(), obj)

    def _private_claims(self, account: ObjView, bound: Bound | None) -> dict[str, Any]:
        claims = {"serviceaccount": _reference(account)}
        if bound is None:
            return claims
        claims[bound.key] = _reference(bound.obj)
        if bound.key == "pod":
            node = self._reader.get("nodes", "", bound.obj["spec"].get("nodeName") or "")
            if node is not None:
                claims["node"] = _reference(node)
        return claims


class IssuerDocuments:
    """The OpenID Connect discovery documents, which third parties need to verify service account tokens."""

    def __init__(self, tokens: ServiceAccountTokens, address: str) -> None:
        self._tokens = tokens
        self._address = address

    async def on_get(self, _req: ApiRequest, resp: falcon.asgi.Response) -> None:
        """Return the provider configuration."""
        resp.media = {
            "issuer": self._tokens.issuer,
            "jwks_uri": f"https://{self._address}{KEYS}",
            "response_types_supported": ["id_token"],
            "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": [ALGORITHM],
        }

    async def on_get_keys(self, _req: ApiRequest, resp: falcon.asgi.Response) -> None:
        """Return the public keys."""
        resp.data = orjson.dumps(self._tokens.keys.jwks())
        resp.content_type = JWKS_TYPE


def _validate(spec: Obj) -> list[FieldError]:
    seconds = spec["expirationSeconds"]
    found = []
    if seconds < MIN_SECONDS:
        found.append(_invalid("spec.expirationSeconds", seconds, "may not specify a duration less than 10 minutes"))
    elif seconds > MAX_SECONDS:
        found.append(_invalid("spec.expirationSeconds", seconds, "may not specify a duration larger than 2^32 seconds"))
    return found


def _invalid(field: str, value: Any, detail: str) -> FieldError:
    return FieldError(field, f"Invalid value: {orjson.dumps(value).decode()}: {detail}")


def _check_node(user: UserInfo, ref: Obj, namespace: str, reader: ObjectReader) -> None:
    """Allow a node to request tokens only for the pods that are bound to it."""
    if not is_node(user):
        return
    node = user.name.removeprefix(NODE_PREFIX)
    if ref.get("kind") != "Pod" or not ref.get("name") or not ref.get("uid"):
        raise ForbiddenError(f"node {node} requested a token that is not bound to a pod by its name and UID")
    pod = reader.get("pods", namespace, ref["name"])
    if pod is None:
        raise NotFoundError(f'pods "{ref["name"]}" not found')
    if pod["spec"].get("nodeName") != node:
        raise ForbiddenError(f"node {node} requested a token bound to a pod scheduled on a different node")
    if pod["metadata"]["uid"] != ref["uid"]:
        raise ForbiddenError(f"node {node} requested a token for a pod that has been replaced")


def _reference(obj: ObjView) -> dict[str, str]:
    return {"name": obj["metadata"]["name"], "uid": obj["metadata"]["uid"]}
