"""The file format of a bundle."""

import json
import tarfile
import zipfile

import pytest

from tests.support.bundles import HERE, placeholder_wheel, write_bundle
from tests.support.small_wheels import write_wheel
from windlass_cluster.wheelhouse import Platform, PluginWheels
from windlass_machines.bundling.images import SavedImages
from windlass_machines.embedded import contents
from windlass_machines.embedded.contents import MANIFEST, Bundle, Manifest
from windlass_machines.embedded.programs import BundleError

OTHER = Platform("aarch64", "3.99")


@pytest.fixture
def path(tmp_path):
    (tmp_path / "web.tar").write_bytes(b"layers of the image")
    plugin = PluginWheels("mine", "1", [], [write_wheel(tmp_path, "mine", "1")], [])
    image = SavedImages(tmp_path / "web.tar", ["web:1"], ["x86_64"])
    wheel = placeholder_wheel(tmp_path, "1.0")
    libraries = [write_wheel(tmp_path, "lib", "2")]
    return write_bundle(
        tmp_path / "site.bundle", wheel, "1.0", libraries, plugins=[plugin], images=[image], platforms=[HERE, OTHER]
    )


def test_tar_lists_the_files_and_python_finds_the_program(path):
    with tarfile.open(path) as tar:
        assert tar.extractfile("images/1.tar").read() == b"layers of the image"
    with zipfile.ZipFile(path) as program:
        assert "__main__.py" in program.namelist()


def test_a_changed_byte_is_found(path, tmp_path):
    path.write_bytes(path.read_bytes().replace(b"layers of the image", b"layers of the imagE"))
    bundle = Bundle.read(path)
    with pytest.raises(BundleError, match=r"damaged at images/1\.tar; copy it again"):
        bundle.verify()
    with pytest.raises(BundleError, match=r"damaged at images/1\.tar"):
        bundle.extract("images/1.tar", tmp_path)


def test_a_damaged_header_is_found(path):
    path.write_bytes(b"x" * 512 + path.read_bytes()[512:])
    with pytest.raises(BundleError, match=r"damaged at packages\.txt"):
        Bundle.read(path).verify()


def test_a_copy_that_ends_early_is_rejected(path):
    path.write_bytes(path.read_bytes()[:-100])
    with pytest.raises(BundleError, match="is incomplete"):
        Bundle.read(path)


def test_a_copy_that_ends_within_a_wheel_is_rejected(path):
    content = path.read_bytes()
    path.write_bytes(content[: content.index(b"layers of the image")])
    with pytest.raises(BundleError, match="is incomplete"):
        Bundle.read(path)


def test_a_later_format_is_rejected(tmp_path):
    with zipfile.ZipFile(tmp_path / "later.bundle", "w") as program:
        program.writestr(MANIFEST, json.dumps({"format": contents.FORMAT + 1}))
    with pytest.raises(BundleError, match="written by a later release"):
        Bundle.read(tmp_path / "later.bundle")


@pytest.mark.parametrize("name", ["../escaped", "wheels/../../escaped", "wheels/..", "/escaped"])
def test_no_file_is_extracted_outside_the_directory(tmp_path, name):
    (tmp_path / "content").write_text("text")
    with (tmp_path / "odd.bundle").open("wb") as file:
        contents.write_bundle(Manifest("1", "2.34", name, []), {name: tmp_path / "content"}, {}, file)
    (tmp_path / "out").mkdir()
    with pytest.raises(BundleError, match="invalid file name"):
        Bundle.read(tmp_path / "odd.bundle").extract(name, tmp_path / "out")
    assert not (tmp_path / "escaped").exists()


def test_an_installer_has_one_target_and_neither_plugins_nor_images(path, tmp_path):
    bundle = Bundle.read(path)
    target = bundle.manifest.target_for("aarch64", "3.99")
    with (tmp_path / "installer").open("wb") as file:
        bundle.write_installer([target], file)
    installer = Bundle.read(tmp_path / "installer")
    installer.verify()
    assert installer.manifest.targets == [target]
    assert sorted(installer.manifest.sha256) == [
        "packages.txt",
        "wheels/lib-2-py3-none-any.whl",
        "wheels/windlass_orchestrator-1.0-py3-none-any.whl",
    ]


@pytest.mark.parametrize(
    ("glibc", "problem"), [("2.34", ""), ("2.100", ""), ("2.9", "--glibc 2.9"), ("", "need glibc")]
)
def test_an_older_or_another_c_library_is_named(glibc, problem):
    found = Manifest("1", "2.34", "", []).find_glibc_problem(glibc)
    assert problem in found
    assert bool(found) == bool(problem)
