# Alerts for a Windlass cluster. Add this file to `rule_files`; docs/operate/monitoring.md has the scrape jobs.
groups:
  - name: windlass-control-plane
    rules:
      - alert: WindlassProcessDown
        # A target is recognized by a metric that it has served within a week, so the jobs can have any name.
        expr: |
          up == 0 and on (job, instance)
          group by (job, instance) (
            last_over_time({__name__=~"windlass_store_revision|leader_election_master_status|windlass_hostagent_pods"}[7d])
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The Windlass process at {{ $labels.instance }} does not respond."
          description: Run `windlass status` on its machine, and `windlass up` to start what has stopped.
      - alert: WindlassAPIDown
        expr: absent(windlass_store_revision)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No API server responds.
          description: Run `windlass status` on a control plane. If it is ready, check Prometheus's targets and token.
      - alert: WindlassNoLeadingManager
        expr: absent(leader_election_master_status{name="windlass-manager"} == 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No manager is the leader, so no pod is scheduled or replaced.
          description: Run `windlass status` on a control plane, and read its logs/manager.log.
      - alert: WindlassAPIErrors
        expr: |
          sum by (instance) (rate(apiserver_request_total{code=~"429|5.."}[5m]))
          / sum by (instance) (rate(apiserver_request_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The API server at {{ $labels.instance }} fails or rejects {{ $value | humanizePercentage }} of its requests."
          description: Run `windlass status` on its machine. For code 429, find the client in apiserver_flowcontrol_rejected_requests_total.
      - alert: WindlassPluginFails
        # A counter with labels appears with its first failure, which `increase` does not see.
        expr: windlass_plugin_failures_total > 0 unless windlass_plugin_failures_total == windlass_plugin_failures_total offset 15m
        labels: {severity: warning}
        annotations:
          summary: "The plugin {{ $labels.plugin }} has failed in {{ $labels.hook }} at {{ $labels.instance }}."
          description: Find the error in that process's log, and upgrade or disable the plugin.
      - alert: WindlassEventLoopStalls
        expr: windlass_event_loop_stalls_total > 0 unless windlass_event_loop_stalls_total == windlass_event_loop_stalls_total offset 15m
        labels: {severity: warning}
        annotations:
          summary: "The process at {{ $labels.instance }} was blocked for over 5 seconds by {{ $labels.plugin }}."
          description: Check the machine's CPU load. That process's log shows the code that blocks.
      - alert: WindlassPodsNotScheduled
        expr: scheduler_pending_pods{queue=~"unschedulable|unserved"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} pods cannot be scheduled."
          description: Run `windlass why -A`.
      - alert: WindlassCertificateExpires
        expr: windlass_certificate_expiration_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.name }} at {{ $labels.instance }} expires within 30 days."
          description: Run `windlass doctor` on its machine, which shows how to renew it.

  - name: windlass-store
    rules:
      - alert: WindlassNoQuorum
        expr: max(windlass_zookeeper_tolerated_failures) < 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: ZooKeeper has no quorum, so the API is unavailable.
          description: Run `windlass up` on the control planes. If a majority of them is lost for good, run `windlass recover`.
      - alert: WindlassNoFailureTolerated
        expr: |
          max(windlass_zookeeper_tolerated_failures) == 0
          and count(group by (member) (windlass_zookeeper_member_serving{role="voter"})) >= 3
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The loss of one more control plane would stop the API.
          description: Run `windlass status` to find the member that does not serve. Start or replace its machine, and restart no other.
      - alert: WindlassObjectsUnreadable
        expr: max(windlass_store_unreadable_objects) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} stored objects cannot be decoded."
          description: Run `windlass status`, which names them. Delete them as docs/operate/troubleshooting.md shows, or restore a backup.

  - name: windlass-backups
    rules:
      - alert: WindlassClusterBackupOld
        # Two of the default intervals.
        expr: time() - max(windlass_backup_last_success_timestamp_seconds) > 12 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The cluster has no backup from the last 12 hours.
          description: Run `windlass status` on a control plane, which shows why the backup fails.
      - alert: WindlassVolumeBackupFails
        expr: windlass_volume_backup_last_failure_timestamp_seconds > windlass_volume_backup_last_success_timestamp_seconds
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has failed."
          description: "Run `windlass why pvc/{{ $labels.persistentvolumeclaim }} -n {{ $labels.namespace }}`."
      - alert: WindlassVolumeBackupOld
        # Two intervals of a daily schedule. The value is 0 until the first backup. A change of the leading manager
        # must not restart the day.
        expr: |
          time() - max by (namespace, persistentvolumeclaim) (
            last_over_time(windlass_volume_backup_last_success_timestamp_seconds[15m])
          ) > 24 * 3600
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "Claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has no backup from the last two days."
          description: "Run `windlass volumes backup {{ $labels.persistentvolumeclaim }} -n {{ $labels.namespace }}`, and check the repository's schedule."
      - alert: WindlassBackupRepositoryFails
        expr: windlass_backup_repository_condition == 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The condition {{ $labels.condition }} of the backup repository {{ $labels.repository }} is false."
          description: "Run `kubectl describe backuprepository {{ $labels.repository }}`, which shows the error."
