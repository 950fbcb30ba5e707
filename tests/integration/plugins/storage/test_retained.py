"""A `local` volume that Windlass did not create: a purge names it, and a missing one is never created."""

import shutil

import pytest

from tests.integration.plugins.storage.test_moved import STATE, append
from windlass.apimachinery.names import RETAINED
from windlass.cli.local.datadir import DataDir
from windlass.errors import VolumeDriverError
from windlass_cluster.volumes import describe_retained, describe_volumes
from windlass_storage.local import LocalDriver

pytestmark = pytest.mark.root


async def test_a_retained_volume_is_named_while_it_exists(tmp_path):
    data_dir, directory = DataDir(tmp_path / "data"), tmp_path / "_data"
    driver = LocalDriver(str(data_dir.root / STATE))
    volume = {
        "metadata": {"name": "old", "annotations": {RETAINED: "it stays"}},
        "spec": {"local": {"path": str(directory)}},
    }
    directory.mkdir()
    await append(driver, volume, tmp_path / "target", "a")
    assert (describe_retained(data_dir), describe_volumes(data_dir)) == (["it stays"], [])
    shutil.rmtree(directory)
    with pytest.raises(VolumeDriverError, match="does not exist"):
        await append(driver, volume, tmp_path / "target", "b")
    assert describe_retained(data_dir) == []
