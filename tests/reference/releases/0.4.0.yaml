commit: dffb7d60
suites:
  projects:
    - integration/plugins/addons/compose/*
    - integration/plugins/addons/diagnosis/test_compose_wording.py
    - integration/plugins/addons/images/builds/*
    - integration/plugins/addons/images/test_commands.py
    - integration/plugins/cli/test_compose_files.py
    - unit/plugins/addons/compose/test_example.py
  commands:
    - integration/plugins/addons/run/*
    - integration/plugins/cli/*
    - unit/core/cli/*
    - unit/plugins/cli/commands/*
  guides:
    - e2e/node/test_run.py
    - e2e/test_cni.py
    - e2e/test_diagnosis.py
    - e2e/test_disasters*
    - e2e/test_everyday_commands.py
    - e2e/test_guides_*
    - integration/core/plugin/test_framework.py
    - integration/core/testing/test_guide_examples.py
    - integration/plugins/cluster/test_installation_guide.py
  clusters:
    - e2e/node/test_compose.py
    - e2e/node/test_history.py
    - e2e/node/test_images.py
    - e2e/test_builds.py
    - e2e/test_default_cluster.py
    - e2e/test_volume_*
    - integration/core/api/test_managers.py
    - integration/core/plugin/test_up.py
    - integration/core/testing/test_client_defaults.py
    - integration/hostagent/node/test_backup_crashes.py
    - integration/plugins/network/test_acme.py
variables: {SSL_CERT_FILE: /dev/null}
moved:
  # Windlass now runs on a Python without `os.pidfd_open`, and so must these tests.
  'hasattr(os, "pidfd_open")': "True"
  "process = os.pidfd_open(pid)": "from windlass.plugin.hostfs.descriptors import pidfd_open; process = pidfd_open(pid)"
  "import os; os.pidfd_open(": "from windlass.plugin.hostfs.descriptors import pidfd_open; pidfd_open("
  '"-S", "-c", program, "--foreground"': '"-c", program, "--foreground"'
  'delattr("os.pidfd_open")': 'delattr("os.pidfd_open", raising=False)'
  windlass_hostagent.provisioning.claim_names: windlass_hostagent.claim_names
  windlass_notify.courier: windlass_notify.target_worker
  Courier: TargetWorker
  find_rival: find_blocking_ingress
  windlass_compose.survey: windlass_compose.facts
  # Only these keyword arguments: a rollout's field `survey` keeps its name.
  survey=Survey: facts=Facts
  survey=survey: facts=survey
  survey=replace: facts=replace
  Survey: Facts
  doubt=: read_problem=
  read().doubt: read().read_problem
  Rollouts(client).survey(): Rollouts(client).query_machines()
  windlass_cluster.zookeeper.reconfiguration: windlass.store.zookeeper.reconfiguration
  # A withdrawn limit on the lines of source code, which would end the test before it follows the guide.
  " <= MAX_LINES": ""
  # Fakes of Scope lack its newer methods, and `remove` sends further requests.
  "SimpleNamespace(run=lambda work": "SimpleNamespace(run_light=lambda work"
  "return next(remaining), json": "return next(remaining, 200), json"
  "run_blocking = run": "run_blocking = run_light = run_without_loop = run"
  # Only mypy imports its plugin.
  'path.parts[1] != "testing"': 'path.parts[1] != "testing" and path.stem != "mypy_plugin"'
  # One library has a second line for a platform.
  "len(declared) <=": "len([line for line in declared if 'darwin' not in line]) <="
transcripts:
  # `restore` prints its plan on standard error.
  backup.md:
    restored the keys and 195 objects: "plan:\n  bring back secrets: default/db\nrestored the keys and 195 objects"
  # A node has a further built-in CSI driver.
  csi.md:
    loop.windlass.dev,nas.example.com: loop.windlass.dev,nas.example.com,remote.windlass.dev
differences:
  - class: corrected wrong result
    reason: >-
      doctor warned of defects of ZooKeeper that the built-in ensemble avoids. They are notes now.
    tests:
      unit/plugins/cluster/test_ensemble_member.py::test_a_version_with_a_known_defect_gets_a_workaround_and_only_a_warning:
        "Level.NOTE"
  - class: the test uses a private name
    reason: >-
      It simulates a terminal by replacing `sys` in the module of `down`, which no longer checks for one itself.
    tests:
      unit/plugins/cluster/test_data_directory.py::test_purge_asks_on_a_terminal:
        "(False, False) == (True, True)"
  - class: the test uses a private name
    reason: >-
      They patch os.geteuid for the private class Drivers, which now reads the capabilities of the process.
    tests:
      unit/plugins/cluster/test_prerequisites.py::test_docker_without_root_is_rejected_unless_pods_need_no_network:
        "DID NOT RAISE"
      unit/plugins/cluster/test_prerequisites.py::test_a_simulating_cluster_reports_that_docker_has_become_usable:
        "assert '`windlass up` as root' in"
  - class: corrected wrong result
    reason: >-
      --prune rejected a set that the user had named if all of its objects had new names.
    tests:
      integration/plugins/cli/test_pruning.py::test_a_pipe_needs_a_name:
        "'--take-over' in 'None'"
  - class: corrected wrong result
    reason: >-
      A project's build backend never ran. This build still fails, now because its backend cannot be installed.
    tests:
      integration/plugins/addons/images/builds/test_python_builds.py::test_a_project_that_cannot_be_built_is_explained[files6-needs a Dockerfile]:
        "needs its build backend"
  - class: corrected wrong result
    reason: >-
      `compose up` skipped a finished service, which Docker Compose runs again.
    tests:
      integration/plugins/addons/compose/test_commands.py::test_the_previous_version_restarts_after_a_failed_migration:
        "'migrate has already finished' in"
  - class: corrected wrong result
    reason: >-
      `compose down -v` succeeded although a Docker volume and its data stayed.
    tests:
      integration/plugins/addons/compose/test_docker_volumes.py::test_the_compose_commands_report_what_they_take_and_leave:
        "would find the data in blog_data again"
  - class: corrected wrong result
    reason: >-
      Two projects in one namespace were rejected if their volumes had the same key. Each gets its own, as with Docker Compose.
    tests:
      integration/plugins/cli/test_compose_files.py::test_projects_in_one_namespace_do_not_share_a_claim:
        "persistentvolumeclaim/wiki-data--"
      integration/plugins/cli/test_compose_files.py::test_a_rejected_project_is_not_built:
        "persistentvolumeclaim/second-data--"
  - class: corrected wrong result
    reason: >-
      A project was rejected in another directory with the same name, which 0.3.0 and Docker Compose accept.
    tests:
      integration/plugins/cli/test_compose_files.py::test_a_folders_name_does_not_identify_a_project[one/twin-two/twin]:
        "namespace/twin unchanged"
  - class: the test uses a private name
    reason: >-
      It expects the exact list of a node's built-in workers, which has gained compose-guard.
    tests:
      unit/core/plugin/test_reports.py::test_reports_of_live_processes_stay_and_the_others_are_deleted:
        "node_workers/compose-guard"
  - class: the releases conflict
    reason: >-
      restore-cluster's warning now also names --take-over, the option for the behaviour of 0.3.0.
    tests:
      e2e/test_guides_operations.py::test_a_lost_cluster_is_restored:
        "or restore with --take-over"
  - class: the test uses a private name
    reason: >-
      It replaces `subprocess.run` to simulate the fixed deadline of a node's cleanup. `down` now waits while there is progress.
    tests:
      unit/plugins/cluster/test_commands.py::test_an_agent_that_hangs_in_cleanup_is_reported:
        "not enough values to unpack"
  - class: the test uses a private name
    reason: >-
      Its server responds by the order of Follower's requests. The current run is now opened first, so that a restart loses no line.
    tests:
      unit/plugins/cli/commands/test_logs.py::test_new_pod_is_read_whole_including_a_run_that_was_not_seen:
        "second run"
  - class: the test uses a private name
    reason: >-
      It reads core's list of the other plugins' commands. Core alone now gives its advice for every unknown command.
    tests:
      unit/core/cli/test_control_plane_commands.py::test_core_knows_every_command_of_the_whole:
        "has no attribute"
  - class: corrected wrong result
    reason: >-
      An import that the cluster cannot store was silent, although later nodes do not get it. It has a warning now.
    tests:
      unit/plugins/cluster/test_images.py::test_a_failed_node_does_not_affect_the_others:
        "because the cluster has no copy"
  - class: the test uses a private name
    reason: >-
      Its fake of Scope has no connection, from which a session now takes its transport.
    tests:
      unit/plugins/cli/commands/test_sessions.py::test_a_rejected_attach_leaves_the_input_for_the_next:
        "no attribute 'connection'"
  - class: the test uses a private name
    reason: >-
      It adds a broken command table after that of `describe`, which no longer imports the later ones. `windlass --help` still warns.
    tests:
      unit/core/plugin/test_installation.py::test_commands_work_while_the_files_of_another_plugin_are_missing:
        "assert 'windlass-dashboard' in ''"
  - class: the releases conflict
    reason: >-
      A Python without `os.pidfd_open` is no longer rejected, because it can run a cluster.
    tests:
      unit/plugins/cluster/test_processes.py::test_a_python_that_could_not_end_a_process_starts_none:
        "DID NOT RAISE"
