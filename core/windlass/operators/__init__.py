"""Controllers written as decorated handlers, with finalizers, status updates, owned objects and retries."""

from windlass.operators.handling import Handling, PermanentError, TemporaryError
from windlass.operators.operator import Operator, lazy_operator

__all__ = ["Handling", "Operator", "PermanentError", "TemporaryError", "lazy_operator"]
