"""Only the released import path `windlass_apps.diagnosis`."""
