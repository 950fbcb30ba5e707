"""The built-in plugin `windlass-compose`: Compose files as a manifest format."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import MappingProxyType

from windlass import DriverRegistration, hookimpl
from windlass.plugin.formats import Conversion, FormatRequest

windlass_hookspec_versions = (1,)
OPTIONS = {
    "project-name": "the project's name, instead of COMPOSE_PROJECT_NAME, the key `name` or the directory's name",
    "profile": "a profile to enable, instead of COMPOSE_PROFILES; repeatable",
    "env-file": "a file of variables, instead of COMPOSE_ENV_FILES or .env; repeatable",
}


class ComposeFormat:
    """A `ManifestFormat` that imports its implementation on first use, since every API server builds it."""

    options: Mapping[str, str] = MappingProxyType(OPTIONS)

    def claims(self, _name: str, content: bytes) -> bool:
        """Return whether a file has one of the top-level keys that define services."""
        return bool(re.search(rb"^(services|include) *:", content, re.MULTILINE))

    def files_in(self, directory: Path, options: Mapping[str, Sequence[str]]) -> Sequence[Path]:
        """Return the files that `docker compose` would use in the directory."""
        from windlass_compose import conversion  # noqa: PLC0415

        return conversion.files_in(directory, options)

    async def convert(self, request: FormatRequest) -> Conversion:
        """Return the manifests of the project."""
        from windlass_compose import conversion  # noqa: PLC0415

        return await conversion.convert(request)


@hookimpl
def register_manifest_formats() -> Sequence[DriverRegistration]:
    """Register the format `compose`."""
    return [DriverRegistration("compose", lambda _config: ComposeFormat(), "Docker Compose files")]
