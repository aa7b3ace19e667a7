# Cases for `promtool test rules`. test_alerts.py runs them.
rule_files: [../../deploy/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - name: only two nodes with HA and without a witness are at risk
    interval: 1m
    input_series:
      - {series: 'atoll_cluster_nodes{instance="bare"}', values: 2x20}
      - {series: 'atoll_guest_ha_state{instance="bare",id="qemu/100",state="started"}', values: 1x20}
      - {series: 'atoll_guest_ha_state{instance="bare",id="qemu/101",state="started"}', values: 1x20}
      - {series: 'atoll_cluster_nodes{instance="witness"}', values: 2x20}
      - {series: 'atoll_guest_ha_state{instance="witness",state="started"}', values: 1x20}
      - {series: 'atoll_cluster_witness_up{instance="witness"}', values: 1x20}
      - {series: 'atoll_cluster_nodes{instance="no-ha"}', values: 2x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="AtollHaWithoutWitness",instance="bare"}', value: 1}
  - name: a node in maintenance may be down, and a short restart raises nothing
    interval: 1m
    input_series:
      - {series: 'atoll_node_up{id="node/a"}', values: 0x5}
      - {series: 'atoll_node_maintenance{id="node/a"}', values: 1x5}
      - {series: 'atoll_node_up{id="node/b"}', values: 0x5}
      - {series: 'atoll_node_maintenance{id="node/b"}', values: 0x5}
      - {series: 'atoll_service_up{id="service/c/ha-crm"}', values: 1 1 1 1 0 0}
      - {series: 'atoll_cluster_quorate{id="cluster"}', values: 1 1 0 0 0 0}
    promql_expr_test:
      - expr: count by (alertname, id) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="AtollNodeDown",id="node/b"}', value: 1}
          - {labels: '{alertname="AtollNoQuorum",id="cluster"}', value: 1}
  - name: a job is old only if it has run on no node
    interval: 1m
    input_series:
      - {series: 'atoll_backup_job_age_seconds{id="job/moved",node="a",type="vzdump"}', values: 900000x1}
      - {series: 'atoll_backup_job_age_seconds{id="job/moved",node="b",type="vzdump"}', values: 60x1}
      - {series: 'atoll_backup_job_age_seconds{id="job/old",node="a",type="vzdump"}', values: 900000x1}
      - {series: 'atoll_backup_job_success{id="job/failed",node="a",type="vzdump"}', values: 0x1}
      - {series: 'atoll_replication_lag_seconds{id="replication/100-0"}', values: 8000x1}
    promql_expr_test:
      - expr: count by (alertname, id) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="AtollBackupOld",id="job/old"}', value: 1}
          - {labels: '{alertname="AtollBackupFailed",id="job/failed"}', value: 1}
          - {labels: '{alertname="AtollReplicationLag",id="replication/100-0"}', value: 1}
  - name: the rules agree with the warnings of the nodes, and repeat none
    interval: 1m
    input_series:
      - {series: 'atoll_storage_used_bytes{id="storage/a/full"}', values: 90x15}
      - {series: 'atoll_storage_size_bytes{id="storage/a/full"}', values: 100x15}
      - {series: 'atoll_storage_used_bytes{id="storage/a/fine"}', values: 89x15}
      - {series: 'atoll_storage_size_bytes{id="storage/a/fine"}', values: 100x15}
      - {series: 'atoll_warning{id="storage/a/full",kind="storage",severity="warning"}', values: 1x15}
      - {series: 'atoll_warning{id="disk/a/sda",kind="disk",severity="error"}', values: 1x15}
    promql_expr_test:
      - expr: count by (alertname, id, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="AtollStorageFull",id="storage/a/full",severity="warning"}', value: 1}
          - {labels: '{alertname="AtollWarning",id="disk/a/sda",severity="critical"}', value: 1}
