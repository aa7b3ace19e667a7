# Alert rules of Prometheus for Atoll. docs/guides/monitoring.md explains them.
# The marked thresholds are those with which the nodes warn. They are generated from the table of checks.
groups:
  - name: atoll
    rules:
      - alert: AtollNoQuorum
        expr: atoll_cluster_quorate == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The cluster has no quorum and refuses changes.'
      - alert: AtollStoreAlarm
        expr: atoll_cluster_store_alarm == 1
        labels: {severity: critical}
        annotations:
          summary: 'The configuration store is full or corrupt.'
      - alert: AtollNodeDown
        expr: atoll_node_up == 0 unless on (job, instance, id) atoll_node_maintenance == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.id }} is not online.'
      - alert: AtollServiceDown
        expr: atoll_service_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.service }} does not run on {{ $labels.node }}.'
      - alert: AtollHaGuestFailed
        expr: atoll_guest_ha_state{state=~"error|fence|recovery"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'HA cannot run {{ $labels.id }}. Its state is {{ $labels.state }}.'
      - alert: AtollHaWithoutWitness
        expr: >-
          atoll_cluster_nodes == 2 and on (job, instance) atoll_guest_ha_state{state!="ignored"}
          unless on (job, instance) atoll_cluster_witness_up
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'HA cannot work with two nodes and no witness.'
      - alert: AtollWitnessDown
        expr: atoll_cluster_witness_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The witness does not vote.'
      - alert: AtollHaDisarmed
        expr: atoll_cluster_ha_armed == 0
        for: 4h
        labels: {severity: warning}
        annotations:
          summary: 'HA is still disarmed.'
      - alert: AtollLongMaintenance
        expr: atoll_node_maintenance == 1
        for: 12h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.id }} is still in maintenance.'
      - alert: AtollBackupFailed
        expr: atoll_backup_job_success == 0
        labels: {severity: critical}
        annotations:
          summary: 'The last run of {{ $labels.id }} on {{ $labels.node }} failed or was missed.'
      - alert: AtollBackupOld
        expr: min without (node) (atoll_backup_job_age_seconds{type="vzdump"}) > 8 * 86400  # threshold: backup_old
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.id }} has not run for too long.'
      - alert: AtollGuestWithoutBackupJob
        expr: atoll_guest_backup_covered == 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: 'No backup job selects {{ $labels.id }}.'
      - alert: AtollReplicationFailing
        expr: atoll_replication_failures > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.id }} to {{ $labels.target }} fails.'
      - alert: AtollReplicationLag
        expr: atoll_replication_lag_seconds > 2 * 3600  # threshold: replica_old
        labels: {severity: warning}
        annotations:
          summary: 'The replica of {{ $labels.guest }} on {{ $labels.target }} is too old.'
      - alert: AtollStorageDown
        expr: atoll_storage_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.id }} is not available.'
      - alert: AtollStorageFull
        expr: 100 * atoll_storage_used_bytes / atoll_storage_size_bytes >= 90  # threshold: storage_full
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.id }} is almost full.'
      - alert: AtollMemoryFull
        expr: 100 * atoll_node_memory_used_bytes / atoll_node_memory_size_bytes >= 90  # threshold: memory_full
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The memory of {{ $labels.id }} is almost full.'
      - alert: AtollWarning  # the kinds that have no rule above
        expr: atoll_warning{kind!~"backup|memory|quorum|service|storage"}
        labels: {severity: '{{ if eq $labels.severity "error" }}critical{{ else }}warning{{ end }}'}
        annotations:
          summary: 'A node warns of {{ $labels.id }}. {{ $labels.remedy }}'
      - alert: AtollNotScraped
        expr: up{job="atoll"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus cannot read the metrics of {{ $labels.instance }}.'
