commit: e11779a9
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
    - e2e/test_remote_*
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
  # Fakes of Scope lack its newer methods, and `remove` sends further requests.
  "SimpleNamespace(run=lambda work": "SimpleNamespace(run_light=lambda work"
  "return next(remaining), json": "return next(remaining, 200), json"
  "run=cluster.run)": "run=cluster.run, run_light=cluster.run)"
  "run_blocking = run": "run_blocking = run_light = run_without_loop = run"
  # Only mypy imports its plugin.
  'path.parts[1] != "testing"': 'path.parts[1] != "testing" and path.stem != "mypy_plugin"'
  # One library has a second line for a platform.
  "len(declared) <=": "len([line for line in declared if 'darwin' not in line]) <="
  # A restore has a further step, which the mock of the client cannot serve.
  'monkeypatch.setattr(restore_cluster, "read_writer"': >-
    monkeypatch.setattr("windlass_backups.commands.kept_claims.check_kept_claims", AsyncMock(return_value=True));
    monkeypatch.setattr(restore_cluster, "read_writer"
  # `storage add` can now change the reclaim policy. The rest of that test must still run.
  'assert "cannot change" in storage("add", "nas", share, "--reclaim-policy", "Retain", code=1)': pass
differences:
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
      Under `ssh -t`, a script for 0.4.0 waited for ever at this question. `down` deletes nothing, so it warns instead.
    tests:
      unit/plugins/cluster/test_data_directory.py::test_down_asks_in_the_directory_of_a_compose_project:
        "Stop the cluster?"
  - class: corrected wrong result
    reason: >-
      A failing extra runtime evicted the other runtimes' pods, which lost their emptyDir data. The Node is degraded instead.
    tests:
      unit/hostagent/pods/test_runtimes.py::test_the_node_is_not_ready_without_an_extra_runtime:
        "assert (True, '') =="
  - class: the releases conflict
    reason: >-
      A Python without `os.pidfd_open` is no longer rejected, because it can run a cluster.
    tests:
      unit/plugins/cluster/test_processes.py::test_a_python_that_could_not_end_a_process_starts_none:
        "DID NOT RAISE"
