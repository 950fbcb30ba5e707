"""Third-party add-ons with their real programs, on the one cluster of rig.py. Each test removes what it installs."""

import os
import shutil

import pytest

from tests.apps.addons.rig import APPS, attached, two_nodes


@pytest.fixture(scope="package")
def rig(tmp_path_factory):
    if kept := os.environ.get("ADDONS_RIG"):
        with attached(kept) as rig:
            yield rig
        return
    root = tmp_path_factory.mktemp("rig")
    with two_nodes(root) as rig:
        try:
            yield rig
        finally:
            rig.keep_logs(APPS / "logs/addons")
    shutil.rmtree(root)  # the images take gigabytes
