"""Checks import_contracts.toml with import-linter: `python -m tests.meta.import_contracts`.

import-linter needs the name of every package in several contracts. They come from the source tree here, so that no
contract can miss a new add-on.
"""

import sys
import tempfile
import tomllib
from pathlib import Path

import tomli_w
from importlinter.cli import lint_imports

from tests.support.repository import ROOT


def packages_in(*folders):
    return sorted(path.parent.name for folder in folders for path in ROOT.glob(f"{folder}/windlass*/__init__.py"))


CORE = packages_in("core")
AGENT = packages_in("hostagent")
ABOVE_AGENT = packages_in("plugins/*")
PLUGINS = [*AGENT, *ABOVE_AGENT]
ADD_ONS = packages_in("plugins/addons/*")
EXTENSIONS = [name for name in ADD_ONS if (ROOT / "tests/extensions" / name).exists()]
"""The add-ons that are installed separately, and so may run with a later release of Windlass."""
PACKAGES = [*CORE, *PLUGINS, *ADD_ONS]


def read_contracts():
    """Return the contracts, with the entries of each group in place of its name."""
    document = tomllib.loads(Path(__file__).with_suffix(".toml").read_text())
    groups = document["groups"] | {"plugins": PLUGINS, "add-ons": ADD_ONS, "add-on-layer": [" : ".join(ADD_ONS)]}
    groups |= {"agent": AGENT, "above-agent": ABOVE_AGENT, "extensions": EXTENSIONS}
    return [{key: _expand(value, groups) for key, value in contract.items()} for contract in document["contracts"]]


def _expand(value, groups):
    if not isinstance(value, list):
        return value
    entries = []
    for entry in value:
        if entry.startswith("$"):
            entries.extend(groups[entry.removeprefix("$")])
        else:
            entries.append(entry)
    return entries


def main():
    sys.path.extend(map(str, ROOT.glob("plugins/addons/*")))  # an add-on need not be installed
    settings = {"root_packages": PACKAGES, "include_external_packages": True, "contracts": read_contracts()}
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "importlinter.toml")
        path.write_text(tomli_w.dumps(settings))
        return lint_imports(config_filename=str(path))


if __name__ == "__main__":
    sys.exit(main())
