# For type checkers. At run time, `windlass.moved` provides this name.
from windlass_hostlib.hostnet.br_netfilter import *  # noqa: F403
