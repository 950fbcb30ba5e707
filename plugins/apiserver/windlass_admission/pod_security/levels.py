"""The values of a policy. Every process imports this module for the configuration's schema."""

import re

LEVELS = ("privileged", "baseline", "restricted")
MODES = ("enforce", "audit", "warn")
VERSION = re.compile(r"latest|v1\.\d{1,4}")
