"""Odd images give a container the same files and settings on the process runtime as on containerd."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest

from tests.reference.odd_images import IMAGES, OLD
from tests.support.containerd import running_containerd, started_driver
from tests.support.registries import fake_registry, manifest_of, sha256
from tests.support.saved_images import ARCHITECTURE
from windlass import RuntimeDriverError
from windlass.testing.conformance.runtime_subject import RuntimeSubject
from windlass.testing.dockerd import busybox_layer
from windlass_runtime.process.driver import build

pytestmark = [pytest.mark.root, pytest.mark.containerd, pytest.mark.busybox]
REJECTED = ["rejected"]
KNOWN = {
    "sparse-gnu": (REJECTED, "GNU tar's old sparse format"),
    "contiguous": (REJECTED, "contiguous files"),
    "hard-link-to-lower-layer": (REJECTED, "hard links to lower layers"),
    "implied-directories": (["/t directory 755 0:0 0:0 time=now"], "can keep its earlier time"),
    "user-with-group": (["uid=1000 gid=0 groups=0"], "ignores the group in `USER`"),
}
"""The lines that only containerd gives for an image, and the words for that in docs/reference/images.md."""
REJECTED_BY_BOTH = {"truncated", "name-too-long", "hard-link-to-nothing", "user-is-a-number", "entrypoint-is-a-string"}
SCRIPT = r"""
id; pwd; busybox env | busybox sort; busybox stat -c '%n %a %u' /
[ ! -e /t ] || busybox find /t -xdev | busybox sort | while read -r path; do
    busybox stat -c '%N %F %a %u:%g %t:%T time=%Y,%y.' "$path" | busybox tr '\200-\377' '?'
    [ -d "$path" ] || busybox stat -c 'links=%h' "$path"
    [ ! -f "$path" ] || busybox md5sum <"$path"
    [ ! -b "$path" ] || busybox head -c 1 "$path" 2>&1 >/dev/null
done 2>/dev/null
echo done
"""
pods = RuntimeSubject()


def push(registry, name, base):
    odd = IMAGES[name]
    layers = [base, *odd.layers]
    settings = ", ".join(filter(None, [f'"Cmd": {json.dumps(["/bin/sh", "-c", SCRIPT])}', odd.settings]))
    rootfs = json.dumps({"type": "layers", "diff_ids": [sha256(tar) for tar in layers]})
    fields = [f'"os": "linux", "architecture": "{ARCHITECTURE}", "rootfs": {rootfs}, "config": {{{settings}}}', odd.top]
    # The name gives each image its own id. containerd reports the first digest that it has for an id.
    config = f'{{"author": "{name}", {", ".join(filter(None, fields))}}}'.encode()
    blobs = [base, *map(odd.pack, odd.layers)]
    registry.content |= {sha256(blob): blob for blob in (config, *blobs)}
    registry.put(odd.manifest(manifest_of(config, blobs)), name)
    return f"{registry.host}/odd:{name}"


def without_recent_times(line):
    """Hide the times of unpacking, which directories without an entry have."""
    return re.sub(r"time=(\d+),.*", lambda found: "time=now" if int(found[1]) > OLD * 1.5 else found[0], line)


async def observe(driver, sandbox_id, name, image):
    try:
        await driver.pull_image(image)
        container = await pods.run(driver, sandbox_id, replace(pods.container(name=name), image=image, command=None))
    except RuntimeDriverError as error:
        print(f"{name}: {error}")
        return REJECTED
    lines = (await pods.output_of(driver, container)).splitlines()
    return [(await driver.container_status(container)).image_ref, *map(without_recent_times, lines)]


async def observe_all(driver, images):
    sandbox_id = await driver.run_pod_sandbox(pods.sandbox())
    try:
        return {name: await observe(driver, sandbox_id, name, image) for name, image in images.items()}
    finally:
        await driver.remove_pod_sandbox(sandbox_id)


async def test_odd_images_match_containerd(tmp_path):
    async with fake_registry() as registry:
        registry.intercept = registry.serve_with_type
        base = busybox_layer()
        images = {name: push(registry, name, base) for name in IMAGES}
        settings = {"plain_http": [registry.host], "proxy": ""}
        process = build({"state_dir": tmp_path / "state", "image_registries": settings})
        await process.start()
        try:
            ours = await observe_all(process, images)
        finally:
            await process.close()
        with running_containerd() as daemon:
            async with started_driver(daemon, image_registries=settings) as containerd:
                theirs = await observe_all(containerd, images)
    differences = {
        name: [line for line in theirs[name] if line not in ours[name]] for name in images if ours[name] != theirs[name]
    }
    details = "\n".join(f"{name}:\n  {ours[name]}\n  {theirs[name]}" for name in differences)
    assert differences == {name: lines for name, (lines, _) in KNOWN.items()}, details
    assert {name for name, lines in ours.items() if lines[-1] != "done"} == REJECTED_BY_BOTH


@pytest.mark.parametrize("words", [words for _, words in KNOWN.values()])
def test_differences_are_documented(words):
    assert words in " ".join((Path(__file__).parents[2] / "docs/reference/images.md").read_text().split())
