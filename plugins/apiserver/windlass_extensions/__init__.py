"""Only the released import path `windlass_extensions.cel.devices`."""
