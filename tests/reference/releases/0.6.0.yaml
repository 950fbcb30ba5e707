commit: 0e32517e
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
differences:
  - class: the releases conflict
    reason: >-
      A Python without `os.pidfd_open` is no longer rejected, because it can run a cluster.
    tests:
      unit/plugins/cluster/test_processes.py::test_a_python_that_could_not_end_a_process_starts_none:
        "DID NOT RAISE"
