"""Each add-on is built from its own folder, replaces the built-in one, and passes a test of its main job."""

import os
import re
import subprocess

import pytest

from tests import levels
from tests.support.addons import build_wheel, environment_without_addons
from tests.support.repository import ROOT

UNIT, INTEGRATION = "tests/unit/plugins/addons", "tests/integration/plugins/addons"
SCHEDULER = "tests/integration/plugins/scheduler"
PLUGINS = ("-p", "tests.integration.plugins.addons.installed_addons")


def main_job(name, *tests, needs=(), marks=()):
    """`needs` are the other add-ons to install. `marks` are the markers for what the tests need of the machine."""
    return pytest.param([name, *needs], tests, id=name, marks=marks)


MAIN_JOBS = [
    main_job(
        "backups",
        f"{INTEGRATION}/backups/test_backup_tasks.py::test_backup_is_assigned_to_the_volume_s_node_through_a_holder",
    ),
    main_job(
        "compose",
        f"{INTEGRATION}/compose/test_rollouts.py::test_each_deployment_waits_for_its_own_migration",
    ),
    main_job("dashboard", f"{INTEGRATION}/dashboard/test_gateway.py::test_a_link_logs_in_once_and_sets_no_cookie"),
    main_job(
        "devices",
        f"{SCHEDULER}/test_resource_claims.py::test_pods_run_on_simulated_nodes_and_take_turns_on_a_device",
    ),
    main_job(
        "diagnosis", f"{INTEGRATION}/diagnosis/test_why.py::test_an_error_is_printed_with_its_evidence_and_its_fix"
    ),
    main_job(
        "dns",
        f"{INTEGRATION}/dns/test_records.py::test_records_follow_an_ingress_and_a_service",
        needs=["diagnosis"],
    ),
    main_job(
        "garage",
        f"{INTEGRATION}/garage/test_operators.py::test_a_lost_machine_is_replaced_and_the_others_are_kept_meanwhile",
        needs=["diagnosis", "images"],
    ),
    main_job(
        "history",
        f"{INTEGRATION}/history/test_records.py::test_pages_have_each_pod_once_and_filters_combine",
        needs=["images"],  # for the tests' control plane
    ),
    main_job("images", f"{INTEGRATION}/images/test_commands.py::test_an_archive_is_pushed_run_listed_and_deleted"),
    main_job(
        "machines",
        f"{INTEGRATION}/machines/test_bundle_command.py::test_a_bundle_has_each_platforms_wheels_and_the_images",
        needs=["images"],
    ),
    main_job(
        "notify",
        f"{INTEGRATION}/notify/test_commands.py::test_targets_are_added_tested_listed_and_removed",
        needs=["diagnosis"],
    ),
    main_job(
        "pools",
        f"{INTEGRATION}/pools/test_growing.py::test_a_job_gets_a_machine_and_gives_it_back",
        needs=["diagnosis"],
    ),
    main_job(
        "postgres",
        f"{INTEGRATION}/postgres/test_objects.py::test_a_database_gets_three_machines_and_its_data_outlasts_it",
        needs=["diagnosis", "images"],
    ),
    main_job(
        "queues",
        f"{INTEGRATION}/queues/test_queues.py::test_preemption_stops_the_whole_gang_and_is_no_failure",
    ),
    main_job("replay", f"{INTEGRATION}/replay/test_modes.py::test_tasks_wait_run_and_leave"),
    main_job(
        "run",
        f"{INTEGRATION}/run/test_submission.py::test_a_gang_has_its_ranks_on_two_nodes_and_is_cleaned_up",
        needs=["images"],
    ),
    main_job("users", f"{INTEGRATION}/users/test_users.py::test_a_user_is_added_listed_and_removed"),
]


def checkout_without_metadata(folder):
    """Link the checkout's entries into a folder. Its egg-info would be on the path, and list the built-in add-ons."""
    folder.mkdir()
    for entry in ROOT.iterdir():
        if entry.suffix != ".egg-info":
            (folder / entry.name).symlink_to(entry)
    return folder


def test_the_named_tests_exist_and_are_quick():
    for test in (test for job in MAIN_JOBS for test in job.values[1]):
        path, name = test.split("::")
        assert f"def {name}(" in (ROOT / path).read_text()
        assert levels.is_listed("quick", test)


@pytest.mark.long
@pytest.mark.parametrize(("addons", "tests"), MAIN_JOBS)
def test_main_job(addons, tests, tmp_path):
    python = environment_without_addons(tmp_path / "venv", [build_wheel(name, tmp_path) for name in addons])
    command = [python, "-m", "pytest", *PLUGINS, "--override-ini=pythonpath=.", f"--basetemp={tmp_path}/t", *tests]
    environment = {**os.environ, "PATH": f"{python.parent}{os.pathsep}{os.environ['PATH']}"}
    environment["PYTEST_ADDOPTS"] = environment["PYTEST_ADDOPTS"].replace("-p no:xdist", "")  # conftest uses its marker
    done = subprocess.run(
        command,
        cwd=checkout_without_metadata(tmp_path / "checkout"),
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"^\d+ passed(, \d+ warnings?)? in ", done.stdout, re.MULTILINE), done.stdout
