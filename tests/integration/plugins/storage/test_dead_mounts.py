"""A volume whose file server is down. A FUSE mount that nothing serves blocks every request in the same way."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.needs import unavailable_if

pytestmark = [pytest.mark.root, unavailable_if(not Path("/dev/fuse").exists(), "needs FUSE")]
UNPUBLISH = """
import asyncio, os, sys
from windlass.plugin.hostfs import mounts
from windlass_storage.binding import unpublish

target = sys.argv[1]
device = os.open("/dev/fuse", os.O_RDWR)
mounts.mount("dead", target, "fuse", data=f"fd={device},rootmode=40000,user_id=0,group_id=0")
assert mounts.mounted_kind(target) == "fuse"
asyncio.run(unpublish(target))
"""


def test_it_is_unmounted_without_a_request_to_its_server(tmp_path):
    (tmp_path / "volume").mkdir()
    # In a mount namespace of its own, the mount can block no other program.
    command = ["unshare", "--mount", "--propagation=private", sys.executable, "-c", UNPUBLISH, tmp_path / "volume"]
    subprocess.run(command, check=True, timeout=120)
    assert not (tmp_path / "volume").exists()
