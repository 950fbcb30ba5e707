"""`windlass-postgres` with the real Patroni, installed from its wheel. bench/machine_loss.py has the faults under load.

The tests share one cluster, and build on each other.
"""

import gzip
import hashlib
import json
import time
from datetime import datetime

import pytest

from tests.support.needs import unavailable
from tests.support.simulator.clients import NotYetError, by_name, expect, get, request, retry
from tests.support.simulator.databases import DATABASES, VARIABLE, Database, image_archive, psql, push_image
from tests.support.simulator.rig import simulated_rig
from tests.support.simulator.world import at_once

pytestmark = [pytest.mark.root, pytest.mark.loop, pytest.mark.busybox, pytest.mark.zookeeper]
PODS = "/api/v1/namespaces/default/pods"
CLAIMS = "/api/v1/namespaces/default/persistentvolumeclaims"
REPOSITORY = "/apis/backup.windlass.dev/v1/backuprepositories/main"
LEASE_SECONDS = 20


@pytest.fixture(scope="module")
def rig(tmp_path_factory):
    if not image_archive():
        unavailable(f"needs {VARIABLE}")
    with simulated_rig(tmp_path_factory.mktemp("postgres")) as rig:
        rig.start(["postgres"], from_wheels=True)
        push_image(rig)
        options = (f"--password-file={rig.world.password}", "--no-schedule")
        rig.operator.windlass("volumes", "repository", "add", "main", rig.world.repository, *options)
        yield rig
        rig.print_state()


def change(rig, database, **spec):
    request(rig.operator, "PATCH", database.path, {"spec": spec})
    retry(database.check_complete)


def wait_for_problem(rig, reason, *, is_present=True):
    def check():
        reasons = [problem["reason"] for problem in get(rig.operator, "/windlass.dev/diagnosis")["problems"]]
        expect((reason in reasons) == is_present, f"the problems are {reasons}")

    retry(check)


def test_the_guide(rig):
    install = "windlass plugins install --cluster /path/to/clone/plugins/addons/postgres"
    rig.shell(rig.world.shared, {install: "true"}).follow_example("manifests/postgres.md")


def test_a_client_needs_tls_and_can_verify_the_server(rig):
    database = Database(rig, "shop")
    authority = rig.world.shared / "ca.crt"
    authority.write_text(database.environment["DATABASE_CA"])
    assert database.query("SELECT current_user", PGSSLMODE="verify-full", PGSSLROOTCERT=str(authority)) == ["app"]
    for variables, message in (
        ({"PGSSLMODE": "disable"}, "no pg_hba.conf entry"),
        ({"PGPASSWORD": "wrong"}, "password authentication failed"),
        ({"PGUSER": "postgres"}, "requires a valid client certificate"),
    ):
        with pytest.raises(NotYetError, match=message):
            database.query("SELECT 1", **variables)


def test_a_changed_setting_and_a_new_image_switch_over(rig):
    database = Database(rig, "shop")
    primaries = [database.status()["primary"]]
    with database.writing():
        request(rig.operator, "PATCH", database.path, {"spec": {"parameters": {"max_connections": "150"}}})
        retry(lambda: expect(database.query("SHOW max_connections") == ["150"], "the setting has no effect"))
        retry(lambda: expect(database.status().get("primary", primaries[0]) != primaries[0], "no switchover"))
        retry(database.check_complete)
    primaries.append(database.status()["primary"])
    rig.operator.windlass("images", "push", image_archive(), "newer:1")
    with database.writing():
        rig.operator.windlass("postgres", "upgrade", "shop", "--image=windlass.internal/default/newer:1")
    assert database.status()["primary"] != primaries[1]
    assert all("/newer" in pod["spec"]["containers"][0]["image"] for pod in by_name(rig.operator, PODS).values())


def test_an_outage_of_the_api_does_not_stop_commits(rig):
    database = Database(rig, "shop")
    started = database.query("SELECT pg_postmaster_start_time()")
    with database.writing():
        at_once(rig.machines, lambda machine: machine.windlass("down", "--keep-pods", "--keep-store"))
        time.sleep(2 * LEASE_SECONDS)
        assert database.query("SELECT pg_is_in_recovery()") == ["f"]
        at_once(rig.machines, lambda machine: machine.windlass("up"))
        retry(database.check_complete)
    assert database.query("SELECT pg_postmaster_start_time()") == started


def test_without_a_standby_no_commit_is_acknowledged(rig):
    database = Database(rig, "shop")
    standbys = [entry for entry in database.status()["instances"] if entry["state"] == "Standby"]
    with database.writing() as times:
        for entry in standbys:
            rig.operator.windlass("cordon", entry["node"])
            rig.operator.windlass("delete", "pod", entry["name"])
        wait_for_problem(rig, "WritesWait")
        count = len(times)
        assert "Commits wait" in rig.operator.windlass("why", "postgres/shop", check=False)
        time.sleep(3)
        assert len(times) == count
        rig.operator.windlass("uncordon", *(entry["node"] for entry in standbys))
    retry(database.check_complete)


def test_a_dump_is_imported_whole_or_not_at_all(rig):
    machine = rig.operator
    shared = rig.world.shared
    machine.windlass("postgres", "dump", "shop", shared / "shop.dump")
    machine.windlass("postgres", "create", "copy", "--instances=1", "--size=1Gi")
    machine.windlass("postgres", "import", "copy", shared / "shop.dump")
    copy = Database(rig, "copy")
    assert copy.stored() == Database(rig, "shop").stored()
    (shared / "bad.sql").write_text("DELETE FROM writes; SELECT mistake;")
    assert "the import has failed" in machine.windlass("postgres", "import", "copy", shared / "bad.sql", check=False)
    assert copy.stored()
    (shared / "good.sql.gz").write_bytes(gzip.compress("\ufeffDELETE FROM writes;\r\n".encode()))
    machine.windlass("postgres", "import", "copy", shared / "good.sql.gz")
    assert not copy.stored()


