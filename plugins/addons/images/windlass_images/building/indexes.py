"""The environment in which uv runs: the user's indexes and credentials, from uv's settings or else from pip's."""

import configparser
import os
import re
from collections.abc import Iterable
from pathlib import Path
from urllib.parse import unquote

from windlass_images.building.errors import BuildError
from windlass_images.building.sources import read_text

RESOLVER_VARIABLES = re.compile(
    r"UV_(\w*INDEX(_URL|_STRATEGY)?|FIND_LINKS|EXCLUDE\w*|(BUILD_)?CONSTRAINT|OVERRIDE|TORCH_BACKEND|PRERELEASE"
    r"|RESOLUTION|NO_SOURCES|NO_BUILD|REQUIRE_HASHES|CONFIG_FILE|NO_CONFIG)"
)
"""These decide which packages are installed."""
ACCESS_VARIABLES = re.compile(
    r"UV_(INDEX_\w+|KEYRING_PROVIDER|CREDENTIALS_DIR|GIT\w+|NATIVE_TLS|SYSTEM_CERTS|INSECURE_HOST|\w*TIMEOUT|HTTP_\w+"
    r"|OFFLINE|CACHE_DIR|NO_CACHE|NO_GITHUB_FAST_PATH|CONCURRENT_\w+)"
)
"""These decide how they are fetched. uv's other variables are about this machine's environments, and are dropped."""
PIP_OPTIONS = {
    "index-url": "UV_INDEX_URL",
    "extra-index-url": "UV_EXTRA_INDEX_URL",
    "find-links": "UV_FIND_LINKS",
    "trusted-host": "UV_INSECURE_HOST",
    "cert": "SSL_CERT_FILE",
    "client-cert": "SSL_CLIENT_CERT",
    "proxy": "ALL_PROXY",
}
LOCATIONS = ("extra-index-url", "find-links")
"""pip skips those that do not exist, but uv would fail."""
OWN_INDEX = re.compile(
    r"^\s*(-i\b|--index-url\b|(extra-)?index-url\s*=|\[\[(tool\.uv\.)?index]]|index\s*=\s*\[)", re.MULTILINE
)
INDEX_VARIABLES = ("UV_INDEX", "UV_DEFAULT_INDEX", "UV_INDEX_URL", "UV_EXTRA_INDEX_URL")
TRUE = ("1", "true", "yes", "on")
AS_PIP = {"UV_INDEX_STRATEGY": "unsafe-best-match"}
"""pip takes the best file from all indexes. uv would use only the first index that has the package."""


def pip_settings() -> dict[str, str]:
    """Return the options that `pip install` would take from its files and variables. Raises BuildError."""
    parser = configparser.RawConfigParser(strict=False)
    for path in _pip_files():
        try:
            parser.read_string(read_text(path) if os.access(path, os.R_OK) else "")
        except configparser.Error:  # its message would quote a line, which may have a password
            raise BuildError(f"{path} is not a valid configuration of pip; correct it") from None
    options = [item for name in ("global", "install") if name in parser for item in parser.items(name)]
    options += [(name[4:], value) for name, value in os.environ.items() if name.startswith("PIP_") and value]
    return {name.lower().replace("_", "-"): value for name, value in options}


def _pip_files() -> list[Path]:
    """Return pip's configuration files, of which the last takes precedence. PIP_CONFIG_FILE replaces the user's."""
    chosen = os.environ.get("PIP_CONFIG_FILE", "")
    if chosen == os.devnull:
        return []
    system = [*(Path(name, "pip") for name in os.environ.get("XDG_CONFIG_DIRS", "/etc/xdg").split(":")), Path("/etc")]
    user = [Path.home() / ".pip", _configuration_home() / "pip"]
    files = [directory / "pip.conf" for directory in system]
    if chosen:
        return [*files, Path(chosen)]
    return files + [directory / "pip.conf" for directory in user]


def _uv_files() -> list[Path]:
    chosen = os.environ.get("UV_CONFIG_FILE")
    return [Path(chosen)] if chosen else [_configuration_home() / "uv/uv.toml", Path("/etc/uv/uv.toml")]


def _configuration_home() -> Path:
    return Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")


def index_variables(project_files: Iterable[str] = ()) -> dict[str, str]:
    """Return uv's variables, including those that pip's settings translate to.

    pip's indexes are used only if neither uv's settings nor the texts in `project_files` name one.
    """
    pip = pip_settings()
    texts = [*project_files, *(read_text(path) for path in _uv_files() if os.access(path, os.R_OK))]
    if any(map(os.environ.get, INDEX_VARIABLES)) or any(map(OWN_INDEX.search, texts)):
        pip = {option: value for option, value in pip.items() if not option.endswith("index-url")}
    variables = {}
    for option, name in PIP_OPTIONS.items():
        values = [value for value in pip.get(option, "").split() if option not in LOCATIONS or _exists(value)]
        if values:
            variables[name] = ("," if option == "find-links" else " ").join(values)
    if "UV_EXTRA_INDEX_URL" in variables:
        variables |= AS_PIP
    if pip.get("no-index", "").lower() in TRUE:
        variables["UV_NO_INDEX"] = "1"
    if ":all:" in pip.get("only-binary", ""):
        variables["UV_NO_BUILD"] = "1"
    own = {name for name in os.environ if RESOLVER_VARIABLES.fullmatch(name) or ACCESS_VARIABLES.fullmatch(name)}
    return variables | {name: os.environ[name] for name in own}


def _exists(location: str) -> bool:
    path = unquote(location.removeprefix("file://"))
    return "://" in path or Path(path).exists()
