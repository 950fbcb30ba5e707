"""Each scenario has its stated result on Slurm and on Windlass."""

import os
from pathlib import Path

import pytest
import yaml

from tests.reference.slurm.daemons import running_slurm
from tests.reference.slurm.sides import Slurm, Windlass
from tests.support.cluster import Cluster
from tests.support.python_images import write_files
from tests.support.run_user import RunUser
from windlass.testing.ports import free_port

pytestmark = [pytest.mark.root, pytest.mark.busybox]

SCENARIOS = yaml.safe_load(Path(__file__).with_name("scenarios.yaml").read_bytes())
PROLOGUE = """\
#!/bin/sh
INDEX=$SLURM_ARRAY_TASK_ID$WINDLASS_INDEX
COUNT=$SLURM_ARRAY_TASK_COUNT$WINDLASS_COUNT
idle() { echo the script is ready; while :; do sleep 1; done; }
"""


@pytest.fixture(scope="module", params=["sbatch", "windlass"])
def side(request, tmp_path_factory):
    if request.param == "sbatch":
        with running_slurm() as environment:
            yield Slurm(environment)
        return
    home = tmp_path_factory.mktemp("windlass")
    environment = os.environ | {"KUBECONFIG": str(home / "data/admin.kubeconfig")}
    cluster = Cluster(home / "data", free_port(), environment, runtime="process")
    try:
        cluster.up()
        with cluster.temporary_namespace() as namespace:
            yield Windlass(RunUser(cluster, namespace, home))
    finally:
        cluster.down("--purge")


@pytest.mark.parametrize("name", SCENARIOS)
def test_scenario(side, name, tmp_path):
    scenario = SCENARIOS[name] | SCENARIOS[name].get(side.name, {})
    inputs = {"requirements.txt": "", "job.sh": f"{PROLOGUE}{scenario['script']}\n"}
    project = write_files(tmp_path / "project", inputs)
    (project / "job.sh").chmod(0o755)

    with side.submit(scenario.get("options", "").split(), project, tmp_path / "log") as client:
        if "action" in scenario:
            client.wait_for("the script is ready")
            getattr(side, scenario["action"])()
        code = side.result(client)

    results = [path for path in project.rglob("*") if path.is_file() and path.name not in inputs]
    files = {str(path.relative_to(project)): " ".join(path.read_text().split()) for path in results}
    assert (code, files) == (scenario["code"], scenario["files"]), client.log.read_text()
