"""PostgreSQL under steady writes loses all three machines of its cluster, and comes back on a new one."""

import time

import pytest

from tests.apps.ledger import Writer
from tests.apps.postgres import CLAIM, MANIFEST, address_of, check_database, fill, wait_serving, write_image
from tests.support.machines import simulated_machines
from tests.support.restic import PASSWORD, create_repository

pytestmark = [pytest.mark.root, pytest.mark.zookeeper, pytest.mark.restic]
SCALE = 2


def test_the_database_survives_the_loss_of_all_machines(tmp_path):
    """Machine 1 fails first, so the last backup of the cluster is from a control plane that has joined."""
    image, repository = write_image(tmp_path), create_repository(tmp_path / "repository")
    (tmp_path / "password").write_text(PASSWORD)
    password = ("--password-file", tmp_path / "password")
    with simulated_machines(tmp_path, "process") as machines:
        machines("up")
        machines("run", 1, "images", "import", image)
        machines.cluster(1).kubectl("cordon", "machine1", "machine3")
        machines.cluster(1).kubectl("apply", "-f", "-", text=MANIFEST)
        machines("run", 1, "volumes", "repository", "add", "main", repository, *password)
        fill(machines, SCALE)
        machines("kill", 1)
        with Writer(address_of(2), SCALE) as writer:
            machines.cluster(2).wait(lambda: writer.last_before(time.time()) > 100)
            machines.cluster(2).wait(lambda: machines("run", 2, "get", "pods", check=False).returncode == 0)
            began = time.time()
            assert "warning" not in machines("run", 2, "volumes", "backup", CLAIM, "--timeout", "3m").stderr
            assert writer.error is None
            for number in (2, 3):
                machines("kill", number)
        moved = repository.rename(tmp_path / "mounted-elsewhere")

        machines("create", 4)
        options = ("--take-over", "--allow-partial", "--", "--node-ip", address_of(4)[0])  # the image comes later
        restored = machines("run", 4, "volumes", "restore-cluster", moved, *password, *options)
        print(restored.stderr, restored.stdout)
        machines("run", 4, "images", "import", image)
        wait_serving(machines, 4)
        count = check_database(machines, writer.last_before(began), 4)
        print(f"{count} transactions; {writer.last_before(began)} were required")
        assert len(machines.ensemble(4)["members"]) == len(machines.cluster(4).get("nodes")["items"]) == 1
        assert "warning" not in machines.cluster(4).windlass("volumes", "backup", CLAIM, "--timeout", "3m").stderr
