"""An image has no Compose, variable or secret file, whether or not an active service uses it."""

import pytest

from tests.support.python_images import write_files
from windlass_compose.builds import private_files
from windlass_compose.loading import load_project, local_source
from windlass_images.building.sources import select_files

WEB = "services:\n  web: {build: .}\n"
KEY = "secrets: {key: {file: private}}\n"
PROJECTS = {
    "inactive secret": {"compose.yaml": WEB + "  off: {image: a, profiles: [x], secrets: [key]}\n" + KEY},
    "inactive variables": {"compose.yaml": WEB + "  off: {image: a, profiles: [x], env_file: private}\n"},
    "long syntax": {"compose.yaml": WEB + "  off: {image: a, profiles: [x], env_file: [{path: private}]}\n"},
    "inactive labels": {"compose.yaml": WEB + "  off: {image: a, profiles: [x], label_file: [private]}\n"},
    "list of SSH keys": {"compose.yaml": WEB + "  other: {build: {context: a, ssh: [default, key=private]}}\n"},
    "mapping of SSH keys": {"compose.yaml": WEB + "  other: {build: {context: a, ssh: {key: private}}}\n"},
    "unused secret": {"compose.yaml": WEB + KEY},
    "variable": {"compose.yaml": WEB + "secrets: {key: {file: $KEY_FILE}}", ".env": "KEY_FILE=private"},
    "anchor": {"compose.yaml": "x-a: &a {file: private}\n" + WEB + "secrets: {key: {<<: *a}}"},
    "overridden": {"compose.yaml": WEB + KEY + "---\nsecrets: {key: {file: /dev/null}}"},
    "reset": {"compose.yaml": WEB + KEY + "---\nsecrets: !reset {}"},
    "included": {"compose.yaml": WEB + "include: [a/b.yml]", "a/b.yml": "secrets: {key: {file: ../private}}"},
    "included with its directory and variables": {
        "compose.yaml": WEB + "include: [{path: [a/b.yml], project_directory: ., env_file: a/settings}]",
        "a/b.yml": "secrets: {key: {file: $KEY_FILE}}",
        "a/settings": "KEY_FILE=private",
    },
    "secret of an extended file": {
        "compose.yaml": WEB + "  other: {extends: {file: a/b.yml, service: base}}",
        "a/b.yml": "services: {base: {image: a}}\nsecrets: {key: {file: ../private}}",
    },
    "another stage that does not load": {
        "compose.yaml": WEB,
        "compose.prod.yaml": "services: {web: {image: '${TAG:?}', env_file: ['${A:?}', private]}, db: 3}",
        "compose.broken.yaml": "[",
    },
    "a cycle in another stage": {
        "compose.yaml": WEB,
        "compose.prod.yaml": "include: [a/b.yml, missing.yml]",
        "a/b.yml": "include: [../compose.prod.yaml]\nsecrets: {key: {file: ../private}}",
    },
    "another context": {
        "compose.yaml": WEB + "  other: {build: a}",
        "a/compose.yaml": "secrets: {key: {file: ../private}}",
    },
}


def image_files(root):
    files = {str(root / "compose.yaml"): (root / "compose.yaml").read_bytes()}
    members = select_files(root, private_files(load_project(files, local_source(), name="shop")), print)
    return {name for name, member in members.items() if member == root / name}


@pytest.mark.parametrize("project", PROJECTS)
def test_only_the_code_is_in_the_image(tmp_path, project):
    assert image_files(write_files(tmp_path, {"main.py": "", "private": "A=1", **PROJECTS[project]})) == {"main.py"}


def test_a_secret_is_left_out_under_all_its_names(tmp_path):
    text = WEB + "secrets: {key: {file: link}, keys: {file: keys}}"
    root = write_files(tmp_path, {"main.py": "", "private": "", "keys/one": "", "stage.yml": text})
    (root / "link").symlink_to("private")
    (root / "twin").hardlink_to(root / "private")
    (root / "compose.yaml").symlink_to("stage.yml")
    assert image_files(root) == {"main.py"}


def test_a_config_stays_in_the_image(tmp_path):
    files = {"compose.yaml": WEB + "configs: {app: {file: app.ini}}", "app.ini": ""}
    assert image_files(write_files(tmp_path, files)) == {"app.ini"}
