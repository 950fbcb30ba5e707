"""Run pip, for this machine or for another one."""

import json
import os
import re
import shutil
import subprocess
import tomllib
from collections.abc import Sequence
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from tempfile import mkdtemp
from urllib.parse import unquote

from windlass.cli import installing
from windlass.config.interpreter import OWN_PYTHON
from windlass.errors import PluginError
from windlass.serving import oom
from windlass_cluster.resolving.environments import Environment, python_version

LAUNCHER = """
import json, runpy, sys
location, target = json.loads(sys.argv.pop(1))
sys.path[:0] = location
from pip._vendor.packaging import markers
own = markers.default_environment()
markers.default_environment = lambda: {**own, **target}
runpy.run_module("pip", run_name="__main__", alter_sys=True)
"""
"""pip's `--platform` selects wheels, but no option sets the environment markers. pex replaces the same function."""
PROGRESS = ("Processing ", "Collecting ", "Looking in ", "  Downloading ", "  Using cached ", "  File was already ")
MAX_ERROR_LINES = 20
TIMEOUT_MINUTES = 60
REPRODUCIBLE = {"SOURCE_DATE_EPOCH": "315532800"}
"""With a fixed time in the archive, an unchanged folder builds the same wheel, so a reinstall changes nothing.

The time is 1980-01-01, the earliest that a ZIP file can store.
"""


class PipError(PluginError):
    """pip failed. The message is its output, without credentials.

    If pip's wording changes, `conflict` and `missing_requirement` find nothing, and the user gets its last lines.
    """

    def conflict(self) -> list[str]:
        """Return the requirements that contradict each other."""
        found = re.search(r"The conflict is caused by:\n((?:    .*\n)+)", str(self))
        return [line.strip() for line in found[1].splitlines()] if found else []

    def missing_requirement(self) -> str:
        """Return the requirement that no wheel satisfies, or ''."""
        found = re.search(r"No matching distribution found for ([^;\s]+)", str(self))
        return found[1] if found else ""

    def last_lines(self) -> str:
        """Return the end of the output without the progress messages, indented."""
        lines = [line for line in str(self).splitlines() if line.strip() and not line.startswith(PROGRESS)]
        return "\n".join(f"  {line}" for line in lines[-MAX_ERROR_LINES:])


class Pip:
    """Runs pip with the user's configuration and `options`. Blocks."""

    def __init__(self, directory: Path, options: Sequence[str]) -> None:
        self._options = list(options)
        self._log = directory / "pip.log"
        self._location: list[str] = []
        # Its temporary files are deleted with `directory`, also after pip was killed.
        self._variables = {**REPRODUCIBLE, **os.environ, "TMPDIR": mkdtemp(dir=directory)}
        if find_spec("pip") is None:
            self._location = [str(_borrow_pip(directory))]
            if not {"--index-url", "--no-index"}.intersection(options):
                self._variables = _index_of_uv() | self._variables

    def build(self, source: str, destination: Path) -> None:
        """Put the wheel of one distribution into a directory, building it if necessary. Raises PipError."""
        _reject_shallow_clone(source)
        self._run(None, "wheel", "--no-deps", "--wheel-dir", str(destination), "--", source)

    def download(self, requirements: Sequence[str], environment: Environment, destination: Path) -> None:
        """Put the wheels that the requirements need in another environment into a directory. Raises PipError."""
        target = ["--only-binary=:all:", "--implementation=cp", f"--python-version={python_version(environment)}"]
        target += [f"--abi={abi}" for abi in environment["abis"]]
        target += [f"--platform={platform}" for platform in environment["platforms"]]
        self._run(environment, "download", *target, f"--dest={destination}", f"--log={self._log}", *requirements)

    def url_of(self, filename: str) -> str:
        """Return the public URL at which `download` found a file, or ''."""
        return find_public_url(self._log.read_text(errors="replace") if self._log.exists() else "", filename)

    def _run(self, environment: Environment | None, action: str, *arguments: str) -> None:
        settings = json.dumps([self._location, environment["markers"] if environment else {}])
        command = [OWN_PYTHON, "-P", "-c", LAUNCHER, settings, action, "--disable-pip-version-check", "--no-input"]
        try:
            with oom.as_command():  # a rollout's helper has the supervisor's protection
                done = subprocess.run(  # noqa: S603 - the user requested it
                    [*command, *self._options, *arguments],
                    env=self._variables | {"PIP_QUIET": "0", "PIP_NO_DEPS": "0"},
                    stdout=subprocess.PIPE,
                    stderr=subprocess.STDOUT,
                    text=True,
                    errors="replace",
                    timeout=TIMEOUT_MINUTES * 60,
                    check=False,
                )
        except subprocess.TimeoutExpired:
            raise PluginError(f"`pip {action}` did not finish in {TIMEOUT_MINUTES} minutes") from None
        if done.returncode:
            raise PipError(without_credentials(done.stdout))


