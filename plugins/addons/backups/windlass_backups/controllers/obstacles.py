"""Why a task cannot take its next step. The loop writes either into the task's status."""

from windlass import WindlassError


class ObstacleError(WindlassError):
    """`reason` is a CamelCase word."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


class NotYetError(ObstacleError):
    """The task stays Pending."""


class FailedError(ObstacleError):
    """The task fails."""
