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
    if name not in COMMANDS:
        return ""
    paths = ["../" * level + file for level in range(SEARCHED_LEVELS) for file in FILES]
    if not any(map(os.path.isfile, paths)):
        return ""
    return f"for the Compose project in this directory, run `windlass compose {name}`"
