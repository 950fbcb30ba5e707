"""The example with which docs/manifests/addons.md opens, on simulated pods and with a chart that Helm generates."""

import os

from tests.apps.addons.rig import APPS
from tests.support.manual import Shell

CHART = "reloader --repo https://stakater.github.io/stakater-charts"


def test_a_chart_is_installed_with_its_defaults(windlass_cluster, tmp_path):
    environment = {**os.environ, "HOME": str(tmp_path), "PATH": f"{APPS}/helm4/bin:{os.environ['PATH']}"}
    shell = Shell(environment, tmp_path, replacements={CHART: "./reloader --set fullnameOverride=reloader-reloader"})
    shell.run("helm create reloader")
    shell.follow_example("manifests/addons.md")
