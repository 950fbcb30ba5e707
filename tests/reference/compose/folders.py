"""Compare real Compose files where they are, and submit their manifests to an API server.

Collections of such files lack what surrounds them. Both sides get the same additions: a value for each variable that
has no default, and a second file that declares the named volumes.
"""

import json
import re
import tempfile
from collections import Counter
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import yaml

from tests.reference.compose.verdicts import comparable, differences, run_reference
from windlass import WindlassError
from windlass.client.manifests import apply_manifests, raise_for_failures
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_compose.loading import ComposeError, load_project, local_source
from windlass_compose.local_files import LocalFiles
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.inputs import LocalFile, LocalTree

SAME, DIFFERENT = "load to the same model", "load differently"
ACCEPTED, BY_KEY, FAILED = "give manifests that the API accepts", "are rejected by key", "fail otherwise"
BOTH_REJECT, ONLY_REFERENCE_REJECTS = "are rejected by both", "are rejected only by the reference"
BUILT_IMAGE = f"example.com/built@sha256:{'0' * 64}"
KEY = re.compile(r"(name|(services|volumes|networks|secrets|configs)\.\S+): ")


class Placeholders(LocalFiles):
    """Also has the missing files of a project's secrets and configs."""

    def __init__(self, project):
        super().__init__(Path(project.directory), project.variables)
        resources = [*project.model.get("secrets", {}).values(), *project.model.get("configs", {}).values()]
        self.paths = {resource.get("file") for resource in resources}

    def read(self, path, max_bytes):
        placeholder = LocalTree(is_directory=False, files=[LocalFile("", b"placeholder")])
        return super().read(path, max_bytes) or (placeholder if path in self.paths else None)


def compare(folders):
    """Print every difference and rejection, and the counts. Return whether any file failed."""
    paths = sorted(path.resolve() for folder in folders for path in Path(folder).rglob("*.y*ml"))
    counts = Counter()
    options = ClusterOptions(nodes=0, controllers=(), scheduler=False)
    with tempfile.TemporaryDirectory() as scratch, InProcessCluster(Path(scratch), options) as cluster:
        for number, path in enumerate(paths):
            for outcome, details in _outcomes(path, Path(scratch, "volumes.json"), cluster, f"project-{number}"):
                counts[outcome] += 1
                if details:
                    print(f"{path} ({outcome})", *details, sep="\n    ")
    print(f"Of {len(paths)} files, the reference accepts {counts[SAME] + counts[DIFFERENT]}. Of these:")
    for outcome in (SAME, DIFFERENT, ACCEPTED, BY_KEY, FAILED):
        print(f"{counts[outcome]:6} {outcome}")
    print(
        f"Of the others, {counts[BOTH_REJECT]} {BOTH_REJECT}, and {counts[ONLY_REFERENCE_REJECTS]} only by the reference."
    )
    return bool(counts[DIFFERENT] or counts[FAILED] or counts[ONLY_REFERENCE_REJECTS])


def _outcomes(path, second_file, cluster, namespace):
    text = path.read_text(errors="replace")
    second_file.write_text(json.dumps({"volumes": dict.fromkeys(_named_volumes(text))}))
    variables = {"HOME": "/home/user", **_variables(text)}
    expected = run_reference(path.parent, [f"--file={path}", f"--file={second_file}"], variables)
    source = replace(local_source(), variables=variables, directory=str(path.parent))
    try:
        project = load_project({path.name: path.read_bytes(), str(second_file): second_file.read_bytes()}, source)
    except ComposeError as error:
        yield (BOTH_REJECT, [str(error)]) if isinstance(expected, str) else (DIFFERENT, [str(error)])
        return
    if isinstance(expected, str):
        yield ONLY_REFERENCE_REJECTS, [expected]
        return
    found = differences(expected, comparable(project.model))
    yield DIFFERENT if found else SAME, found
    yield _submit(project, cluster, namespace)


def _submit(project, cluster, namespace):
    images = {name: BUILT_IMAGE for name, service in project.model["services"].items() if "build" in service}
    try:
        translation = translate(project.model, namespace=namespace, images=images, local=Placeholders(project))
        text = json.dumps({"apiVersion": "v1", "kind": "List", "items": translation.manifests})
        raise_for_failures(cluster.run(lambda client: apply_manifests(client, text)))
    except WindlassError as error:
        lines = str(error).splitlines()
        names_keys = isinstance(error, TranslationError) and all(map(KEY.match, lines))
        return BY_KEY if names_keys else FAILED, lines
    return ACCEPTED, []


def _variables(text):
    """Return a value for the variables that are required, and for those that Coolify provides. It is also a port."""
    names = re.findall(r"\$\{?(SERVICE_\w+)", text) + re.findall(r"\$\{(\w+):?\?", text)
    return dict.fromkeys(names, "1234")


def _named_volumes(text):
    names = []
    with suppress(yaml.YAMLError, AttributeError, TypeError):  # then the reference rejects the file too
        for service in yaml.load(text, yaml.BaseLoader).get("services", {}).values():
            mounts = service.get("volumes", ())
            names += [
                mount.get("source", "") if isinstance(mount, dict) else mount.partition(":")[0] for mount in mounts
            ]
    return [name for name in names if re.fullmatch(r"\w[\w.-]*", name)]
