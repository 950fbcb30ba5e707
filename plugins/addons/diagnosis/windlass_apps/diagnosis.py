"""The former name of `windlass_diagnosis`."""

from windlass_diagnosis import Check, Problem

__all__ = ["Check", "Problem"]
