"""Bases for the admission plugins that have work in only one of the two phases."""

from windlass import AdmissionRequest


class Mutating:
    """A plugin that only has `admit`."""

    validates = ()

    def validate(self, request: AdmissionRequest) -> None:
        """Do nothing."""


class Validating:
    """A plugin that only has `validate`."""

    keeps_schema = True
    admits = ()

    def admit(self, request: AdmissionRequest) -> None:
        """Do nothing."""
