"""Creates the Docker volumes that have `driver_opts`. They hold no data, and services mount their devices directly.

Without them, `docker run -v` would create an empty volume of that name, which Docker Compose would then use too.
"""

from windlass import Obj
from windlass_compose.facts.docker import run_docker
from windlass_compose.loading import ComposeError
from windlass_compose.names import namespace_of
from windlass_compose.translation.docker_facts import Docker, DockerVolume, runs_docker
from windlass_compose.translation.storage.requests import docker_labels
from windlass_kinds.objects.docker_volumes import NAMESPACE_LABEL


def create_option_volumes(model: Obj, namespace: str, docker: Docker | None) -> list[str]:
    """Create or update them if this machine is a Docker node, and return warnings."""
    if docker is None or not (docker.has_responded and runs_docker(docker.node)) or namespace != namespace_of(model):
        return []
    warnings = []
    for key, definition in (model.get("volumes") or {}).items():
        options = {option: str(value) for option, value in (definition.get("driver_opts") or {}).items()}
        name = definition.get("name") or key
        found = docker.volumes.get(name)
        if not options or (found is not None and found.options == options):
            continue
        if found is not None and not is_option_volume(found, namespace):
            warnings.append(f"volumes.{key}: the Docker volume {name} has other options, so it is not used")
            continue
        labels = {**docker_labels(model, key), NAMESPACE_LABEL: namespace}
        arguments = [f"--label={label}={text}" for label, text in labels.items()]
        arguments += [f"--opt={option}={text}" for option, text in options.items()]
        try:
            if found is not None:
                run_docker("volume", "rm", "--", name)
            run_docker("volume", "create", *arguments, "--", name)
        except ComposeError as error:
            warnings.append(f"volumes.{key}: Docker does not find this data under the name {name}: {error}")
    return warnings


def is_option_volume(volume: DockerVolume, namespace: str) -> bool:
    """Return whether `create_option_volumes` has created a volume, so that removing it deletes no file."""
    return "device" in volume.options and volume.labels.get(NAMESPACE_LABEL) == namespace
