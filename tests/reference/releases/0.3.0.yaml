commit: 35ab9448
suites:
  projects:
    - integration/cli/test_compose_files.py
    - integration/compose/*
    - integration/images/test_commands.py
    - integration/images/test_python_builds.py
    - unit/compose/test_example.py
  commands:
    - integration/cli/*
    - unit/apps/commands/*
    - unit/cli/*
  guides:
    - e2e/test_diagnosis.py
    - e2e/test_disasters*
    - e2e/test_everyday_commands.py
    - integration/plugins/test_framework.py
  clusters:
    - e2e/node/test_compose.py
    - e2e/node/test_images.py
    - e2e/test_default_cluster.py
    - e2e/test_volume_*
    - integration/api/test_managers.py
    - integration/network/test_acme.py
    - integration/node/test_backup_crashes.py
    - integration/plugins/test_up.py
    - integration/testing/test_client_defaults.py
moved:
  # Windlass now runs on a Python without `os.pidfd_open`, and so must these tests.
  'hasattr(os, "pidfd_open")': "True"
  "process = os.pidfd_open(pid)": "from windlass.plugin.hostfs.descriptors import pidfd_open; process = pidfd_open(pid)"
  "import os; os.pidfd_open(": "from windlass.plugin.hostfs.descriptors import pidfd_open; pidfd_open("
  '"-S", "-c", program, "--foreground"': '"-c", program, "--foreground"'
  'delattr("os.pidfd_open")': 'delattr("os.pidfd_open", raising=False)'
  windlass_hostagent.provisioning.claim_names: windlass_hostagent.claim_names
  find_rival: find_blocking_ingress
  windlass.plugin.kubelet: windlass_hostlib.kubelet
  windlass.store.zookeeper.encryption: windlass.store.encryption
  windlass_apps.diagnosis.checks: windlass_diagnosis.checks
  windlass_apps.cli.scope: windlass.cli.toolkit.scope
  windlass_apps.commands.diff.apply_manifests: windlass.cli.toolkit.sending.apply_manifests
  windlass_apps.commands.drain: windlass_cli.commands.drain
  windlass_apps.logs: windlass_cli.logs
  windlass_scheduler.traces: windlass_replay.traces
  windlass_auth.authn.authenticators: windlass.auth.authenticators
  windlass_auth.authn.bootstrap_tokens: windlass_auth.authenticators.bootstrap_tokens
  windlass_cluster.doctor.status_report: windlass.cli.local.status_report
  windlass_cluster.processes.control: windlass.cli.local.processes.control
  windlass_cluster.processes.records: windlass.cli.local.processes.records
  windlass_cluster.processes.supervisor import next_delay: windlass.cli.local.processes.supervisor import next_delay
  # The plugin's package now also has helpers of the authorizers.
  '"windlass_kinds.core", "windlass.apis.core.v1.pod"': '"windlass_kinds.core.plugin", "windlass_kinds.core.v1.pods"'
  windlass_extensions.crds: windlass_api.crds
  windlass_oci.image import: windlass_images.image import
  import ProcessTable, location: import ProcessTable; from windlass.cli.local.processes import location
  import ProcessRecord, ProcessTable, supervisor: >-
    import ProcessTable; from windlass.cli.local.processes import supervisor;
    from windlass.cli.local.processes.records import ProcessRecord
  # Its terminal pressed Enter after a second, even for a command that reads no input.
  "elif len(pending) == len(steps):": "elif steps and len(pending) == len(steps):"
  # Its fake of the backup tasks must report what the real ones do today.
  '"sizeBytes": 5 if volume': '"startTime": "2020-01-01T00:00:00Z", "sizeBytes": 5 if volume'
  "async def _run(self, client, task):": |-
    async def _run(self, client, task):
            if task["spec"].get("checkOnly"):
                return {"phase": "Succeeded", "space": {"device": "1", "neededBytes": 5, "spareBytes": 1000}}
  # Fakes of Scope lack its newer methods, and `remove` sends further requests.
  "SimpleNamespace(run=lambda work": "SimpleNamespace(run_light=lambda work"
  "return next(remaining), json": "return next(remaining, 200), json"
differences:
  - class: corrected wrong result
    reason: >-
      doctor warned of defects of ZooKeeper that the built-in ensemble avoids. They are notes now.
    tests:
      unit/cluster/test_ensemble_member.py::test_a_version_with_a_known_defect_gets_a_workaround_and_only_a_warning:
        "Level.NOTE"
  - class: the test uses a private name
    reason: >-
      It simulates a terminal by replacing `sys` in the module of `down`, which no longer checks for one itself.
    tests:
      unit/cluster/test_data_directory.py::test_purge_asks_on_a_terminal:
        "(False, False) == (True, True)"
  - class: the test uses a private name
    reason: >-
      They patch os.geteuid for the private class Drivers, which now reads the capabilities of the process.
    tests:
      unit/cluster/test_prerequisites.py::test_docker_without_root_is_rejected_unless_pods_need_no_network:
        "DID NOT RAISE"
      unit/cluster/test_prerequisites.py::test_a_simulating_cluster_reports_that_docker_has_become_usable:
        "assert '`windlass up` as root' in"
  - class: the test uses a private name
    reason: >-
      Their fake of subprocess.run takes only the arguments that the installer passed then.
    tests:
      unit/cli/test_plugins.py::test_install_runs_pip_quietly_by_default:
        "not enough values to unpack"
      unit/cli/test_plugins.py::test_install_uses_uv_where_there_is_no_pip_and_never_replaces_windlass:
        "unexpected keyword argument 'env'"
  - class: the test uses a private name
    reason: >-
      It calls status._add_api.
    tests:
      unit/cluster/test_data_directory.py::test_status_shows_failed_checks_and_warnings:
        "no attribute '_add_api'"
  - class: the releases conflict
    reason: >-
      They expect an exact list, to which 0.4.0 added the file state.key, an authorizer, a plugin and a node worker.
    tests:
      unit/cluster/test_growth.py::test_a_demoted_machine_keeps_only_its_own_key:
        "'state.key'"
      unit/dashboard/test_site.py::test_requests_that_rbac_allows_never_reach_the_authorizer:
        "'windlass-compose' == 'dashboard'"
      unit/plugin/test_dependencies.py::test_the_list_folds_unlisted_built_ins_and_ends_with_third_parties:
        "windlass-garbage-collection"
      unit/plugin/test_reports.py::test_reports_of_live_processes_stay_and_the_others_are_deleted:
        "assert drivers == ["
  - class: the releases conflict
    reason: >-
      0.4.0 prints a second table after that of 0.3.0.
    tests:
      integration/replay/test_command.py::test_a_terminal_gets_a_progress_bar_besides_the_table_and_the_report:
        "IndexError"
  - class: the releases conflict
    reason: >-
      The same input is rejected, with the wording of 0.4.0.
    tests:
      unit/cli/test_overview.py::test_an_unknown_command_gets_advice:
        "run `windlass compose stop`"
      integration/compose/test_builds.py::test_an_error_names_the_service:
        "Actual message: 'services.web.build: "
  - class: the releases conflict
    reason: >-
      0.4.0 reads these lock files and builds source packages. The test's input is still rejected, for another reason.
    tests:
      integration/images/test_python_builds.py::test_other_lock_files_are_not_ignored_in_silence:
        "Regex pattern did not match"
      integration/images/test_python_builds.py::test_a_project_that_cannot_be_built_is_explained:
        "Failed to download and build `source==1`"
  - class: corrected wrong result
    reason: >-
      A project's build backend never ran. This build still fails, now because its backend cannot be installed.
    tests:
      integration/images/test_python_builds.py::test_a_project_that_cannot_be_built_is_explained[files6-needs a Dockerfile]:
        "needs its build backend"
  - class: the test uses a private name
    reason: >-
      Its fake of the private class Repository lacks the method `listing`.
    tests:
      integration/backups/test_cluster_backups.py::test_a_manager_without_the_clusters_keys_reports_that_until_it_is_turned_off:
        "in add_repository"
  - class: the releases conflict
    reason: >-
      Since 0.4.0, `why` quotes only the line of the log that has the cause, and words its fix differently.
    tests:
      e2e/test_diagnosis.py::test_the_commands_of_the_troubleshooting_page_work_without_kubectl:
        "| log: starting"
  - class: the test uses a private name
    reason: >-
      It replaces `subprocess.run` to simulate the fixed deadline of a node's cleanup. `down` now waits while there is progress.
    tests:
      unit/cluster/test_commands.py::test_an_agent_that_hangs_in_cleanup_is_reported:
        "not enough values to unpack"
  - class: the test uses a private name
    reason: >-
      Its server responds by the order of Follower's requests. The current run is now opened first, so that a restart loses no line.
    tests:
      unit/apps/commands/test_logs.py::test_new_pod_is_read_whole_including_a_run_that_was_not_seen:
        "second run"
  - class: corrected wrong result
    reason: >-
      An import that the cluster cannot store was silent, although later nodes do not get it. It has a warning now.
    tests:
      unit/cluster/test_images.py::test_a_failed_node_does_not_affect_the_others:
        "because the cluster has no copy"
  - class: the releases conflict
    reason: >-
      A Python without `os.pidfd_open` is no longer rejected, because it can run a cluster.
    tests:
      unit/cluster/test_processes.py::test_a_python_that_could_not_end_a_process_starts_none:
        "DID NOT RAISE"
