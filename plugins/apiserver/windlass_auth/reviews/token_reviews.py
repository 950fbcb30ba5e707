"""TokenReview: authenticates a token on behalf of another service."""

from collections.abc import Sequence
from functools import partial

from windlass.aio.fairness import offload
from windlass.api.filters.auth import Authentication
from windlass.api.http.body import read_body
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, json_response
from windlass.api.resources.endpoints import RawResource
from windlass.api.resources.handler import creation_context
from windlass.apimachinery.decoding.nulls import with_nulls
from windlass.apimachinery.types import Obj
from windlass.apiserver.context import Server
from windlass.errors import BadRequestError, UnauthorizedError
from windlass.plugin.interfaces.authn import Credentials
from windlass.registry.errors import invalid
from windlass.registry.generic.decoding import decode_body
from windlass_auth.reviews.reviews import user_info
from windlass_auth.service_accounts.tokens import DEFAULT_ISSUER
from windlass_kinds.authentication.tokens import TOKEN_REVIEWS


def endpoints(server: Server) -> list[RawResource]:
    """Return the resource. It bypasses admission, so that no webhook sees the token."""
    return [RawResource(TOKEN_REVIEWS, {"create": partial(_create, server.authentication)})]


async def _create(authentication: Authentication, request: ApiRequest) -> ApiResponse:
    """Evaluate a TokenReview. Raises 400, 422."""
    context = creation_context(request)
    body = await read_body(request)
    review, errors = await offload(decode_body, TOKEN_REVIEWS, body, context, when=body.large)
    if errors:
        raise invalid(TOKEN_REVIEWS, "", errors)
    if not review["spec"].get("token"):
        raise BadRequestError("token is required for TokenReview in authentication")
    review["status"] = _status(authentication, review["spec"]["token"], review["spec"].get("audiences") or [])
    return json_response(with_nulls(review), 201, context.warnings)


def _status(authentication: Authentication, token: str, audiences: Sequence[str]) -> Obj:
    try:
        user = authentication.identify(Credentials(None, token, tuple(audiences)))
    except UnauthorizedError as error:
        return {"authenticated": False, "error": str(error)}
    valid_for = list(user.audiences) or [audience for audience in audiences if audience == DEFAULT_ISSUER]
    if audiences and not valid_for:
        return {"authenticated": False, "error": "the token is not valid for any of the audiences"}
    return {"authenticated": True, "user": user_info(user)} | ({"audiences": valid_for} if audiences else {})
