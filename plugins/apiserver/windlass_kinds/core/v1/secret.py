"""Secrets."""

import base64
import binascii
import json
from collections.abc import Callable

from windlass.apimachinery.field_errors import immutable, invalid, required, too_long
from windlass.apimachinery.meta import annotations_of, keep_annotations
from windlass.apimachinery.names import ACCOUNT_NAME_ANNOTATION, ACCOUNT_TOKEN_TYPE, ACCOUNT_UID_ANNOTATION
from windlass.apimachinery.schema import Bool, Bytes, MapOf, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import SECRETS
from windlass.errors import FieldError
from windlass_kinds.core.v1.configmap import MAX_BYTES, decoded_bytes, validate_frozen, validate_keys

OPAQUE = "Opaque"
TOKEN_KEYS = ("token", "ca.crt", "namespace")
REQUIRED_KEYS = {
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
    "kubernetes.io/ssh-auth": ("ssh-privatekey",),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
    "kubernetes.io/dockercfg": (".dockercfg",),
}
JSON_KEYS = {"kubernetes.io/dockerconfigjson": ".dockerconfigjson", "kubernetes.io/dockercfg": ".dockercfg"}
BASIC_AUTH = "kubernetes.io/basic-auth"


class Secret(ApiObject):
    """Confidential data, such as passwords or keys, that pods can read as environment variables or files."""

    data = MapOf("Values by key, encoded in base64.", Bytes("One value."))
    immutable = Bool("If true, the data cannot be updated. To change it, delete and recreate the object.")
    string_data = MapOf(
        "Plain-text values by key. Write-only: the server encodes them and merges them into `data`.", Str("One value.")
    )
    type = Str(
        "Type of the Secret, such as `Opaque` or `kubernetes.io/tls`. It determines the required keys.", default=OPAQUE
    )


class SecretStrategy(Strategy):
    """Behaviour of Secrets."""

    columns = (
        Column("Type", lambda obj, _now: obj.get("type", OPAQUE), description="Type of the Secret."),
        Column("Data", lambda obj, _now: len(obj.get("data") or {}), type="string", description="Number of keys."),
        AGE,
    )

    def default(self, obj: Obj) -> None:
        """Merge `stringData` into `data`."""
        text = obj.pop("stringData", None)
        if text:
            data = obj.setdefault("data", {})
            data.update({key: base64.b64encode(value.encode()).decode() for key, value in text.items()})

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the keys that the type requires, and the size limit of 1 MiB."""
        data = obj.get("data") or {}
        sort = obj.get("type", OPAQUE)
        found = validate_keys(data, "data")
        found += [required(f"data[{key}]") for key in REQUIRED_KEYS.get(sort, ()) if key not in data]
        if sort == BASIC_AUTH and not {"username", "password"} & data.keys():
            found += [required("data[username]"), required("data[password]")]
        if data.get("ssh-privatekey") == "" and sort == "kubernetes.io/ssh-auth":
            found.append(required("data[ssh-privatekey]"))
        annotations = annotations_of(obj)
        if sort == ACCOUNT_TOKEN_TYPE and not annotations.get(ACCOUNT_NAME_ANNOTATION):
            found.append(required(f"metadata.annotations[{ACCOUNT_NAME_ANNOTATION}]"))
        json_key = JSON_KEYS.get(sort)
        if json_key in data and not _is_json(data[json_key]):
            found.append(invalid(f"data[{json_key}]", "<secret contents redacted>", "not valid JSON"))
        return found + ([too_long("data", MAX_BYTES)] if decoded_bytes(data) > MAX_BYTES else [])

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a change of the type, and any change of the data if `immutable` is set."""
        return [*immutable("type", new.get("type"), old.get("type")), *validate_frozen(new, old, ("data",))]

    def selectable_fields(self, obj: Obj) -> dict[str, str]:
        """Select by type."""
        return {"type": obj.get("type", OPAQUE)}

    def keep_cluster_records(self, new: Obj, old: Obj, may_read: Callable[[], bool]) -> None:
        """Keep a token valid. Kubernetes issues the same one again, but each of Windlass's tokens is unique."""
        if old.get("type") != ACCOUNT_TOKEN_TYPE or not may_read():
            return
        account = annotations_of(new).get(ACCOUNT_NAME_ANNOTATION)
        is_same_account = account == annotations_of(old).get(ACCOUNT_NAME_ANNOTATION)
        kept = {key: value for key, value in (old.get("data") or {}).items() if key in TOKEN_KEYS}
        if kept and is_same_account:
            new["data"] = kept | (new.get("data") or {})
            keep_annotations(new, old, [ACCOUNT_UID_ANNOTATION])


def _is_json(encoded: str) -> bool:
    try:
        return isinstance(json.loads(base64.b64decode(encoded)), dict | None)
    except binascii.Error, ValueError, RecursionError:
        return False


KINDS = (builtin_kind(SECRETS, Secret, SecretStrategy()),)
