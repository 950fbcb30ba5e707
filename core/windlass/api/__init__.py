"""The HTTP layer: one generic Falcon handler for every kind. The registry makes all decisions about objects."""