def find_public_url(log: str, filename: str) -> str:
    """Return a file's URL if it has the layout of PyPI and its mirrors, or ''. Any other may contain a token."""
    urls = re.findall(r"https://[\w.-]+/packages/[0-9a-f]{2}/[0-9a-f]{2}/[0-9a-f]{60}/[^\s#?/]+(?=[\s#])", log)
    return next((url for url in urls if unquote(url).endswith(f"/{filename}")), "")


def without_credentials(text: str) -> str:
    """Return the text without the user, the password and the query of its URLs."""
    text = re.sub(r"(?<=://)[^/\s]*@", "", text)
    return re.sub(r"(://[^\s?]*)\?[^\s#]*", r"\1", text)


def _reject_shallow_clone(source: str) -> None:
    """Raise PluginError for a local shallow repository: pip's partial clone of one can make git fetch without end."""
    found = re.search(r"git\+file://[^/]*(/[^@#\s]*)", source)
    if found:
        folder = Path(unquote(found[1]))
        if (folder / ".git/shallow").exists() or (folder / "shallow").is_file():
            raise PluginError(
                f"{folder} is a shallow clone; pass the folder instead, or run `git fetch --unshallow` in it"
            )


def _borrow_pip(directory: Path) -> Path:
    """Return where to import pip from, in an environment that uv created. The environment is not changed."""
    ensurepip = find_spec("ensurepip")
    if ensurepip and ensurepip.origin:
        for wheel in Path(ensurepip.origin).parent.glob("_bundled/pip-*.whl"):
            shutil.unpack_archive(wheel, directory / "pip", "zip")
            return directory / "pip"
    installing.run(*installing.installer("install"), "--target", str(directory / "pip"), "pip")
    return directory / "pip"


def _index_of_uv() -> dict[str, str]:
    """Return the variables that give pip uv's default index. Raises PluginError if uv has other indexes too."""
    home = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
    defaults = [os.environ.get("UV_DEFAULT_INDEX"), os.environ.get("UV_INDEX_URL")]
    others = [os.environ.get("UV_INDEX"), os.environ.get("UV_EXTRA_INDEX_URL")]
    for file in (Path(os.environ.get("UV_CONFIG_FILE") or home / "uv/uv.toml"), Path("/etc/uv/uv.toml")):
        with suppress(OSError, tomllib.TOMLDecodeError):
            settings = tomllib.loads(file.read_text())
            settings |= settings.get("pip", {})
            defaults += [index.get("url") for index in settings.get("index", ()) if index.get("default")]
            defaults.append(settings.get("index-url"))
            others += [index for index in settings.get("index", ()) if not index.get("default")]
            others.append(settings.get("extra-index-url"))
    if any(others) and "PIP_INDEX_URL" not in os.environ:
        # uv prefers the first index that has a name. pip takes the highest version from any index, which may be an
        # attacker's package.
        raise PluginError("uv is configured with several package indexes; choose one with --index-url")
    default = next(filter(None, defaults), None)
    return {"PIP_INDEX_URL": default} if default else {}
