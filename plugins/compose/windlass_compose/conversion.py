"""Convert Compose files: load the project, build its images, and translate it."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from windlass.plugin.formats import Conversion, FormatRequest
from windlass_compose.loading import Source, load_project, local_source
from windlass_compose.local_files import LocalFiles
from windlass_compose.translation import translate


def files_in(directory: Path, _options: Mapping[str, Sequence[str]]) -> Sequence[Path]:
    """Return the files that `docker compose` would use in a directory."""
    return sorted(directory.glob("compose.yaml"))


async def convert(request: FormatRequest) -> Conversion:
    """Return the manifests of a project. Raises WindlassError."""
    project = load_project(request.files, local_source() if request.is_local else Source())
    local = LocalFiles(Path(project.directory), project.variables) if request.is_local else None
    translation = translate(project.model, namespace=request.namespace, local=local)
    namespace = translation.manifests[0]["metadata"]["name"]
    return Conversion(translation.manifests, [*project.warnings, *translation.warnings], namespace, "compose")
