"""The virtual environment in which the helper processes of a cluster's plugins run.

Those plugins are unpacked in the data directory, where a child of `sys.executable` would not find them. PYTHONPATH
cannot help: it reaches unrelated programs, hides Windlass's libraries, and is lost under `-I` and in a runtime's
`Launch`. So `sys.executable` becomes the interpreter of a small environment that sees Windlass's packages, and then
the plugins'.

Its path does not depend on the plugins, because commands that name it are recorded and run again later. It reads the
list of plugins at each start, so a rollout still switches with one rename. The processes that load the plugins keep it
up to date, which covers a data directory that was moved or restored, or that lacks it.
"""

import hashlib
import os
import shlex
import site
import sys
import sysconfig
import warnings
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

from windlass.config.interpreter import ATTRIBUTE, OWN_PYTHON
from windlass.distributions import installed_distributions
from windlass.files import write_atomically

WHEEL_SCRIPTS = ".scripts"
"""The folder of an unpacked wheel that has the programs which it ships as files."""
STARTUP_MODULE = "_windlass_cluster_plugins"
STARTUP_SOURCE = """\
import json, os, site, sys
sys.{attribute} = {python!a}
sys.prefix = sys.exec_prefix = {prefix!a}
for directory in {sites!a}:
    site.addsitedir(directory)
if "windlass.cli" in sys.orig_argv[:4]:  # the command finds the plugins itself, and may be for another cluster
    sys.executable = {python!a}
elif os.path.exists({listing!a}):
    with open({listing!a}, "rb") as file:
        paths = [path for entry in json.load(file) for path in entry["paths"]]
    sys.path += [os.path.join({folder!a}, path) for path in dict.fromkeys(paths)]
"""
# A shebang cannot have spaces, and its length is limited. The shell runs the second line, and Python skips it.
ENTRY_POINT_SOURCE = """\
#!/bin/sh
'''exec' {python} "$0" "$@"
' '''
import sys
from {module} import {name}
sys.exit({function}())
"""

Content = str | Path
"""The text of a file, or the target of a symbolic link."""


def use_helper_environment(listing: Path, paths: Sequence[str]) -> None:
    """Let children of `sys.executable` import from `paths`, which `listing` names, and put their programs on PATH."""
    root = _provide(listing.absolute(), tuple(paths))
    if root is None:
        return
    sys.executable = str(root / "bin/python")
    search_path = os.environ.get("PATH", os.defpath).split(os.pathsep)
    scripts = root / "scripts"
    if str(scripts) not in search_path and any(scripts.glob("*")):
        os.environ["PATH"] = os.pathsep.join([*search_path, str(scripts)])


@cache
def _provide(listing: Path, paths: tuple[str, ...]) -> Path | None:
    """Update the environment and return its directory, or None if it does not exist."""
    # Several installations of Windlass may read one data directory.
    installation = hashlib.sha256(os.fsencode(sys.prefix)).hexdigest()[:8]
    root = listing.parent / "environments" / f"{listing.stem}-{installation}"
    try:
        if listing.stat().st_uid == os.geteuid():  # the cluster's user could not replace another user's files
            _write(root, listing, paths)
    except OSError as error:
        warnings.warn(
            f"cannot update {root}, so the helper processes of the cluster's plugins may not find their libraries "
            f"and programs: {error}. Fix that, and run `windlass restart`",
            RuntimeWarning,
            stacklevel=1,
        )
    return root if os.access(root / "bin/python", os.X_OK) else None


def _write(root: Path, listing: Path, paths: Sequence[str]) -> None:
    """Write what differs. The interpreter is linked after the files that it reads."""
    packages = Path(sysconfig.get_path("purelib", "venv", {"base": str(root)}))
    _update(root / "pyvenv.cfg", f"home = {sys.base_prefix}/bin\ninclude-system-site-packages = false\n")
    _update(packages / f"{STARTUP_MODULE}.py", _startup_source(listing))
    _update(packages / f"{STARTUP_MODULE}.pth", f"import {STARTUP_MODULE}\n")
    scripts = _plugin_scripts(root / "bin/python", paths)
    _update_directory(root / "scripts", scripts)
    programs = {name: root / "scripts" / name for name in scripts}
    programs |= _own_programs()
    programs |= dict.fromkeys(("python", "python3"), Path(OWN_PYTHON))
    _update_directory(root / "bin", programs)


def _startup_source(listing: Path) -> str:
    known = {*site.getsitepackages([sys.prefix, sys.base_prefix]), site.getusersitepackages()}
    return STARTUP_SOURCE.format(
        attribute=ATTRIBUTE,
        python=OWN_PYTHON,
        prefix=sys.prefix,
        sites=[path for path in dict.fromkeys(sys.path) if path in known],
        listing=str(listing),
        folder=str(listing.parent),
    )


def _own_programs() -> dict[str, Path]:
    """Return the programs of Windlass's virtual environment, which plugins look for beside `sys.executable`."""
    if sys.prefix == sys.base_prefix:
        return {}
    return {path.name: path for path in Path(sys.prefix, "bin").iterdir()}


def _plugin_scripts(python: Path, paths: Sequence[str]) -> dict[str, Content]:
    """Return the programs that pip would install for the unpacked wheels, by name."""
    quoted = shlex.quote(str(python))
    scripts: dict[str, Content] = {}
    for path in paths:
        for file in Path(path, WHEEL_SCRIPTS).glob("*"):
            launcher = f'#!/bin/sh\nexec {quoted} {shlex.quote(str(file))} "$@"\n'
            scripts[file.name] = launcher if _is_python_script(file) else file
    for distribution in installed_distributions(paths):
        for entry in distribution.entry_points.select(group="console_scripts"):
            if entry.attr and "/" not in entry.name:
                name = entry.attr.partition(".")[0]
                source = ENTRY_POINT_SOURCE.format(python=quoted, module=entry.module, name=name, function=entry.attr)
                scripts[entry.name] = source
    return scripts


def _is_python_script(path: Path) -> bool:
    marker = b"#!python"  # in a wheel, it stands for the environment's interpreter
    with path.open("rb") as file:
        return file.read(len(marker)) == marker


def _update_directory(directory: Path, programs: Mapping[str, Content]) -> None:
    directory.mkdir(exist_ok=True)
    for name, content in programs.items():
        _update(directory / name, content, mode=0o755)
    for path in directory.iterdir():
        is_temporary = path.name.startswith(".")  # another process is writing it
        if path.name not in programs and not is_temporary:
            path.unlink(missing_ok=True)


def _update(path: Path, content: Content, mode: int = 0o644) -> None:
    with suppress(OSError, UnicodeError):
        current = path.readlink() if path.is_symlink() else path.read_text(encoding="utf-8")
        if current == content:
            return
    path.parent.mkdir(parents=True, exist_ok=True)
    if isinstance(content, str):
        write_atomically(path, content, mode=mode)
        return
    temporary = path.with_name(f".{os.urandom(8).hex()}")
    temporary.symlink_to(content)
    temporary.replace(path)
