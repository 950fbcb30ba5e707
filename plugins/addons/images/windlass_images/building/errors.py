"""The failure of a build."""

from collections.abc import Callable

from windlass.errors import WindlassError

Report = Callable[[str], None]
"""Receives a line of progress, or a warning, for the user."""


class BuildError(WindlassError):
    """An image cannot be built. The message names the file or image, and what to do."""
