"""ConfigMaps."""

from collections.abc import Iterable, Mapping

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import forbidden, invalid, too_long
from windlass.apimachinery.schema import Bool, Bytes, MapOf, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import CONFIGMAPS
from windlass.errors import FieldError

MAX_BYTES = 1024 * 1024


class ConfigMap(ApiObject):
    """Non-confidential configuration that pods can read as environment variables or files."""

    binary_data = MapOf(
        "Binary values by key, encoded in base64. A key cannot also be in `data`.",
        Bytes("One value."),
    )
    data = MapOf("UTF-8 text values by key.", Str("One value."))
    immutable = Bool("If true, the data cannot be updated. To change it, delete and recreate the object.")


def text_bytes(values: Mapping[str, str]) -> int:
    """Return the size of text values, in UTF-8."""
    return sum(len(value.encode("utf-8", "surrogatepass")) for value in values.values())


def decoded_bytes(values: Mapping[str, str]) -> int:
    """Return the size of base64 values once decoded, without decoding them."""
    return sum(len(value) * 3 // 4 - value[-2:].count("=") for value in values.values() if value)


def validate_keys(values: Iterable[str], path: str) -> list[FieldError]:
    """Check the keys, which become file names. An empty key is invalid."""
    return [invalid(f"{path}[{key}]", key, why) for key in values for why in names.validate_config_key(key)]


def validate_frozen(new: ObjView, old: ObjView, fields: tuple[str, ...]) -> list[FieldError]:
    """Reject changes to an immutable ConfigMap or Secret."""
    if not old.get("immutable"):
        return []
    detail = "field is immutable when `immutable` is set"
    found = [forbidden(field, detail) for field in fields if (new.get(field) or {}) != (old.get(field) or {})]
    if not new.get("immutable"):
        found.insert(0, forbidden("immutable", detail))
    return found


class ConfigMapStrategy(Strategy):
    """Behaviour of ConfigMaps."""

    columns = (
        Column(
            "Data",
            lambda obj, _now: len(obj.get("data") or {}) + len(obj.get("binaryData") or {}),
            type="string",
            description="Number of keys.",
        ),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check that the keys are valid and unique across `data` and `binaryData`, and the size limit of 1 MiB."""
        data = obj.get("data") or {}
        binary = obj.get("binaryData") or {}
        found = validate_keys(data, "data")
        size = text_bytes(data)
        if binary:
            both = sorted(data.keys() & binary.keys())
            found += validate_keys(binary, "binaryData")
            found += [invalid(f"data[{key}]", key, "duplicate of key present in binaryData") for key in both]
            found += [invalid(f"binaryData[{key}]", key, "duplicate of key present in data") for key in both]
            size += decoded_bytes(binary)
        return [*found, too_long("", MAX_BYTES)] if size > MAX_BYTES else found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject changes if `immutable` is set."""
        return validate_frozen(new, old, ("data", "binaryData"))


KINDS = (builtin_kind(CONFIGMAPS, ConfigMap, ConfigMapStrategy(), short_names=("cm",)),)
