# For type checkers. At run time, `windlass.moved` provides this name.
from windlass_hostlib.hostnet.ipam import *  # noqa: F403
