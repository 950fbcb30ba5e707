"""The interpreter of the environment in which Windlass is installed."""

import sys

ATTRIBUTE = "windlass_python"
"""The attribute of `sys` that has this path in a process that a plugin has started."""
OWN_PYTHON: str = getattr(sys, ATTRIBUTE, sys.executable)
"""For commands that are recorded, shown or install something. `helper_environment` replaces `sys.executable`."""
