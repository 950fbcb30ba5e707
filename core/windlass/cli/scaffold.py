"""Writes a plugin's distribution from the templates in `templates/`."""

import json
import re
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from importlib.util import find_spec
from pathlib import Path
from string import Template

from windlass.errors import PluginError
from windlass.version import OWN_DISTRIBUTION, __version__, commit

TEMPLATES = Path(__file__).parent / "templates"
SUFFIX = ".tmpl"
NAME = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")
CONTROL_CHARACTER = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")
REPOSITORY = re.compile(r"https://[\w.:-]+/[\w.~%+/-]+", re.ASCII)
"""It has no `@`, so that no password is written into a file that will be published."""
SUMMARIES = {
    "scheduler": "A Windlass scheduling policy that prefers the nodes with the highest rank",
    "runtime": "A container runtime for Windlass",
    "network": "A routed pod network for Windlass",
    "storage": "Volumes for Windlass: folders of the node that pods share by name",
    "device": "Devices for Windlass: one for each file of a directory",
    "dns": "A small cluster DNS for Windlass",
    "listener": "A Windlass container listener that keeps a file for each running container",
    "controller": "A Windlass controller that keeps a ConfigMap with the cluster's facts in every namespace",
    "admission": "A Windlass admission policy that rejects Deployments with too many replicas",
    "operator": "A Windlass operator that keeps a ConfigMap for each Greeting",
    "store": "A Windlass store in a SQL database",
    "authenticator": "A Windlass authenticator for API keys that are kept in Secrets",
    "authorizer": "A Windlass authorizer that lets a team read the namespaces that it owns",
    "dns-provider": "A provider of DNS records and wildcard certificates for Windlass",
    "machine-provider": "A provider of machines for Windlass's pools",
}
EXTENSIONS = {"dns-provider": "dns", "machine-provider": "pools"}
"""The extension whose hook a type implements. It is not installed with Windlass, and no package index has it."""
NO_LICENSE = "none"
LICENSES = ("Apache-2.0", "MIT", "BSD-3-Clause", NO_LICENSE)
WORKFLOW = ".github/workflows/package.yml"
PLACES = {"package.yml": WORKFLOW, "gitignore": ".gitignore", "conftest.py": "tests/conftest.py"}
"""The paths that do not follow from a template's name. Windlass's wheel would leave out a hidden template."""

PYTEST = "python -m pytest -rs"
PYTEST_AS_ROOT = 'sudo "$(command -v python)" -m pytest -rs  # without root, the conformance suite is skipped'
TEST_COMMANDS = {
    "runtime": ("sudo apt-get update", "sudo apt-get install --yes busybox-static", PYTEST_AS_ROOT),
    "network": (PYTEST_AS_ROOT,),
}
"""How the workflow runs the tests of the types that need more than `PYTEST`."""
STEP_INDENT = " " * 10
GIT_TIMEOUT_SECONDS = 10


def git_user_name(directory: Path) -> str:
    """Return the `user.name` that Git would use in a directory, or '' if there is none."""
    existing = directory if directory.is_dir() else None
    command = ["git", "config", "--get", "user.name"]
    try:
        done = subprocess.run(command, cwd=existing, capture_output=True, check=False, timeout=GIT_TIMEOUT_SECONDS)  # noqa: S603
    except OSError, subprocess.TimeoutExpired:
        return ""
    return done.stdout.decode(errors="replace").strip()


def missing_extension_hint(kind: str) -> str:
    """Return how to install the extension that a type needs, or '' if nothing is missing."""
    extension = EXTENSIONS.get(kind)
    if extension is None or find_spec(f"windlass_{extension}") is not None:
        return ""
    return (
        f"this project needs the extension windlass-{extension}, which is not installed. It is in Windlass's "
        f"repository: run `windlass plugins install WINDLASS_CLONE/plugins/addons/{extension}` first"
    )


