"""Points a user who typed `windlass ps` or `windlass down` to `windlass compose`.

See the entry point `windlass.hints`.
"""

import os

COMMANDS = (
    "build",
    "cp",
    "down",
    "exec",
    "kill",
    "logs",
    "ls",
    "ps",
    "pull",
    "restart",
    "rm",
    "run",
    "start",
    "stop",
    "up",
)
FILES = ("compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml")
SEARCHED_LEVELS = 8


def for_unknown_command(name: str) -> str:
    """Return a pointer to Compose's command of this name, or ''."""
    return f"For a Compose project, run `windlass compose {name}`." if name in COMMANDS else ""


def for_directory(name: str) -> str:
    """Return a pointer to that command if there is a Compose file in or above the working directory, or ''."""
    if name not in COMMANDS or not _has_file():
        return ""
    return f"for the Compose project in this directory, run `windlass compose {name}`"


def application_in_directory(namespace: str) -> tuple[str, str] | None:
    """Return where the releases of the working directory's project are. Raises ComposeError for an invalid file."""
    if not _has_file():
        return None
    import click  # noqa: PLC0415 - a hint needs none of these

    from windlass_compose.commands.target import Target  # noqa: PLC0415
    from windlass_compose.names import apply_set_of  # noqa: PLC0415

    target = Target(click.get_current_context(), (), namespace)
    return target.scope.namespace, apply_set_of(target.project.model)


def _has_file() -> bool:
    return any(map(os.path.isfile, ("../" * level + file for level in range(SEARCHED_LEVELS) for file in FILES)))
