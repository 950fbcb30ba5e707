"""SQLite on a file system that fills up."""

import subprocess

import pytest

from tests.support.api_server import serving

CONFIGMAPS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture
def disk(tmp_path):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", tmp_path], check=True)
    yield tmp_path
    subprocess.run(["umount", "--lazy", tmp_path], check=True)


@pytest.mark.root
async def test_the_server_is_not_ready_while_the_disk_is_full(disk):
    async with serving(disk) as server:
        with pytest.raises(OSError, match="No space left"):
            (disk / "filler").write_bytes(bytes(32 << 20))
        assert "[-]store failed: the disk of" in await server.text("/readyz")
        for number in range(32):  # the write-ahead log may have room for a few
            body = {"metadata": {"name": f"c{number}"}, "data": {"a": "x" * 1_000_000}}
            if (response := await server.call("POST", CONFIGMAPS, body)).status != 201:
                break
        assert response.status == 503
        (disk / "filler").unlink()
        assert await server.text("/readyz") == "ok"
        await server.ok("POST", CONFIGMAPS, body)
