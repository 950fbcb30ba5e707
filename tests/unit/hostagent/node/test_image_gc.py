"""Which images go."""

import pytest

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import Image
from windlass.testing.clock import FakeClock
from windlass_hostagent.eviction.image_gc import (
    MIN_AGE_SECONDS,
    ImageGarbageCollector,
    ImageGcPolicy,
    bytes_to_free,
    choose_images,
)
from windlass_hostagent.stats.sample import FilesystemSample, MemorySample, NodeSample

IMAGES = [Image("a", ("a:1",), 10), Image("b", ("b:1",), 20), Image("c", ("c:1",), 30), Image("p", (), 99, pinned=True)]


def sample(available):
    disk = FilesystemSample("/", 1000, available, 1000 - available, 0, 0)
    return NodeSample(0.0, 0, MemorySample(1, 1), disk, disk, 1, 1)


@pytest.mark.parametrize(("available", "wanted"), [(500, 0), (151, 0), (150, 50), (0, 200)])
def test_how_much(available, wanted):
    assert bytes_to_free(sample(available), ImageGcPolicy()) == wanted


@pytest.mark.parametrize(
    ("in_use", "wanted", "expected"),
    [(set(), 5, ["b"]), (set(), 25, ["b", "a"]), ({"b"}, 25, ["a", "c"]), ({"b:1", "a"}, 1000, ["c"]), (set(), 0, [])],
)
def test_least_recently_used_images_are_removed_first(in_use, wanted, expected):
    used = {"a": 200.0, "b": 100.0, "c": 300.0}
    assert [i.id for i in choose_images(IMAGES, in_use, used, 1000.0, wanted)] == expected


def test_a_new_image_has_two_minutes():
    assert choose_images(IMAGES, set(), {"a": 950.0, "b": 950.0}, 1000.0, 99) == []


@pytest.mark.parametrize(
    ("reason", "freed", "expected"), [("RuntimeError", 50, ["b:1", "c:1"]), ("RuntimeUnavailable", 0, [])]
)
async def test_only_a_runtime_that_does_not_respond_stops_the_collection(reason, freed, expected):
    removed = []

    class Runtime:
        async def list_images(self):
            return IMAGES

        async def list_containers(self):
            return []

        async def remove_image(self, name):
            if name == "a:1":
                raise RuntimeDriverError("a container is using the image", reason=reason)
            removed.append(name)

    clock = FakeClock()
    collector = ImageGarbageCollector(Runtime(), clock, lambda: None, ImageGcPolicy())
    await collector.collect(0)
    clock.jump(-86400)  # it does not make the images young
    await clock.advance(MIN_AGE_SECONDS)
    assert await collector.collect(1000) == freed
    assert removed == expected
