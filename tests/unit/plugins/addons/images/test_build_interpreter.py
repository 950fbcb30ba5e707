"""The Python that a project asks for, and the one that a base image has."""

import tarfile

import pytest

from tests.support.python_images import python_base, write_files
from tests.support.saved_images import entry, layer
from windlass_images.building.declarations import Declaration
from windlass_images.building.errors import BuildError
from windlass_images.building.installing.uv import uv_platform
from windlass_images.building.interpreter import find_interpreter
from windlass_images.building.packages import Package
from windlass_images.building.versions import python_versions
from windlass_images.image import Blob


def link(name, target):
    return entry(name, kind=tarfile.SYMTYPE, link=target)


@pytest.fixture
def find(tmp_path):
    return lambda *layers, **variables: find_interpreter(
        [Blob.stored(tar, tmp_path) for tar in layers], variables, "x86_64"
    )


@pytest.mark.parametrize(
    ("glibc", "expected"),
    [(36, "manylinux_2_36"), (26, "manylinux_2_17"), (45, "manylinux_2_40"), (None, "unknown-linux-musl")],
)
def test_wheels_are_chosen_for_the_c_library_of_the_image(find, glibc, expected):
    found = find(*python_base("3.13", glibc=glibc).layers, PYTHON_VERSION="3.13.2")
    assert (found.path, found.version) == ("/usr/local/bin/python3.13", "3.13.2")
    assert uv_platform(found) == f"x86_64-{expected}"


def test_the_path_is_searched_through_links_and_whiteouts(find):
    debian = layer(link("bin", "usr/bin"), entry("./usr/bin/python3.11"), link("usr/bin/python3", "/bin/python3.11"))
    lower = (*python_base().layers, debian)
    assert find(*lower).minor == 12
    assert find(*lower, PATH="/bin").path == "/usr/bin/python3.11"
    assert find(*lower, layer(entry("usr/.wh.local"))).minor == 11
    assert find(*lower, layer(entry("usr/local/bin/.wh..wh..opq"))).minor == 11


def test_a_virtual_environment_on_the_path_is_noticed(find):
    environment = layer(entry("opt/env/pyvenv.cfg"), link("opt/env/bin/python", "../../../usr/local/bin/python3"))
    found = find(*python_base().layers, environment, PATH="/opt/env/bin:/usr/local/bin")
    assert (found.path, found.outer_environment) == ("/usr/local/bin/python3.12", "/opt/env")


@pytest.mark.parametrize(
    ("files", "message"),
    [
        ([link("bin/python3", "python3")], "no `python3` on its PATH"),
        ([entry("bin/python3")], "the version of /bin/python3 is unknown"),
        ([entry("bin/python3"), entry("bin/python3.12")], "neither glibc nor musl"),
    ],
)
def test_an_unusable_base_image_is_explained(find, files, message):
    with pytest.raises(BuildError, match=message):
        find(layer(*files))


@pytest.mark.parametrize(
    ("required", "pinned", "expected"),
    [
        ("", "", "3.13"),
        (">=3.12", "", "3.12"),
        (">=3.8", "", "3.11"),
        ("~=3.12.3", "", "3.12"),
        (">=3.8,<3.11", "", "3.10"),
        ("==3.12.1", "", "3.12.1"),
        (">=3.12", "# comment\n3.14\n", "3.14"),
    ],
)
def test_the_default_base_image_has_the_projects_version(tmp_path, required, pinned, expected):
    write_files(tmp_path, {"pyproject.toml": f'[project]\nrequires-python = "{required}"', ".python-version": pinned})
    assert python_versions(Declaration(Package(tmp_path), tmp_path / "uv.lock"))[0] == expected


@pytest.mark.parametrize(
    ("lock", "files", "expected"),
    [
        ("poetry.lock", {"pyproject.toml": "tool.poetry.dependencies.python = '^3.10'"}, "3.11 3.12 3.13 3.14 3.10"),
        ("poetry.lock", {"pyproject.toml": "tool.poetry.dependencies.python = '~3.12'"}, "3.12"),
        ("poetry.lock", {"pyproject.toml": "tool.poetry.dependencies.python = '>=3.9,<3.11'"}, "3.10 3.9"),
        ("requirements.txt", {"pyproject.toml": "tool.poetry.dependencies.python = '^3.11'"}, "3.13 3.12 3.11 3.14"),
        ("Pipfile.lock", {"Pipfile": "requires.python_version = '3.10'"}, "3.10"),
    ],
)
def test_poetry_and_pipenv_state_the_version_in_their_own_way(tmp_path, lock, files, expected):
    versions = python_versions(Declaration(Package(write_files(tmp_path, files)), tmp_path / lock))
    assert [version for version in versions if int(version[2:]) <= 14] == expected.split()
