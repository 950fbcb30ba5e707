# For type checkers. At run time, `windlass.moved` provides this name.
from windlass_kinds.objects.devices import *  # noqa: F403
