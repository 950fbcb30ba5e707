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
  windlass_extensions.crds: windlass_api.crds
  windlass_oci.image import: windlass_images.image import
  import ProcessTable, location: import ProcessTable; from windlass.cli.local.processes import location
  import ProcessRecord, ProcessTable, supervisor: >-
    import ProcessTable; from windlass.cli.local.processes import supervisor;
    from windlass.cli.local.processes.records import ProcessRecord
