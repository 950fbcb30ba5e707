"""The former name of `windlass_kinds.cel.devices`."""

from windlass_kinds.cel.devices import DeviceSelector, SelectorError

__all__ = ["DeviceSelector", "SelectorError"]
