"""authentication.k8s.io/v1: SelfSubjectReview. It is never stored."""

from windlass.apimachinery.schema import ListOf, MapOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import KindDefinition
from windlass.apis.meta.v1 import ApiObject


class UserInfo(ObjectSchema):
    """An authenticated user."""

    extra = MapOf("Additional attributes from the authenticator.", ListOf("Values of the key.", Str("A value.")))
    groups = ListOf("Groups that the user belongs to.", Str("A group."))
    uid = Str("Unique ID of the user. It differs between users who have had the same name.")
    username = Str("The user's name.")


class SelfSubjectReviewStatus(ObjectSchema):
    """Result of the review, set by the server."""

    user_info = Nested("The authenticated caller.", UserInfo)


class SelfSubjectReview(ApiObject):
    """Returns the identity of the caller, as in `kubectl auth whoami`."""

    status = Nested("Result of the review, set by the server.", SelfSubjectReviewStatus)


SELF_SUBJECT_REVIEWS = KindDefinition(
    "authentication.k8s.io",
    "v1",
    "SelfSubjectReview",
    "selfsubjectreviews",
    "selfsubjectreview",
    namespaced=False,
    schema=SelfSubjectReview,
    verbs=("create",),
)
