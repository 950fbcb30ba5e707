"""What `windlass-postgres` does with a user's mistakes, on one machine. The tests build on each other."""

import pytest

from tests.support.needs import unavailable
from tests.support.simulator.clients import expect, get, retry
from tests.support.simulator.databases import VARIABLE, Database, image_archive, psql, push_image
from tests.support.simulator.rig import simulated_rig

pytestmark = [pytest.mark.root, pytest.mark.loop, pytest.mark.busybox, pytest.mark.zookeeper]
TABLE = "CREATE TABLE public.imported (a int);\n"


@pytest.fixture(scope="module")
def rig(tmp_path_factory):
    if not image_archive():
        unavailable(f"needs {VARIABLE}")
    with simulated_rig(tmp_path_factory.mktemp("postgres")) as rig:
        rig.start(["postgres"], from_wheels=False, machines=1)
        push_image(rig)
        options = (f"--password-file={rig.world.password}", "--no-schedule")
        rig.operator.windlass("volumes", "repository", "add", "main", rig.world.repository, *options)
        postgres(rig, "create shop --instances=1 --size=1Gi --repository=main")
        yield rig
        rig.print_state()


def postgres(rig, line, **options):
    return rig.operator.windlass("postgres", *line.split(), **options)


def wait_for_setting(rig, name, value):
    database = Database(rig, "shop")
    retry(lambda: expect(database.query(f"SHOW {name}") == [value], f"{name} is not {value}"))


@pytest.mark.parametrize(
    ("script", "is_loaded"),
    [
        (f"BEGIN;\n{TABLE}COMMIT;\nSELECT 1/0;\n", False),
        (f"{TABLE}END;\nSELECT 1;\n", False),
        (f"ROLLBACK;\n{TABLE}", False),
        (f"{TABLE}ROLLBACK;\n", False),
        (f"\\connect app\n{TABLE}", False),
        (f"BEGIN;\r\n{TABLE}commit;\r\n", True),
        (f"SET search_path = '';\n{TABLE}INSERT INTO public.imported VALUES (1)", True),
    ],
    ids=["commit", "end", "rollback-first", "rollback-last", "connect", "one-transaction", "plain"],
)
def test_a_script_is_imported_whole_or_not_at_all(rig, script, is_loaded):
    path = rig.world.shared / "script.sql"
    path.write_text(script)
    output = postgres(rig, f"import shop {path}", check=False)
    assert ("postgres/shop: imported" in output) == is_loaded
    found = Database(rig, "shop").query("SELECT to_regclass('imported'); DROP TABLE IF EXISTS imported")
    assert found == ["imported"] * is_loaded


def test_an_invalid_setting_changes_nothing_and_does_not_stop_a_restart(rig):
    postgres(rig, "set shop work_mem=16MB")
    wait_for_setting(rig, "work_mem", "16MB")
    for mistake, message in (("wrk_mem=1MB", "unrecognized"), ("wrk_mem= timezone=Europe/Berlinn", "invalid value")):
        assert message in postgres(rig, f"set shop work_mem=8MB {mistake}", check=False)
    assert "Europe/Berlinn" in rig.operator.windlass("why", "postgres/shop", check=False)
    rig.operator.windlass("delete", "pod", "shop-postgres-0")
    wait_for_setting(rig, "work_mem", "16MB")
    postgres(rig, "set shop timezone=Europe/Berlin")
    wait_for_setting(rig, "work_mem", "8MB")


def test_a_restore_to_a_time_before_the_archive_fails_soon(rig):
    assert "the restore has failed" in postgres(rig, "restore shop past --to-time=2020-01-01T00:00Z", check=False)
    postgres(rig, "delete past --delete-data --yes")


def test_a_database_that_is_created_again_has_its_archive_and_its_settings(rig):
    path = Database(rig, "shop").path
    before = get(rig.operator, path)["spec"]
    postgres(rig, "delete shop")
    postgres(rig, "create shop")
    assert get(rig.operator, path)["spec"] == before
    assert psql(rig.operator, "shop", "SHOW archive_mode") == ["on"]


def test_a_new_database_does_not_claim_the_data_or_the_archive_of_its_namesake(rig):
    postgres(rig, "delete shop --delete-data --yes")
    output = postgres(rig, "create shop --instances=1 --size=1Gi --repository=main", check=False)
    assert "postgres/shop created\n" in output
    assert "the archive of an earlier database" in output
