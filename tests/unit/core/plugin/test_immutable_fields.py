"""`immutable=True` in the schema of a plugin's kind."""

import pytest

from tests.support.api_server import serving
from windlass.apimachinery.immutability import immutable_changes
from windlass.config import PLUGINS_VARIABLE
from windlass.kinds import Int, ListOf, MapOf, Nested, ObjectSchema, Str


class Disk(ObjectSchema):
    name = Str("")
    size_gib = Int("", immutable=True)


class Spec(ObjectSchema):
    region = Str("", immutable=True)
    note = Str("")
    zones = ListOf("", Str(""), immutable=True)
    disks = ListOf("", Disk, list_type="map", list_map_keys=("name",))
    spares = ListOf("", Disk)
    pools = MapOf("", Disk)
    fallback = Nested("", lambda: Spec)


A1, A2, B2 = {"name": "a", "sizeGib": 1}, {"name": "a", "sizeGib": 2}, {"name": "b", "sizeGib": 2}


@pytest.mark.parametrize(
    ("old", "new", "paths"),
    [
        ({"region": "a", "note": "x"}, {"region": "a", "note": "y"}, []),
        ({}, {"region": "a"}, []),
        ({"region": "a"}, {"region": "b"}, ["region"]),
        ({"region": "a"}, {}, ["region"]),
        ({"zones": ["a"]}, {"zones": ["a", "b"]}, ["zones"]),
        ({"fallback": {"region": "a"}}, {}, ["fallback.region"]),
        ({"disks": [A1, B2]}, {"disks": [B2]}, []),
        ({"disks": [A1]}, {"disks": [B2, A2]}, ["disks[1].sizeGib"]),
        ({"spares": [A1]}, {"spares": [A2, B2]}, ["spares[0].sizeGib"]),
        ({"pools": {"x": A1, "y": A1}}, {"pools": {"x": A2, "z": A2}}, ["pools[x].sizeGib"]),
    ],
)
def test_changes(old, new, paths):
    assert [error.field for error in immutable_changes(Spec, new, old)] == paths


PLUGIN = """
from windlass import hookimpl
from windlass.kinds import ApiObject, KindDefinition, Str

class Bucket(ApiObject):
    region = Str("", immutable=True)
    note = Str("")

@hookimpl
def register_kinds():
    return [KindDefinition("example.org", "v1", "Bucket", "buckets", "bucket", False, Bucket)]
"""


async def test_the_api_rejects_a_change(tmp_path, monkeypatch):
    (tmp_path / "buckets.py").write_text(PLUGIN)
    monkeypatch.setenv(PLUGINS_VARIABLE, str(tmp_path))
    path = "/apis/example.org/v1/buckets"
    bucket = {"apiVersion": "example.org/v1", "kind": "Bucket", "metadata": {"name": "b"}, "region": "north"}
    async with serving(tmp_path / "data", "memory") as server:
        await server.ok("POST", path, bucket)
        await server.ok("PUT", f"{path}/b", bucket | {"note": "changed"})
        response = await server.call("PUT", f"{path}/b", bucket | {"region": "south"})
    assert response.status == 422
    assert b'region: Invalid value: \\"south\\": field is immutable' in response.body
