"""A virtual environment that has only declared dependencies, created without a package index."""

import json
import os
import subprocess
import sys
from importlib import metadata

from packaging.requirements import Requirement


def run(*command, check=True, **kwargs):
    result = subprocess.run(
        [str(part) for part in command], capture_output=True, text=True, check=False, timeout=580, **kwargs
    )
    assert not check or result.returncode == 0, result.stdout + result.stderr
    return result


def dependencies(requirements, found, extras=("",)):
    """Add the installed distributions that `requirements` need, directly or indirectly, to `found`, and return it."""
    for requirement in map(Requirement, requirements or ()):
        if not requirement.marker or any(requirement.marker.evaluate({"extra": extra}) for extra in extras):
            distribution = metadata.distribution(requirement.name)
            if distribution.name not in found or requirement.extras:
                found[distribution.name] = distribution
                dependencies(distribution.requires, found, ("", *requirement.extras))
    return found


class Fresh:
    """A virtual environment with links to pip and to what `requirements` need, and nothing else of this one."""

    def __init__(self, root, requirements):
        self.root = root
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith("PYTHON")}
        run(sys.executable, "-m", "venv", "--without-pip", root)
        (self.packages,) = root.glob("lib/python*/site-packages")
        links = {
            file.parts[0]: distribution.locate_file(file.parts[0])
            for distribution in dependencies([*requirements, "pip"], {}).values()
            for file in distribution.files
            if file.parts[0] not in ("..", "__pycache__")
        }
        for name, target in links.items():
            (self.packages / name).symlink_to(target)

    def python(self, *arguments):
        return run(self.root / "bin/python", "-I", *arguments, env=self.environment, cwd=self.root)

    def pip(self, *arguments):
        return self.python("-m", "pip", "--disable-pip-version-check", "--quiet", *arguments)

    def windlass(self, *arguments, check=True):
        return run(self.root / "bin/windlass", *arguments, check=check, env=self.environment, cwd=self.root)

    def plugins(self):
        listed = json.loads(self.windlass("plugins", "list", "-o", "json").stdout)
        return {plugin["metadata"]["name"]: plugin for plugin in listed}
