telemetry: {enabled: false}
storage:
  postgres:
    postgres_db:
      scheme: postgresql+psycopg2
      hostname: postgres
      username: dagster
      password: {env: DAGSTER_PG_PASSWORD}
      db_name: dagster
compute_logs: {module: dagster._core.storage.noop_compute_log_manager, class: NoOpComputeLogManager}
# The web server launches runs itself, which saves the CPU time of a daemon.
run_coordinator: {module: dagster._core.run_coordinator, class: DefaultRunCoordinator}
run_launcher:
  module: dagster_k8s
  class: K8sRunLauncher
  config:
    job_namespace: dagster
    job_image: example.com/dagster:1
    image_pull_policy: IfNotPresent
    service_account_name: dagster
    dagster_home: /home/dagster
    instance_config_map: home
    env_secrets: [postgres]
    volumes: [{name: code, configMap: {name: home}}]
    volume_mounts: [{name: code, mountPath: /code}]
