"""Translates Compose files that tests write."""

from pathlib import Path

import yaml

from windlass_compose.loading import load_project, local_source
from windlass_compose.local_files import LocalFiles
from windlass_compose.translation import translate


def model_of(project, directory=Path("/nowhere"), name="shop"):
    """Load a project, which is YAML text or its data."""
    text = project if isinstance(project, str) else yaml.safe_dump(project)
    return load_project({str(directory / "compose.yaml"): text.encode()}, local_source(), name=name).model


def translated(project, directory=Path("/nowhere"), name="shop", **variables):
    return translate(model_of(project, directory, name), local=LocalFiles(directory, variables))


def of_kind(translation, kind):
    """Return the manifests of a kind by name."""
    return {found["metadata"]["name"]: found for found in translation.manifests if found["kind"] == kind}
