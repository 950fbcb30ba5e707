"""A base image of the local Docker is found by its ID."""

from windlass_images import local_docker
from windlass_images.building.bases import Bases
from windlass_images.building.cache import Cache, Entry


async def test_each_build_inspects_its_base_once_and_gets_the_current_image(tmp_path, monkeypatch):
    cache = Cache(tmp_path)
    for image_id in ("old", "new"):
        cache.save(["docker", image_id, "x86_64"], Entry(facts={"id": image_id}))
    responses = iter({"Id": image_id, "Os": "linux", "Architecture": "amd64"} for image_id in ("old", "new"))
    monkeypatch.setattr(local_docker, "inspect_image", lambda _name: next(responses))
    bases = Bases(cache, None, print)
    found = [(await bases.fetch("python:slim", "x86_64", pull=False)).facts["id"] for _ in range(2)]
    assert found == ["old", "new"]
