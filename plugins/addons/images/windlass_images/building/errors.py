"""The failure of a build."""

from collections.abc import Callable

from windlass.errors import WindlassError

Report = Callable[[str], None]
"""Receives a line of progress, or a warning, for the user."""


class BuildError(WindlassError):
    """An image cannot be built. The message names the file or image, and what to do."""


class NoContainerError(BuildError):
    """A step could not run in any container. That is not the fault of its commands."""


class OtherPythonError(BuildError):
    """A dependency has a wheel only for another `version` of Python that the project accepts."""

    def __init__(self, requirement: str, version: str) -> None:
        super().__init__(f"{requirement} has a wheel for Python {version}, so the image gets that version")
        self.version = version
