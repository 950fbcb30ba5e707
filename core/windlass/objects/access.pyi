# For type checkers. At run time, `windlass.moved` provides this name.
from windlass_kinds.objects.access import *  # noqa: F403
