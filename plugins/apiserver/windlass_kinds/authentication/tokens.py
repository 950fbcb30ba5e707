"""authentication.k8s.io/v1: TokenRequest and TokenReview. They are never stored."""

from windlass.apimachinery.schema import Bool, Int, ListOf, Nested, ObjectSchema, Str, Time
from windlass.apimachinery.scheme import KindDefinition
from windlass.apis.meta.v1 import ApiObject
from windlass_kinds.authentication.v1 import UserInfo


class BoundObjectReference(ObjectSchema):
    """The object that a token is bound to. Deleting the object invalidates the token."""

    api_version = Str("API version of the object.")
    kind = Str("Kind of the object: Pod, Secret or Node.")
    name = Str("Name of the object.")
    uid = Str("UID of the object.")


class TokenRequestSpec(ObjectSchema):
    """The parameters of a requested token."""

    audiences = ListOf("Intended audiences of the token. Defaults to the API server.", Str("An audience."))
    bound_object_ref = Nested(
        "Object to bind the token to. Deleting the object invalidates the token.", BoundObjectReference
    )
    expiration_seconds = Int("Requested lifetime of the token, in seconds.", bits=64, default=3600)


class TokenRequestStatus(ObjectSchema):
    """The issued token."""

    expiration_timestamp = Time("When the token expires.")
    token = Str("The bearer token.")


class TokenRequest(ApiObject):
    """Requests a token for a service account."""

    spec = Nested("Parameters of the requested token.", TokenRequestSpec, required=True)
    status = Nested("The issued token, set by the server.", TokenRequestStatus)


class TokenReviewSpec(ObjectSchema):
    """The token to authenticate."""

    audiences = ListOf(
        "Accepted audiences. The token must be valid for at least one. Defaults to the API server.", Str("An audience.")
    )
    token = Str("Bearer token to authenticate.")


class TokenReviewStatus(ObjectSchema):
    """Result of the review, set by the server."""

    audiences = ListOf("The requested audiences for which the token is valid.", Str("An audience."))
    authenticated = Bool("Whether the token is valid.")
    error = Str("Error that prevented authentication.")
    user = Nested("User that the token identifies.", UserInfo)


class TokenReview(ApiObject):
    """Authenticates a token and returns its user."""

    spec = Nested("Token to authenticate.", TokenReviewSpec, required=True)
    status = Nested("Result of the review, set by the server.", TokenReviewStatus)


TOKEN_REQUESTS = KindDefinition(
    "authentication.k8s.io",
    "v1",
    "TokenRequest",
    "tokenrequests",
    "tokenrequest",
    namespaced=True,
    schema=TokenRequest,
    verbs=("create",),
)
"""Posted to `serviceaccounts/NAME/token`. It is not a resource of its own."""
TOKEN_REVIEWS = KindDefinition(
    "authentication.k8s.io",
    "v1",
    "TokenReview",
    "tokenreviews",
    "tokenreview",
    namespaced=False,
    schema=TokenReview,
    verbs=("create",),
)
