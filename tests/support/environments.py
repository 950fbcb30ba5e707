"""Wheels of this checkout, and virtual environments in which one is installed. Both take little time and no network."""

import compileall
import os
import re
import shutil
import sysconfig
import tomllib
import venv
import zipfile
from importlib import metadata
from pathlib import Path

from tests.support.repository import declared_dependencies
from windlass.version import OWN_DISTRIBUTION, __version__

REPOSITORY = Path(__file__).parents[2]
SCRIPT = "#!{python}\nimport sys\nfrom windlass.cli.main import main\nsys.exit(main())\n"


def write_wheel(directory, name, version, files, headers=None):
    """Write a wheel with `files`, which maps paths to bytes or text. `headers` replace the content of METADATA."""
    info = f"{name}-{version}.dist-info"
    files = {
        **files,
        f"{info}/METADATA": headers or f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n",
        f"{info}/WHEEL": "Wheel-Version: 1.0\nGenerator: tests\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    }
    files[f"{info}/RECORD"] = "".join(f"{path},,\n" for path in [*files, f"{info}/RECORD"])
    directory.mkdir(parents=True, exist_ok=True)
    wheel = directory / f"{name}-{version}-py3-none-any.whl"
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for path, content in files.items():
            archive.writestr(path, content)
    return wheel


def windlass_wheel(directory, version=__version__, appended=None, requires=()):
    """Write a wheel of this checkout. `appended` maps paths such as `windlass/__init__.py` to lines for their ends."""
    project = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())
    files = {}
    for where in project["tool"]["setuptools"]["packages"]["find"]["where"]:
        for path in (REPOSITORY / where).glob("windlass*/**/*"):
            if path.is_file() and path.suffix != ".pyc" and not path.parent.name.endswith(".egg-info"):
                files[str(path.relative_to(REPOSITORY / where))] = path.read_bytes()
    files["windlass/version.py"] = files["windlass/version.py"].replace(
        f'"{__version__}"'.encode(), f'"{version}"'.encode()
    )
    for path, lines in (appended or {}).items():
        files[path] += f"\n{lines}\n".encode()
    files[f"windlass_orchestrator-{version}.dist-info/entry_points.txt"] = metadata.distribution(
        OWN_DISTRIBUTION
    ).read_text("entry_points.txt")
    requirements = "".join(f"Requires-Dist: {line}\n" for line in [*declared_dependencies(), *requires])
    headers = f"Metadata-Version: 2.1\nName: {OWN_DISTRIBUTION}\nVersion: {version}\n{requirements}"
    return write_wheel(directory, "windlass_orchestrator", version, files, headers)


def empty_environment(prefix):
    """Create a virtual environment, and return its `site-packages`."""
    venv.create(prefix, symlinks=True)
    return next(prefix.glob("lib/python*/site-packages"))


def make_environment(prefix):
    """Create a virtual environment with a regular installation of this checkout, and return its Python.

    Environments with the same parent share hard links to Windlass's files. The libraries are those of the tests, outside
    `site-packages`, where an upgrade cannot change them.
    """
    template, libraries = prefix.parent / "windlass-template", prefix.parent / "windlass-libraries"
    if not template.exists():
        with zipfile.ZipFile(windlass_wheel(prefix.parent)) as archive:
            archive.extractall(template)
        compileall.compile_dir(template, quiet=1)
        libraries.mkdir()
        for entry in Path(sysconfig.get_path("purelib")).iterdir():
            if not re.match(r"windlass|__editable__", entry.name):
                (libraries / entry.name).symlink_to(entry)
    site = empty_environment(prefix)
    shutil.copytree(template, site, copy_function=os.link, dirs_exist_ok=True)
    (site / "libraries.pth").write_text(f"{libraries}\nimport sys; sys.dont_write_bytecode = False\n")
    python, script = prefix / "bin/python", prefix / "bin/windlass"
    script.write_text(SCRIPT.format(python=python))
    script.chmod(0o755)
    return python
