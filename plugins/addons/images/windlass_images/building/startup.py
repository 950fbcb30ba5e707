"""Chooses the command that an image runs by default."""

import re

from windlass_images.building.errors import Report
from windlass_images.building.packages import MAIN_MODULES, Package, normalized
from windlass_images.building.sources import read_text

PROCESS = re.compile(r"^[ \t]*([\w-]+)[ \t]*:[ \t]*(\S.*?)\s*$", re.MULTILINE)
COMPOUND = re.compile(r"[;&|(]|^(\w+=|exec\s)")
RUNNER = re.compile(r"\b(uv|poetry|pdm|pipenv) run( --(frozen|locked|no-sync|no-dev))* (?!-)")
"""The image lacks these tools, and its environment is always active."""
DEFAULT_PORT = 8000
WITHOUT_PROCFILE = "use --no-procfile, or `procfile = false` in [tool.windlass.build]"


def default_command(
    project: Package, built: Package, shell: str, report: Report, *, procfile: bool | None
) -> list[str]:
    """Return the chosen script, the Procfile's process, the project's console script, its main module, or nothing.

    A console script that only the `built` project has comes last, so that building it does not change the command.
    """
    if project.script:
        return ["python", project.script]
    modules = (["python", name] for name in MAIN_MODULES if (project.directory / name).is_file())
    own = _console_script(project) or next(modules, [])
    line = "" if procfile is False else _procfile_line(project, report)
    if line:
        line = RUNNER.sub("", line)
        if own and procfile is None and line.split() != own:
            report(f"the command comes from the Procfile; to run `{' '.join(own)}` instead, {WITHOUT_PROCFILE}")
        # Only a shell that is replaced passes SIGTERM on. bash does that by itself for the last of several commands.
        line = line if COMPOUND.search(line) else f"exec {line}"
        # An image's own PORT would also reach commands that replace this one.
        return [shell, "-c", f'export PORT="${{PORT:-{DEFAULT_PORT}}}"; {line}']
    return own or _console_script(built)


def _console_script(project: Package) -> list[str]:
    for name in project.scripts:
        if len(project.scripts) == 1 or normalized(name) == normalized(project.name):
            return [name]
    return []


def _procfile_line(project: Package, report: Report) -> str:
    """Return the command of the process `web`, or of the only process."""
    path = project.directory / "Procfile"
    processes: dict[str, str] = dict(PROCESS.findall(read_text(path)))
    if processes.pop("release", None):
        report(f"warning: {path}: the image does not run `release`; run that command as a Job or a service of its own")
    if len(processes) == 1 or "web" in processes:
        return processes.get("web") or processes.popitem()[1]
    if path.is_file():
        report(f"warning: {path} has no line `web: COMMAND`, so it does not give the image's command")
    return ""
