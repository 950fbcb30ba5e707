# For type checkers. At run time, `windlass.moved` provides this name.
from windlass_hostlib.hostnet.traffic import *  # noqa: F403