@dataclass(frozen=True, slots=True)
class Scaffold:
    """A plugin to generate. Raises PluginError for an invalid name, author or repository."""

    kind: str
    name: str
    author: str = ""
    license: str = LICENSES[0]
    repository: str = ""
    """The URL of Windlass's Git repository, from which the workflow installs it."""

    def __post_init__(self) -> None:
        if NAME.fullmatch(self.name) is None:
            raise PluginError(
                f"{self.name!r} is not a valid plugin name; use lowercase letters, digits and single dashes"
            )
        if self.name.startswith("windlass-"):
            raise PluginError(f"{self.name!r}: omit the prefix `windlass-`; it is added to the distribution's name")
        if f"windlass-{self.name}" == OWN_DISTRIBUTION:
            raise PluginError(f"{OWN_DISTRIBUTION} is Windlass itself; choose another name")
        if self.name == EXTENSIONS.get(self.kind):
            raise PluginError(f"{self.name!r} is the extension that this plugin needs; name it after your vendor")
        if CONTROL_CHARACTER.search(self.author):
            raise PluginError(f"the author {self.author!r} has a control character; pass a name with --author")
        if self.repository and REPOSITORY.fullmatch(self.repository) is None:
            raise PluginError(
                "--windlass-repository must have the form https://HOST/PATH, without a user, a password or a commit"
            )

    def write(self, parent: Path) -> Sequence[Path]:
        """Write all files into a new directory of that name. Raises PluginError if it already exists."""
        target = parent / self.name
        if target.exists():
            raise PluginError(f"{target} already exists; choose another name or --directory")
        return [_write(target / path, text) for path, text in self._files().items()]

    def _files(self) -> dict[str, str]:
        words = self._names() | self._usage_words() | self._ownership_words() | self._workflow_words()
        package = words["package"]
        files = {f"{package}/__init__.py": ""}
        for template in (*TEMPLATES.glob(f"*{SUFFIX}"), *(TEMPLATES / self.kind).glob(f"*{SUFFIX}")):
            files[_place(template.name.removesuffix(SUFFIX), package)] = _fill(template, words)
        if self.license != NO_LICENSE:
            files["LICENSE"] = _fill(TEMPLATES / "licenses" / f"{self.license}{SUFFIX}", words)
        return files

    def _names(self) -> dict[str, str]:
        return {
            "name": self.name,
            "distribution": f"windlass-{self.name}",
            "package": f"windlass_{self.name.replace('-', '_')}",
            "class": "".join(part.capitalize() for part in self.name.split("-")),
            "summary": SUMMARIES[self.kind],
            "version": __version__,
        }

    def _usage_words(self) -> dict[str, str]:
        parts = TEMPLATES / "usage"
        if self.kind not in EXTENSIONS:
            return {"prerequisite": "", "usage": _fill(parts / f"settings{SUFFIX}", self._names())}
        return {
            "prerequisite": _fill(parts / f"prerequisite{SUFFIX}", {"extension": EXTENSIONS[self.kind]}),
            "usage": _fill(parts / f"{self.kind}{SUFFIX}", self._names()),
        }

    def _ownership_words(self) -> dict[str, str]:
        metadata = ""
        license_section = ""
        if self.author:
            metadata += f"authors = [{{ name = {json.dumps(self.author, ensure_ascii=False)} }}]\n"
        if self.license != NO_LICENSE:
            metadata += f'license = "{self.license}"\nlicense-files = ["LICENSE"]\n'
            license_section = f"\n## License\n\n{self.license}. The text is in the file `LICENSE`.\n"
        return {
            "ownership": metadata,
            "license_section": license_section,
            "holder": self.author or f"the authors of windlass-{self.name}",
            "year": str(datetime.now(UTC).year),
        }

    def _workflow_words(self) -> dict[str, str]:
        test_commands = TEST_COMMANDS.get(self.kind, (PYTEST,))
        sources = ['"$clone"']
        if self.kind in EXTENSIONS:
            sources.append(f'"$clone/plugins/addons/{EXTENSIONS[self.kind]}"')
        return {
            "repository": json.dumps(self.repository),
            "commit": json.dumps(commit() or "HEAD"),
            "sources": " ".join(sources),
            "test_commands": f"\n{STEP_INDENT}".join(test_commands),
        }


def _place(name: str, package: str) -> str:
    """Return a template's path in the project."""
    if name in PLACES:
        return PLACES[name]
    if name.startswith("test_"):
        return f"tests/{name}"
    if name.endswith(".py"):
        return f"{package}/{name}"
    return name


def _fill(template: Path, words: dict[str, str]) -> str:
    return Template(template.read_text(encoding="utf-8")).substitute(words)


def _write(path: Path, text: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, encoding="utf-8")
    return path
