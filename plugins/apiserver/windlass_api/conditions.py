"""Write the status conditions of CRDs and APIServices."""

from collections.abc import Mapping

from windlass.apimachinery.meta import set_condition
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError


def with_condition(condition: Mapping[str, str], now: str, old: Obj) -> tuple[Obj, list[FieldError]]:
    """Return the object with a status condition set, as a transform for `modify`."""
    status = old.get("status") or {}
    return {**old, "status": {**status, "conditions": set_condition(status.get("conditions"), condition, now)}}, []
