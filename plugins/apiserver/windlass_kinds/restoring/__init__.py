"""The restore rules of the built-in kinds; see `windlass.plugin.interfaces.restore`. Pure."""
