"""Runs the runtime conformance suite with crun, or with the program in `$OCI_RUNTIME`."""

import os
import shutil

import pytest
from windlass_oci_runtime.plugin import build

from windlass import NodeContext
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.testing.conformance.runtime import RuntimeConformance
from windlass.testing.dockerd import busybox_path

PROGRAM = os.environ.get("OCI_RUNTIME", "crun")


@pytest.mark.skipif(not can(Ability.CONTAINERS), reason="needs root")
@pytest.mark.skipif(not (shutil.which(PROGRAM) and busybox_path()), reason=f"needs {PROGRAM} and a static busybox")
class TestOci(RuntimeConformance):
    follows_runc = True

    @pytest.fixture
    async def driver(self, tmp_path):
        driver = build(NodeContext(config={"program": PROGRAM}, state_dir=tmp_path / "state"))
        await driver.start()
        await self.import_busybox(driver, tmp_path)
        yield driver
        await driver.close()
