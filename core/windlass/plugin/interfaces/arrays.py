"""The array types of scheduler plugins. Imports NumPy, so only code that schedules may import it at run time."""

from collections.abc import Sequence
from importlib.util import find_spec
from typing import TYPE_CHECKING, TypeAlias

if TYPE_CHECKING or find_spec("numpy"):
    from numpy import bool_, float64, int64
    from numpy.typing import NDArray
else:  # a core that is installed alone has neither NumPy nor a scheduler that uses it
    NDArray = Sequence
    bool_ = bool
    float64 = float
    int64 = int

Mask: TypeAlias = NDArray[bool_]
Counts: TypeAlias = NDArray[int64]
Scores: TypeAlias = NDArray[float64]
