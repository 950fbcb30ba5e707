"""OCI indexes as Docker, BuildKit, Podman and skopeo write them: the right image gets the right name."""

import json
import platform

import pytest

from tests.support.saved_images import digest, entry, layer
from windlass_oci.archive import IMAGE_NAME, REF_NAME, ArchiveError, ImageArchive
from windlass_oci.platforms import describe


class Layout:
    def __init__(self, path):
        self.path, self.files = path, {}

    def blob(self, value, **descriptor):
        data = json.dumps(value).encode()
        self.files[f"blobs/sha256/{digest(data)}"] = data
        return {"digest": f"sha256:{digest(data)}", **descriptor}

    def image(self, name, *, listed=True, **descriptor):
        spec = dict(zip(("os", "architecture", "variant"), name.split("/"), strict=False))
        config = self.blob({**spec, "rootfs": {"diff_ids": []}})
        return self.blob({"config": config, "layers": []}, **({"platform": spec} if listed else {}), **descriptor)

    def read(self, *entries):
        self.files["index.json"] = json.dumps({"manifests": entries}).encode()
        self.path.write_bytes(layer(*(entry(name, data) for name, data in self.files.items())))
        with ImageArchive.opened(self.path, limit=1 << 20) as opened:
            return [(describe(image.platform), *image.names) for image in opened.images()]


@pytest.fixture
def layout(tmp_path, monkeypatch):
    monkeypatch.setattr(platform, "machine", lambda: "x86_64")
    return Layout(tmp_path / "image.tar")


EVERY_PLATFORM = [
    "linux/amd64/v3", "linux/amd64", "windows/amd64", "linux/arm/v6", "linux/arm/v7", "linux/arm64/v8", "linux/riscv64",
]  # fmt: skip
APP = {REF_NAME: "app:1"}


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(
    ("machine", "expected"),
    [
        ("x86_64", "linux/amd64"),
        ("aarch64", "linux/arm64/v8"),
        ("armv7l", "linux/arm/v7"),
        ("armv6l", "linux/arm/v6"),
        ("riscv64", "linux/riscv64"),
    ],
)
def test_the_best_platform_is_chosen(layout, monkeypatch, machine, expected, order):
    monkeypatch.setattr(platform, "machine", lambda: machine)
    names = EVERY_PLATFORM[::order]
    nested = layout.blob({"manifests": [layout.image(name) for name in names]}, annotations=APP)
    assert layout.read(nested) == [(expected, "app:1")]
    assert layout.read(*(layout.image(name, annotations=APP) for name in names)) == [(expected, "app:1")]


def test_attestations_signatures_and_artifacts_are_not_images(layout):
    config = layout.blob({"rootfs": {"diff_ids": ["sha256:0"]}})
    signature = layout.blob({}, mediaType="application/vnd.dev.cosign.simplesigning.v1+json")
    entries = [
        layout.image("unknown/unknown"),
        layout.image("linux", annotations={"vnd.docker.reference.type": "attestation-manifest"}),
        layout.blob({"config": layout.blob({}, mediaType="application/vnd.oci.empty.v1+json"), "layers": []}),
        layout.blob({"config": config, "layers": [signature]}),
        layout.image("windows/amd64", listed=False),
        layout.image("linux/amd64", listed=False, annotations=APP),
    ]
    assert layout.read(*entries) == [("linux/amd64", "app:1")]


def test_platforms_that_were_not_saved_are_skipped(layout):
    absent = {"digest": f"sha256:{'0' * 64}", "platform": {"os": "linux", "architecture": "amd64"}}
    index = layout.blob({"manifests": [absent, layout.image("linux/amd64/v2")]}, annotations=APP)
    assert layout.read(index) == [("linux/amd64/v2", "app:1")]


def test_the_index_is_used_where_manifest_json_names_another_platform(layout):
    config = layout.blob({"architecture": "arm64", "rootfs": {"diff_ids": []}})["digest"].replace(":", "/")
    layout.files["manifest.json"] = json.dumps([{"Config": f"blobs/{config}", "Layers": []}]).encode()
    assert layout.read(layout.image("linux/amd64", annotations=APP)) == [("linux/amd64", "app:1")]


def test_the_error_lists_the_platforms_of_the_archive(layout):
    with pytest.raises(ArchiveError, match=r"\(linux/x86_64\); it has images for linux/arm64/v8, windows/amd64$"):
        layout.read(layout.image("windows/amd64"), layout.image("linux/arm64/v8"))


def test_names(layout):
    annotations = [
        {IMAGE_NAME: "docker.io/library/app:v1.0", REF_NAME: "v1.0"},
        {REF_NAME: "localhost/app:2"},
        {REF_NAME: "v1.0"},
    ]
    ((_, *names),) = layout.read(*(layout.image("linux/amd64", annotations=one) for one in annotations))
    config = json.dumps({"os": "linux", "architecture": "amd64", "rootfs": {"diff_ids": []}}).encode()
    assert names == ["docker.io/library/app:v1.0", "localhost/app:2", f"import-{digest(config)[:12]}:v1.0"]
