"""Parts of the cluster's registry, in states that a running API server reaches only by chance."""

import asyncio
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from windlass import NotFoundError
from windlass.client import HttpRequest
from windlass.errors import HIDDEN_OBJECTS
from windlass_images.image import digest_of
from windlass_images.references import PushedReference
from windlass_images.server import activation, replicas
from windlass_images.server.blobs import Blobs
from windlass_images.server.usage import find_references

DIGEST = digest_of(b"layer")


def test_a_server_without_a_data_directory_has_no_registry():
    server = SimpleNamespace(data_dir=None)
    assert (activation.build_routes(server), activation.build_maintenance(server)) == (None, None)


async def test_only_valid_names_are_references():
    listed = f'["windlass.internal/shop/web:1", "windlass.internal/shop/{"x" * 200}"]'.encode()
    client = AsyncMock(**{"list.return_value": {"items": []}, "raw.return_value": SimpleNamespace(body=listed)})
    assert await find_references(client, "shop") == {PushedReference("shop", "web", "1")}


async def test_no_image_counts_as_unused_while_workloads_are_hidden():
    error = NotFoundError("the kind is not served")
    client = AsyncMock(**{"list.return_value": {"items": []}, "raw.side_effect": error})
    assert await find_references(client, "shop") == set()
    error.has_cause = lambda cause: cause == HIDDEN_OBJECTS
    with pytest.raises(NotFoundError):
        await find_references(client, "shop")


async def test_no_image_counts_as_unused_while_releases_are_hidden():
    error = NotFoundError("the kind is not served")
    client = AsyncMock(**{"list.side_effect": error, "raw.return_value": SimpleNamespace(body=b"")})
    assert await find_references(client, "shop") == set()
    error.has_cause = lambda cause: cause == HIDDEN_OBJECTS
    with pytest.raises(NotFoundError):
        await find_references(client, "shop")


async def test_a_blob_is_fetched_once_and_then_no_peer_is_contacted(tmp_path, monkeypatch):
    async def chunks():
        yield b"layer"

    download = Mock(side_effect=lambda *_: nullcontext(SimpleNamespace(chunks=chunks())))
    monkeypatch.setattr(replicas, "send", AsyncMock())
    monkeypatch.setattr(replicas, "responding", download)
    server = Mock(**{"peers.return_value": nullcontext({"https://peer": "peer"})})
    blobs, fetcher = Blobs(tmp_path, "owner", {"reserve_bytes": 0}), replicas.Replicas(server)
    assert await asyncio.gather(*(fetcher.fetch(blobs, [DIGEST]) for _ in range(3))) == [[], [], []]
    download.assert_called_once_with("peer", HttpRequest("GET", f"/v2/_replicas/owner/{DIGEST}"))
    assert (blobs.path(DIGEST).read_bytes(), blobs.missing([DIGEST])) == (b"layer", [])
    server.peers.reset_mock()
    assert await fetcher.fetch(blobs, [DIGEST]) == []
    server.peers.assert_not_called()