def test_one_instance_grows_to_three_and_shrinks_again(rig):
    database = Database(rig, "copy")
    with database.writing():
        change(rig, database, instances=3, size="2Gi")
        retry(lambda: expect("ANY" in database.query("SHOW synchronous_standby_names"), "commits do not wait"))
        rig.operator.windlass("delete", "pod", database.status()["primary"])
        retry(database.check_complete)
        change(rig, database, instances=1)
    retry(lambda: expect(sum("copy" in name for name in by_name(rig.operator, CLAIMS)) == 1, "a claim is left"))
    rig.operator.windlass("postgres", "delete", "copy", "--delete-data", "--yes")
    retry(lambda: expect(not any("copy" in name for name in by_name(rig.operator, CLAIMS)), "a claim is left"))


def test_a_deleted_database_keeps_its_data(rig):
    before = Database(rig, "shop")
    rows = before.stored()
    rig.operator.windlass("postgres", "delete", "shop")
    retry(lambda: expect(not by_name(rig.operator, PODS), "a pod still runs"))
    assert "with the data and the spec that it had before" in rig.operator.windlass("postgres", "create", "shop")
    after = Database(rig, "shop")
    assert (retry(after.stored), after.environment["DATABASE_URL"]) == (rows, before.environment["DATABASE_URL"])


def test_a_restore_has_exactly_the_rows_of_its_time(rig):
    machine = rig.operator
    machine.windlass("postgres", "archive", "shop", "main")
    database = Database(rig, "shop")
    database.wait_for_backup()
    with database.writing():
        time.sleep(3)
    rows = database.stored()
    moment = datetime.now().astimezone().isoformat()
    database.query(f"DELETE FROM writes WHERE number % 2 = 0; INSERT INTO writes VALUES ({time.time_ns()})")
    machine.windlass("postgres", "restore", "shop", "past", f"--to-time={moment}", "--instances=2")
    past = Database(rig, "past")
    assert past.stored() == rows != database.stored()
    past.wait_for_backup()
    machine.windlass("postgres", "delete", "past", "--delete-data", "--yes")


def test_a_failing_archive_is_reported(rig):
    database = Database(rig, "shop")
    folder = rig.world.repository / "postgres/default"
    folder.chmod(0)
    with database.writing():
        psql(rig.operator, "shop", "SELECT pg_switch_wal()", "--superuser")
        wait_for_problem(rig, "ArchiveFailing")
    folder.chmod(0o700)
    wait_for_problem(rig, "ArchiveFailing", is_present=False)


def test_a_drill_has_the_last_archived_commit_and_writes_nothing(rig):
    database = Database(rig, "shop")
    database.wait_for_backup()
    rig.operator.windlass("volumes", "backup", f"data-{database.status()['primary']}")
    retry(lambda: expect(get(rig.operator, REPOSITORY)["status"].get("lastClusterBackupTime"), "no backup of objects"))
    database.query(f"INSERT INTO writes VALUES ({time.time_ns()})")
    rows = database.stored()
    rig.operator.windlass("exec", database.status()["primary"], "--", "pgbackrest", "check")
    rig.operator.windlass("postgres", "delete", "shop")
    retry(lambda: expect(not by_name(rig.operator, PODS), "a pod still runs"))

    def archive():
        files = [path for path in (rig.world.repository / "postgres").rglob("*") if path.is_file()]
        return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}

    before = archive()
    machine = rig.world.new_machine("elsewhere")
    machine.python = rig.operator.python
    options = (f"--password-file={rig.world.password}", "--drill", "--", f"--node-ip={machine.host.address}")
    machine.windlass("volumes", "restore-cluster", rig.world.repository, *options)
    retry(lambda: expect(get(machine, f"{DATABASES}/shop")["status"].get("primary"), "the drill has no primary"))
    assert set(map(int, psql(machine, "shop", "SELECT number FROM writes"))) == rows
    psql(machine, "shop", "DELETE FROM writes; SELECT pg_switch_wal(); CHECKPOINT", "--superuser")
    machine.destroy()
    assert archive() == before
    rig.operator.windlass("postgres", "create", "shop")


def test_compose_gives_a_service_its_database(rig):
    service = {
        "image": "windlass.internal/default/windlass-postgres:17",
        "user": "999",
        "command": ["sh", "-c", 'psql "$$DATABASE_URL" -c "CREATE TABLE seen ()"; sleep 1d'],
        "stop_grace_period": "1s",
        "x-windlass": {"database": "db"},
    }
    project = {"name": "site", "x-windlass": {"postgres": {"db": {"instances": 1}}}, "services": {"web": service}}
    path = rig.world.shared / "compose.yaml"
    path.write_text(json.dumps(project))
    rig.operator.windlass("apply", "-f", path, "-n", "default", "--wait")
    retry(lambda: retry(Database, rig, "db").query("SELECT FROM seen"))


def test_without_the_extension_a_database_still_fails_over(rig):
    database = Database(rig, "shop")
    primary = database.status()["primary"]
    with database.writing():
        rig.operator.windlass("plugins", "uninstall", "--cluster", "windlass-postgres", "--force", "--settle-seconds=0")
        rig.operator.windlass("delete", "pod", primary)
        retry(lambda: expect(database.query("SELECT count(*) FROM pg_stat_replication") == ["2"], "one is missing"))
