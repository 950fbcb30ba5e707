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
