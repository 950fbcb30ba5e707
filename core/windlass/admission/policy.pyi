# For type checkers. At run time, `windlass.moved` provides this name.
from windlass_api.policies.enforcement import *  # noqa: F403
