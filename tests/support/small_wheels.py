"""Write wheels without a build backend, and describe machines that could install them."""

import gzip
import inspect
import zipfile

from tests.support.saved_images import entry, layer
from windlass.version import __version__


def write_wheel(directory, name, version, *requirements, tag="py3-none-any", plugin=None, python=""):
    """Write a wheel with one module. `plugin` is the module's source, which also gets it an entry point."""
    module = name.replace("-", "_")
    info = f"{module}-{version}.dist-info"
    fields = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}"]
    fields += [f"Requires-Dist: {requirement}" for requirement in requirements]
    fields += [f"Provides-Extra: {text.split(chr(34))[-2]}" for text in requirements if "extra ==" in text]
    fields += [f"Requires-Python: {python}"] if python else []
    files = {
        f"{module}.py": plugin or "",
        f"{info}/METADATA": "\n".join(fields) + "\n",
        f"{info}/WHEEL": f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {tag}\n",
    }
    if plugin is not None:
        files[f"{info}/entry_points.txt"] = f"[windlass]\n{name} = {module}\n"
    files[f"{info}/RECORD"] = "".join(f"{filename},,\n" for filename in (*files, f"{info}/RECORD"))
    path = directory / f"{module}-{version}-{tag}.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        for filename, text in files.items():
            wheel.writestr(zipfile.ZipInfo(filename), text)
    return path


def source_files(name, version, *, build=""):
    """Return the files of a package whose own backend needs no other. `build` is Python code that may set `tag`."""
    backend = f"""
import os, pathlib, subprocess
from small_wheels import write_wheel

def build_wheel(directory, config_settings=None, metadata_directory=None):
    tag = "py3-none-any"
    {build}
    return write_wheel(pathlib.Path(directory), {name!r}, {version!r}, tag=tag).name
"""
    return {
        "PKG-INFO": f"Metadata-Version: 2.2\nName: {name}\nVersion: {version}\n",
        "pyproject.toml": '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n',
        "backend.py": backend,
        "small_wheels.py": f"import zipfile\n{inspect.getsource(write_wheel)}",
    }


def write_sdist(directory, name, version, *, build=""):
    """Write the source distribution of `source_files`."""
    files = source_files(name, version, build=build).items()
    path = directory / f"{name}-{version}.tar.gz"
    path.write_bytes(gzip.compress(layer(*(entry(f"{name}-{version}/{file}", text.encode()) for file, text in files))))
    return path


def linux(python="3.11", cpu="x86_64", glibc=36, **distributions):
    """Return what `describe_environment` would on another machine."""
    return {
        "markers": {
            "implementation_name": "cpython",
            "platform_machine": cpu,
            "platform_system": "Linux",
            "python_full_version": f"{python}.1",
            "python_version": python,
            "sys_platform": "linux",
        },
        "abis": [f"cp{python.replace('.', '')}"],
        "platforms": [*(f"manylinux_2_{minor}_{cpu}" for minor in range(glibc, 16, -1)), f"linux_{cpu}"],
        "distributions": {"windlass-orchestrator": __version__, **distributions},
    }
