"""A manifest format: `windlass apply -f settings.env` creates the ConfigMap `settings`."""

from pathlib import PurePath

from windlass import DriverRegistration, WindlassError, hookimpl
from windlass.plugin.formats import Conversion, FormatRequest, ManifestFormat


class EnvFiles(ManifestFormat):
    """Converts each file of KEY=VALUE lines to a ConfigMap."""

    options = {"prefix": "text to put before each key"}  # noqa: RUF012

    def claims(self, name, _content):
        return name.endswith(".env")

    def files_in(self, _directory):
        return []

    async def convert(self, request: FormatRequest):
        prefix = "".join(request.options.get("prefix", ()))
        return Conversion([config_map(name, content, prefix) for name, content in request.files.items()])


def config_map(name, content, prefix):
    data = {}
    for line in content.decode(errors="replace").splitlines():
        key, equals, value = line.partition("=")
        if not equals:
            raise WindlassError(f"{name}: expected KEY=VALUE on every line")
        data[prefix + key] = value
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": PurePath(name).stem}, "data": data}


@hookimpl
def register_manifest_formats():
    return [DriverRegistration("env", lambda _config: EnvFiles(), "KEY=VALUE files as ConfigMaps")]
