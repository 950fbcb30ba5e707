"""`windlass-postgres` with a backup repository in S3: one database has an archive, and the other only its volume."""

import base64
import subprocess
from contextlib import contextmanager
from datetime import datetime

import pytest

from tests.support.ingresses import make_secret
from tests.support.needs import unavailable
from tests.support.simulator.clients import expect, get, retry
from tests.support.simulator.databases import DATABASES, TABLE, VARIABLE, Database, image_archive, psql, push_image
from tests.support.simulator.files.servers import ADDRESS, PROGRAMS
from tests.support.simulator.rig import simulated_rig
from tests.support.waiting import is_listening, wait_until

pytestmark = [pytest.mark.root, pytest.mark.loop, pytest.mark.busybox, pytest.mark.zookeeper]
PORT = 9443
URL = f"s3:https://{ADDRESS}:{PORT}/backups"
KEYS = {"AWS_ACCESS_KEY_ID": "test-key-id", "AWS_SECRET_ACCESS_KEY": "test-secret-key"}
REPOSITORY = "/apis/backup.windlass.dev/v1/backuprepositories/main"


@contextmanager
def s3_server(folder):
    (folder / "served/backups").mkdir(parents=True)
    for name, value in make_secret(host=ADDRESS)["data"].items():
        (folder / name).write_bytes(base64.b64decode(value))
    options = (f"--addr={ADDRESS}:{PORT}", "--cert=tls.crt", "--key=tls.key", f"--auth-key={','.join(KEYS.values())}")
    with subprocess.Popen([PROGRAMS / "rclone", "serve", "s3", *options, "served"], cwd=folder) as server:
        try:
            wait_until(lambda: is_listening(PORT, ADDRESS))
            yield
        finally:
            server.kill()


def repository_options(rig):
    return f"--password-file={rig.world.password}", f"--ca-file={rig.world.shared}/s3/tls.crt"


@pytest.fixture(scope="module")
def rig(tmp_path_factory):
    if not image_archive():
        unavailable(f"needs {VARIABLE}")
    with (
        simulated_rig(tmp_path_factory.mktemp("postgres")) as rig,
        s3_server(rig.world.shared / "s3"),
        pytest.MonkeyPatch.context() as patch,
    ):
        rig.start(["postgres"], from_wheels=True)
        push_image(rig)
        for name, value in KEYS.items():
            patch.setenv(name, value)
        rig.operator.windlass("volumes", "repository", "add", "main", URL, *repository_options(rig), "--no-schedule")
        rig.operator.windlass("postgres", "create", "archived", "--instances=1", "--size=1Gi", "--repository=main")
        yield rig
        rig.print_state()


def test_a_restore_from_s3_has_exactly_the_rows_of_its_time(rig):
    database = Database(rig, "archived")
    database.wait_for_backup()
    database.query(f"{TABLE}; INSERT INTO writes VALUES (1), (2)")
    moment = datetime.now().astimezone().isoformat()
    database.query("DELETE FROM writes WHERE number = 1; INSERT INTO writes VALUES (3)")
    rig.operator.windlass("postgres", "restore", "archived", "past", f"--to-time={moment}")
    assert (Database(rig, "past").stored(), database.stored()) == ({1, 2}, {2, 3})
    rig.operator.windlass("postgres", "delete", "past", "--delete-data", "--yes")


def test_a_drill_fills_one_database_from_s3_and_one_from_the_backup_of_its_busy_volume(rig):
    rig.operator.windlass("postgres", "create", "plain", "--instances=2", "--size=1Gi")
    plain = Database(rig, "plain")
    with plain.writing():
        before = plain.stored()
        rig.operator.windlass("volumes", "backup", f"data-{plain.status()['primary']}")
    retry(lambda: expect(get(rig.operator, REPOSITORY)["status"].get("lastClusterBackupTime"), "no backup of objects"))
    after = plain.stored()
    archived = Database(rig, "archived")
    rig.operator.windlass("exec", archived.status()["primary"], "--", "pgbackrest", "check")

    machine = rig.world.new_machine("elsewhere")
    machine.python = rig.operator.python
    options = ("--drill", f"--allow-egress={ADDRESS}/32", "--", f"--node-ip={machine.host.address}")
    machine.windlass("volumes", "restore-cluster", URL, *repository_options(rig), *options)
    restored = {}
    for name in ("archived", "plain"):
        retry(lambda path: expect(get(machine, path)["status"].get("primary"), "no primary"), f"{DATABASES}/{name}")
        restored[name] = set(map(int, psql(machine, name, "SELECT number FROM writes")))
        assert psql(machine, name, "INSERT INTO writes VALUES (0) RETURNING number") == ["0"]
    assert restored["archived"] == archived.stored()
    assert before <= restored["plain"] <= after
