"""The functions and operators of CEL and of the libraries that Kubernetes enables. Importing a module declares them."""

from windlass_kinds.cel.library import (  # noqa: F401
    addresses,
    authorizer,
    conversions,
    formats,
    formatting,
    lists,
    operators,
    optionals,
    patches,
    quantities,
    regex,
    strings,
    times,
    urls,
    versions,
)
from windlass_kinds.cel.library.conversions import MESSAGES
from windlass_kinds.cel.library.overloads import FUNCTIONS, Dispatch, Overload, Use, overloads_of

__all__ = ["FUNCTIONS", "MESSAGES", "Dispatch", "Overload", "Use", "overloads_of"]
