"""ServiceAccounts."""

from windlass.apimachinery.schema import Bool, ListOf, MergedList
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.core.v1.references import LocalObjectReference, ObjectReference
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import SERVICEACCOUNTS


class ServiceAccount(ApiObject):
    """An identity that pods use to authenticate to the API server."""

    automount_service_account_token = Bool(
        "Whether pods get a token for this account by default. A pod can override it."
    )
    image_pull_secrets = ListOf(
        "Registry credentials that are added to pods without their own `imagePullSecrets`.", LocalObjectReference
    )
    secrets = MergedList("Secrets that pods with this account can use.", ObjectReference, "name")


class ServiceAccountStrategy(Strategy):
    """Behaviour of service accounts."""

    admission_gets_often = True
    delete_returns_object = True
    columns = (
        Column("Secrets", lambda obj, _now: len(obj.get("secrets") or ()), description="Number of secrets."),
        AGE,
    )

    def default(self, obj: Obj) -> None:
        """Keep only the name of each reference to a Secret."""
        if obj.get("secrets"):
            obj["secrets"] = [{"name": secret["name"]} if secret.get("name") else {} for secret in obj["secrets"]]


KINDS = (
    builtin_kind(
        SERVICEACCOUNTS, ServiceAccount, ServiceAccountStrategy(), short_names=("sa",), subresources=("token",)
    ),
)
