"""`windlass bundle`, with a folder of small wheels as its index."""

import tarfile

import pytest

from tests.support.bundles import placeholder_wheel
from tests.support.command_line import run_windlass
from tests.support.registries import docker_registry, packed
from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.small_wheels import write_wheel
from windlass_cluster import wheelhouse
from windlass_machines.embedded.contents import Bundle
from windlass_oci.content import ImageArchive

BOTH = ["--platform=linux/amd64", "--platform=arm64", "--python=3.14"]


@pytest.fixture
def bundle(tmp_path):
    index = tmp_path / "index"
    index.mkdir()
    write_wheel(index, "pip", "99")
    write_wheel(index, "on-linux", "1")
    for version in ("1", "2"):
        for machine in ("x86_64", "aarch64"):
            write_wheel(index, "compiled", version, tag=f"cp314-cp314-manylinux2014_{machine}")
    source = placeholder_wheel(
        tmp_path,
        "1.0",
        "compiled",
        "on-linux; sys_platform == 'linux'",
        "absent; python_version < '3.14'",
        lock="compiled==1",
    )

    def run(*options):
        return run_windlass(["bundle", source, "--no-index", "-f", index, "-o", tmp_path / "site.bundle", *options])

    return run


def image_archive(path, name="web:1"):
    path.write_bytes(docker_archive(Saved([layer(entry("file", b"text"))], [name] if name else [], {"Cmd": ["sh"]})))
    return path


def test_a_bundle_has_each_platforms_wheels_and_the_images(bundle, tmp_path):
    result = bundle(*BOTH, "--image", image_archive(tmp_path / "web.tar"))

    assert result.exit_code == 0, result.output
    assert "warning: the bundle lacks web:1 for linux/" in result.stderr
    with tarfile.open(tmp_path / "site.bundle") as tar:
        assert sorted(tar.getnames()) == [
            "images/1.tar",
            "packages.txt",
            "wheels/compiled-1-cp314-cp314-manylinux2014_aarch64.whl",
            "wheels/compiled-1-cp314-cp314-manylinux2014_x86_64.whl",
            "wheels/on_linux-1-py3-none-any.whl",
            "wheels/pip-99-py3-none-any.whl",
            "wheels/windlass_orchestrator-1.0-py3-none-any.whl",
        ]


def test_a_plugin_has_one_version_on_all_platforms_and_only_the_libraries_that_windlass_lacks(bundle, tmp_path):
    index = tmp_path / "index"
    write_wheel(index, "extra", "1")
    for version, machine in (("1", "x86_64"), ("1", "aarch64"), ("2", "aarch64")):
        tag = f"cp314-abi3-manylinux_2_28_{machine}"
        write_wheel(index, "mine", version, "compiled", 'extra; extra == "more"', tag=tag, plugin="")

    result = bundle(*BOTH, "--plugin=mine[more]")

    assert result.exit_code == 0, result.output
    (plugin,) = Bundle.read(tmp_path / "site.bundle").manifest.plugins
    assert (plugin.version, plugin.extras, len(plugin.own)) == ("1", ["more"], 2)
    assert plugin.libraries == ["wheels/extra-1-py3-none-any.whl"]


@pytest.mark.parametrize(
    ("requirements", "source", "error"),
    [
        (["compiled>=2"], "", "Windlass's environment has compiled 1"),
        ([], None, "mine 1 is not a plugin"),
        (["windlass-orchestrator>=2"], "", "environment has windlass-orchestrator 1.0"),
    ],
)
def test_a_plugin_that_the_site_could_not_install_is_rejected(bundle, tmp_path, requirements, source, error):
    result = bundle("--python=3.14", "--plugin", write_wheel(tmp_path, "mine", "1", *requirements, plugin=source))
    assert result.exit_code == 1
    assert error in result.stderr
    assert list(tmp_path.glob("*site.bundle*")) == []


def test_plugins_that_a_cluster_cannot_store_are_rejected(bundle, tmp_path, monkeypatch):
    monkeypatch.setattr(wheelhouse, "MAX_STORED_BYTES", 100)
    result = bundle("--python=3.14", "--plugin", write_wheel(tmp_path, "mine", "1", plugin=""))
    assert "cluster stores at most" in result.stderr


@pytest.mark.parametrize(
    ("option", "error"),
    [
        ("--platform=windows/amd64", "use linux/amd64 or linux/arm64"),
        ("--python=3.13", "use 3.14 or a later one"),
        ("--python=3.15", "no wheel of compiled was found for Python 3.15"),
        ("--image=missing.tar", "No such file"),
        ("--image=web@sha256:0", "found only by its tag"),
    ],
)
def test_bad_options_are_named(bundle, option, error):
    result = bundle(option)
    assert result.exit_code == 1
    assert error in result.stderr


@pytest.mark.registry
def test_an_image_is_pulled_by_its_name_and_must_have_the_platform(bundle, tmp_path, monkeypatch):
    image = Saved([layer(entry("file", b"text"))], architecture="arm64")
    with docker_registry(tmp_path / "registry", needs_password=False) as registry:
        monkeypatch.setenv("SSL_CERT_FILE", str(registry.ca_file))
        name = registry.push("web", "latest", image.image_config, [packed(tar) for tar in image.layers])
        untagged = name.removesuffix(":latest")
        assert "cannot get" in bundle("--platform=amd64", "--python=3.14", "--image", untagged).stderr
        result = bundle("--platform=arm64", "--python=3.14", "--image", untagged)

    assert result.exit_code == 0, result.output
    path = Bundle.read(tmp_path / "site.bundle").extract("images/1.tar", tmp_path)
    with ImageArchive.opened(path, limit=1 << 20, machine="aarch64") as archive:
        assert [list(found.names) for found in archive.images()] == [[name]]


def test_an_image_without_a_name_is_rejected(bundle, tmp_path):
    assert "an image has no name" in bundle("--image", image_archive(tmp_path / "web.tar", "")).stderr


def test_two_images_of_one_name_and_platform_are_rejected(bundle, tmp_path):
    first, second = image_archive(tmp_path / "1.tar"), image_archive(tmp_path / "2.tar", "docker.io/library/web:1")
    assert "more than one --image has web:1" in bundle("--image", first, "--image", second).stderr


def test_another_file_is_not_overwritten(bundle, tmp_path):
    (tmp_path / "site.bundle").write_text("notes")
    assert "exists and is not a bundle" in bundle().stderr
    assert (tmp_path / "site.bundle").read_text() == "notes"
