"""`windlass plugins install` of a wheel, into a temporary environment that can import this one's packages."""

import os
import sysconfig
import tempfile
import venv
import zipfile
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from feature_costs.clusters import command_cpu_ms
from feature_costs.row import Row

PLUGIN = """
from windlass import hookimpl

@hookimpl
def register_commands():
    return []
"""


def write_wheel(directory, modules):
    files = {f"bench_plugin/part{number}.py": f"VALUES = {list(range(500))}\n" for number in range(modules)}
    files["bench_plugin/__init__.py"] = PLUGIN
    metadata = {
        "METADATA": "Metadata-Version: 2.1\nName: bench-plugin\nVersion: 1\n",
        "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        "entry_points.txt": "[windlass]\nbench-plugin = bench_plugin\n",
        "RECORD": "",
    }
    files |= {f"bench_plugin-1.dist-info/{name}": text for name, text in metadata.items()}
    path = directory / "bench_plugin-1-py3-none-any.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        for name, text in files.items():
            wheel.writestr(name, text)
    return path


def cost_in_new_environment(*arguments):
    with tempfile.TemporaryDirectory() as home:
        venv.create(home, symlinks=True)
        (packages,) = Path(home).glob("lib/*/site-packages")
        (packages / "outer.pth").write_text(f"import site; site.addsitedir({sysconfig.get_path('purelib')!r})\n")
        environment = os.environ | {"WINDLASS_DATA_DIR": f"{home}/data", "PIP_NO_INDEX": "1"}
        environment.pop("PYTHONDONTWRITEBYTECODE", None)
        return command_cpu_ms(f"{home}/bin/python", "-P", "-m", *arguments, env=environment)


@contextmanager
def install(modules):
    with tempfile.TemporaryDirectory() as directory:
        wheel = write_wheel(Path(directory), modules)
        yield [
            partial(cost_in_new_environment, "windlass.cli", "plugins", "install", wheel),
            partial(cost_in_new_environment, "pip", "install", "--disable-pip-version-check", wheel),
        ]


def rows():
    yield Row("`plugins install`", 20, "modules", "ms CPU", "pip", install)
