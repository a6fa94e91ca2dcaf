# promtool test rules tests/scripted/alerts/rules.yml
#
# Each case lists all alerts that fire, so it also shows that the others are silent. Samples are a minute apart.
rule_files:
  - ../../../deploy/alerts.yml

tests:
  - name: all is well
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'up{job="ftqueue", instance="q1"}', values: 1+0x10}
      - {series: 'ftqueue_peer_suspected{instance="q0", peer="1"}', values: 0+0x10}
      - {series: 'ftqueue_peer_suspected{instance="q0", peer="2"}', values: 0+0x10}
      - {series: 'up{job="ftqueue", instance="q2"}', values: 1+0x10}
      - {series: 'ftqueue_serving{instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_view_members{instance="q0"}', values: 3+0x10}
      - {series: 'ftqueue_items{instance="q0", state="dead"}', values: 0+0x10}
      - {series: 'ftqueue_queue_items{instance="q0", queue="mail", state="dead"}', values: 0+0x10}
      - {series: 'ftqueue_oldest_item_age_seconds{instance="q0"}', values: 600+0x10}
      - {series: 'ftqueue_queue_oldest_item_age_seconds{instance="q0", queue="mail"}', values: 600+0x10}
      - {series: 'ftqueue_item_bytes{instance="q0"}', values: 80+0x10}
      - {series: 'ftqueue_item_bytes_limit{instance="q0"}', values: 100+0x10}
      - {series: 'ftqueue_calls_total{instance="q0", code="NOT_FOUND"}', values: 0+60x10}
      - {series: 'ftqueue_certificate_expiry_timestamp_seconds{instance="q0"}', values: 1296000+0x10}
      - {series: 'ftqueue_client_ca_expiry_timestamp_seconds{instance="q0"}', values: 1296000+0x10}
      - {series: 'ftqueue_file_errors{instance="q0"}', values: 0+0x9 1}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []

  - name: a replica is down
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'up{job="ftqueue", instance="q1"}', values: 1+0x10}
      - {series: 'ftqueue_peer_suspected{instance="q0", peer="1"}', values: 0+0x10}
      - {series: 'ftqueue_peer_suspected{instance="q0", peer="2"}', values: 0+0x10}
      - {series: 'up{job="ftqueue", instance="q2"}', values: 0+0x10}
      - {series: 'ftqueue_view_members{instance="q0"}', values: 2+0x10}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueReplicaAway"}', value: 1}
          - {labels: '{alertname="FTQueueReplicaLeftOut"}', value: 1}

  - name: a replica does not serve
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_serving{instance="q0"}', values: 0+0x10}
      - {series: 'ftqueue_serving{instance="q1"}', values: 1+0x10}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueReplicaAway"}', value: 1}

  - name: the last replica has no majority, and then goes down too
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x5 0+0x4}
      - {series: 'up{job="ftqueue", instance="q1"}', values: 0+0x10}
      - {series: 'ftqueue_serving{instance="q0"}', values: 0+0x5 stale}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: &unavailable
          - {labels: '{alertname="FTQueueUnavailable", severity="critical"}', value: 1}
          - {labels: '{alertname="FTQueueReplicaAway", severity="warning"}', value: 2}
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: *unavailable

  - name: a replica vanishes from service discovery
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'up{job="ftqueue", instance="q1"}', values: 1+0x10}
      - {series: 'ftqueue_peer_suspected{instance="q0", peer="1"}', values: 0+0x10}
      - {series: 'ftqueue_peer_suspected{instance="q0", peer="2"}', values: 0+0x10}
      - {series: 'up{job="ftqueue", instance="q2"}', values: 1 1 stale}
      - {series: 'ftqueue_view_members{instance="q0"}', values: 3 3 2+0x8}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueReplicaNotScraped"}', value: 1}
          - {labels: '{alertname="FTQueueReplicaLeftOut"}', value: 1}

  - name: all replicas vanish
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1 1 stale}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueAbsent"}', value: 1}

  - name: a named queue has dead and old items
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_items{instance="q0", state="dead"}', values: 2+0x10}
      - {series: 'ftqueue_queue_items{instance="q0", queue="mail", state="dead"}', values: 2+0x10}
      - {series: 'ftqueue_oldest_item_age_seconds{instance="q0"}', values: 700+0x10}
      - {series: 'ftqueue_queue_oldest_item_age_seconds{instance="q0", queue="mail"}', values: 700+0x10}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueDeadItems", queue="mail"}', value: 1}
          - {labels: '{alertname="FTQueueItemsWait", queue="mail"}', value: 1}

  - name: a queue without metrics of its own has them
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_items{instance="q0", state="dead"}', values: 1+0x10}
      - {series: 'ftqueue_queue_items{instance="q0", queue="mail", state="dead"}', values: 0+0x10}
      - {series: 'ftqueue_oldest_item_age_seconds{instance="q0"}', values: 700+0x10}
      - {series: 'ftqueue_queue_oldest_item_age_seconds{instance="q0", queue="mail"}', values: 5+0x10}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueDeadItems"}', value: 1}
          - {labels: '{alertname="FTQueueItemsWait"}', value: 1}

  - name: a named queue does not hide the others
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_items{instance="q0", state="dead"}', values: 5+0x10}
      - {series: 'ftqueue_queue_items{instance="q0", queue="mail", state="dead"}', values: 2+0x10}
      - {series: 'ftqueue_oldest_item_age_seconds{instance="q0"}', values: 900+0x10}
      - {series: 'ftqueue_queue_oldest_item_age_seconds{instance="q0", queue="mail"}', values: 700+0x10}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueDeadItems"}', value: 1}
          - {labels: '{alertname="FTQueueDeadItems", queue="mail"}', value: 1}
          - {labels: '{alertname="FTQueueItemsWait"}', value: 1}
          - {labels: '{alertname="FTQueueItemsWait", queue="mail"}', value: 1}
    alert_rule_test:
      - alertname: FTQueueDeadItems
        eval_time: 10m
        exp_alerts:
          - exp_annotations:
              summary: 3 jobs of further queues have failed for good
              runbook: docs/operations/troubleshooting-jobs.md#retry-dead-jobs
            exp_labels: {severity: warning}
          - exp_annotations:
              summary: 2 jobs of queue mail have failed for good
              runbook: docs/operations/troubleshooting-jobs.md#retry-dead-jobs
            exp_labels: {queue: mail, severity: warning}

  - name: a prefix has an alert only if none of its queues has
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_queue_prefix{instance="q0", queue="a.mail", prefix="a"}', values: 1+0x10}
      - {series: 'ftqueue_queue_items{instance="q0", queue="a.mail", state="dead"}', values: 2+0x10}
      - {series: 'ftqueue_queue_oldest_item_age_seconds{instance="q0", queue="a.mail"}', values: 700+0x10}
      - {series: 'ftqueue_queue_blocked_group_age_seconds{instance="q0", queue="a.mail"}', values: 700+0x10}
      - {series: 'ftqueue_queue_longest_held_item_seconds{instance="q0", queue="a.mail"}', values: 4000+0x10}
      - {series: 'ftqueue_prefix_items{instance="q0", prefix="a", state="dead"}', values: 2+0x10}
      - {series: 'ftqueue_prefix_oldest_item_age_seconds{instance="q0", prefix="a"}', values: 700+0x10}
      - {series: 'ftqueue_prefix_blocked_group_age_seconds{instance="q0", prefix="a"}', values: 700+0x10}
      - {series: 'ftqueue_prefix_longest_held_item_seconds{instance="q0", prefix="a"}', values: 4000+0x10}
      - {series: 'ftqueue_queue_prefix{instance="q0", queue="b.well", prefix="b"}', values: 1+0x10}
      - {series: 'ftqueue_queue_items{instance="q0", queue="b.well", state="dead"}', values: 0+0x10}
      - {series: 'ftqueue_prefix_items{instance="q0", prefix="b", state="dead"}', values: 1+0x10}
      - {series: 'ftqueue_prefix_oldest_item_age_seconds{instance="q0", prefix="b"}', values: 650+0x10}
      - {series: 'ftqueue_prefix_blocked_group_age_seconds{instance="q0", prefix="b"}', values: 650+0x10}
      - {series: 'ftqueue_prefix_longest_held_item_seconds{instance="q0", prefix="b"}', values: 3900+0x10}
    promql_expr_test:
      - expr: count by (queue, prefix) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{queue="a.mail"}', value: 4}
          - {labels: '{prefix="b"}', value: 4}
    alert_rule_test:
      - alertname: FTQueueItemHeld
        eval_time: 10m
        exp_alerts:
          - exp_annotations:
              summary: a worker has held a job of queue a.mail for 1h 6m 40s
              runbook: docs/operations/troubleshooting-jobs.md#a-job-hangs
            exp_labels: {queue: a.mail, severity: warning}
          - exp_annotations:
              summary: a worker has held a job of prefix b for 1h 5m 0s
              runbook: docs/operations/troubleshooting-jobs.md#a-job-hangs
            exp_labels: {prefix: b, severity: warning}

  - name: a quota and the connections of one replica are nearly full, and waits are refused
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_resource_used{instance="q0", resource="memory"}', values: 90+0x10}
      - {series: 'ftqueue_resource_limit{instance="q0", resource="memory"}', values: 100+0x10}
      - {series: 'ftqueue_resource_held{instance="q0", resource="memory", holder="shop"}', values: 80+0x10}
      - {series: 'ftqueue_resource_quota{instance="q0", resource="memory", holder="shop"}', values: 100+0x10}
      - {series: 'ftqueue_resource_held{instance="q0", resource="memory", holder="billing"}', values: 9+0x10}
      - {series: 'ftqueue_resource_quota{instance="q0", resource="memory", holder="billing"}', values: 10+0x10}
      - {series: 'ftqueue_resource_used{instance="q0", resource="connections"}', values: 85+0x10}
      - {series: 'ftqueue_resource_limit{instance="q0", resource="connections"}', values: 100+0x10}
      - {series: 'ftqueue_resource_held{instance="q0", resource="connections", holder="leaky"}', values: 60+0x10}
      - {series: 'ftqueue_resource_held{instance="q0", resource="connections", holder="shop"}', values: 25+0x10}
      - {series: 'ftqueue_resource_used{instance="q1", resource="connections"}', values: 80+0x10}
      - {series: 'ftqueue_resource_limit{instance="q1", resource="connections"}', values: 100+0x10}
      - {series: 'ftqueue_resource_held{instance="q1", resource="connections", holder="shop"}', values: 80+0x10}
      - {series: 'ftqueue_resource_refused_total{instance="q0", resource="connections"}', values: 7+0x10}
      - {series: 'ftqueue_resource_refused_total{instance="q0", resource="waits"}', values: 0+1x10}
    promql_expr_test:
      - expr: count by (alertname, resource) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueShareNearlyFull", resource="memory"}', value: 1}
          - {labels: '{alertname="FTQueueShareNearlyFull", resource="connections"}', value: 1}
          - {labels: '{alertname="FTQueueCallersRefused", resource="waits"}', value: 1}
    alert_rule_test:
      - alertname: FTQueueShareNearlyFull
        eval_time: 10m
        exp_alerts:
          - exp_annotations:
              summary: a limit or quota on memory is 90% full, and billing holds the most of it
              runbook: docs/operations/sharing.md
            exp_labels: {resource: memory, holder: billing, severity: warning}
          - exp_annotations:
              summary: a limit or quota on connections is 85% full, and leaky holds the most of it
              runbook: docs/operations/sharing.md
            exp_labels: {resource: connections, holder: leaky, severity: warning}

  - name: a group is blocked, its failing item is attempted from minute 12 to 14, and it succeeds in minute 17
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x30}
      - {series: 'ftqueue_queue_blocked_group_age_seconds{instance="q0", queue="hooks"}', values: 0+60x11 0 0 0 900 960 0+0x13}
      - {series: 'ftqueue_queue_blocked_group_age_seconds{instance="q1", queue="hooks"}', values: 0+60x11 0 0 0 900 960 0+0x13}
      - {series: 'ftqueue_queue_blocked_group_age_seconds{instance="q0", queue="mail"}', values: 0+60x10 0+0x19}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="FTQueueGroupBlocked", queue="hooks"}', value: 1}
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 27m
        exp_samples: []
    alert_rule_test:
      - alertname: FTQueueGroupBlocked
        eval_time: 16m
        exp_alerts:
          - exp_annotations:
              summary: jobs of queue hooks have waited for 16m 0s behind a failing job of their group
              runbook: docs/operations/troubleshooting-jobs.md#a-group-is-blocked
            exp_labels: {queue: hooks, severity: warning}

  - name: the cluster is overloaded
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_leases_ended_total{instance="q0"}', values: 0+2x10}
      - {series: 'ftqueue_item_bytes{instance="q0"}', values: 81+0x10}
      - {series: 'ftqueue_item_bytes_limit{instance="q0"}', values: 100+0x10}
      - {series: 'ftqueue_calls_total{instance="q0", code="UNAVAILABLE"}', values: 0+60x10}
      - {series: 'ftqueue_call_duration_seconds_bucket{instance="q0", le="0.5"}', values: 0+90x10}
      - {series: 'ftqueue_call_duration_seconds_bucket{instance="q0", le="1.0"}', values: 0+100x10}
      - {series: 'ftqueue_call_duration_seconds_bucket{instance="q0", le="+Inf"}', values: 0+100x10}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueLeasesEnd"}', value: 1}
          - {labels: '{alertname="FTQueueNearlyFull"}', value: 1}
          - {labels: '{alertname="FTQueueCallsFail"}', value: 1}
          - {labels: '{alertname="FTQueueSlow"}', value: 1}

  - name: a certificate has 13 days left, and a CA has expired
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_certificate_expiry_timestamp_seconds{instance="q0"}', values: 1123800+0x10}
      - {series: 'ftqueue_client_ca_expiry_timestamp_seconds{instance="q0"}', values: 1+0x10}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueCertificateExpires"}', value: 1}
          - {labels: '{alertname="FTQueueClientCaExpires"}', value: 1}

  - name: a certificate has expired, so its replica can no longer be scraped
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x2 0+0x20}
      - {series: 'ftqueue_certificate_expiry_timestamp_seconds{job="ftqueue", instance="q0"}', values: 150 150 150 stale}
      # This one was renewed, and its replica has another address now.
      - {series: 'up{job="ftqueue", instance="q1"}', values: 1 1 1 stale}
      - {series: 'ftqueue_certificate_expiry_timestamp_seconds{job="ftqueue", instance="q1"}', values: 150 150 150 stale}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="FTQueueCertificateExpires", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{instance="q0"}', value: 1}

  - name: a file cannot be read
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_file_errors{instance="q0"}', values: 1+0x10}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueFileUnreadable"}', value: 1}

  - name: a job hangs, and one replica has restarted since it began
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_queue_longest_held_item_seconds{instance="q0", queue="mail"}', values: 3060+60x10}
      - {series: 'ftqueue_queue_longest_held_item_seconds{instance="q1", queue="mail"}', values: 0+60x10}
      - {series: 'ftqueue_queue_longest_held_item_seconds{instance="q0", queue="films"}', values: 3000+60x10}
    promql_expr_test:
      - expr: count by (alertname, queue) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueItemHeld", queue="mail"}', value: 1}

  - name: disks are 80 % full, 81 % full, short, and not measured yet
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x30}
      - {series: 'ftqueue_disk_size_bytes{instance="q0"}', values: 125+0x30}
      - {series: 'ftqueue_disk_free_bytes{instance="q0"}', values: 45+0x30}
      - {series: 'ftqueue_disk_reserve_bytes{instance="q0"}', values: 25+0x30}
      - {series: 'ftqueue_disk_short{instance="q0"}', values: 0+0x30}
      - {series: 'ftqueue_disk_size_bytes{instance="q1"}', values: 125+0x30}
      - {series: 'ftqueue_disk_free_bytes{instance="q1"}', values: 44+0x30}
      - {series: 'ftqueue_disk_reserve_bytes{instance="q1"}', values: 25+0x30}
      - {series: 'ftqueue_disk_short{instance="q1"}', values: 0+0x30}
      - {series: 'ftqueue_disk_size_bytes{instance="q2"}', values: 125+0x30}
      - {series: 'ftqueue_disk_free_bytes{instance="q2"}', values: 20+0x30}
      - {series: 'ftqueue_disk_reserve_bytes{instance="q2"}', values: 25+0x30}
      - {series: 'ftqueue_disk_short{instance="q2"}', values: 1+0x30}
      - {series: 'ftqueue_disk_size_bytes{instance="q3"}', values: 0+0x30}
      - {series: 'ftqueue_disk_free_bytes{instance="q3"}', values: 0+0x30}
      - {series: 'ftqueue_disk_reserve_bytes{instance="q3"}', values: 0+0x30}
      - {series: 'ftqueue_disk_short{instance="q3"}', values: 0+0x30}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueDiskNearlyFull", instance="q1"}', value: 1}
          - {labels: '{alertname="FTQueueDiskFull", instance="q2"}', value: 1}
    alert_rule_test:
      - alertname: FTQueueDiskNearlyFull
        eval_time: 10m
        exp_alerts:
          - exp_annotations:
              summary: the disk of q1 is 81% full
              runbook: docs/operations/full-disks.md
            exp_labels: {instance: q1, severity: warning}

  - name: missing bodies arrive at one replica, and not at another
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x30}
      - {series: 'ftqueue_missing_bodies{instance="q0"}', values: 0 0 0 9000-100x27}
      - {series: 'ftqueue_lost_bodies{instance="q0"}', values: 0+0x30}
      - {series: 'ftqueue_missing_bodies{instance="q1"}', values: 7+0x30}
      - {series: 'ftqueue_lost_bodies{instance="q1"}', values: 0+0x30}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="FTQueueBodiesMissing", instance="q1"}', value: 1}

  - name: bodies are lost
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x30}
      - {series: 'ftqueue_missing_bodies{instance="q0"}', values: 2+0x30}
      - {series: 'ftqueue_lost_bodies{instance="q0"}', values: 2+0x30}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="FTQueueBodiesLost"}', value: 1}

  - name: states differ until the third vote decides
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x30}
      - {series: 'ftqueue_states_differ{instance="q0"}', values: 1+0x10 0+0x19}
      - {series: 'ftqueue_state_differed{instance="q0"}', values: 0+0x10 1+0x19}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="FTQueueStatesDiffer"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="FTQueueStateDiffered", instance="q0"}', value: 1}

  - name: idempotency keys are forgotten ever sooner
    interval: 1m
    input_series:
      - {series: 'ftqueue_idempotency_window_seconds{instance="q0"}', values: 300-10x25}
      - {series: 'ftqueue_idempotency_window_seconds{instance="q1"}', values: 301-10x25}
    promql_expr_test:
      - expr: count(ALERTS{alertname="FTQueueIdempotencyWindowShort", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count(ALERTS{alertname="FTQueueIdempotencyWindowShort", alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{}', value: 1}

  - name: one clock is a minute behind, and another one second ahead
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x30}
      - {series: 'ftqueue_peer_clock_offset_seconds{instance="q0", peer="1"}', values: 1+0x30}
      - {series: 'ftqueue_peer_clock_offset_seconds{instance="q0", peer="2"}', values: -60+0x30}
      - {series: 'ftqueue_peer_clock_offset_seconds{instance="q1", peer="0"}', values: -1+0x30}
      - {series: 'ftqueue_peer_clock_offset_seconds{instance="q1", peer="2"}', values: -61+0x30}
      - {series: 'ftqueue_peer_clock_offset_seconds{instance="q2", peer="0"}', values: 60+0x30}
      - {series: 'ftqueue_peer_clock_offset_seconds{instance="q2", peer="1"}', values: 61+0x30}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueClockOff", instance="q2"}', value: 1}

  - name: the second backup is the last, and all replicas restart after it
    interval: 1h
    input_series:
      - {series: 'ftqueue_last_backup_timestamp_seconds{instance="q0"}', values: 3600+0x23 86400+0x2}
      - {series: 'ftqueue_last_backup_timestamp_seconds{instance="q1"}', values: 3600+0x25}
    promql_expr_test:
      - expr: count(ALERTS{alertname="FTQueueBackupOld", alertstate="firing"})
        eval_time: 49h
        exp_samples: []
      - expr: count(ALERTS{alertname="FTQueueBackupOld", alertstate="firing"})
        eval_time: 51h
        exp_samples:
          - {labels: '{}', value: 1}

  - name: a manual backup, another one an hour later, and a third after two days
    interval: 1h
    input_series:
      - {series: 'ftqueue_last_backup_timestamp_seconds{instance="q0"}', values: _ 3600 7200+0x47 180000+0x30}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="FTQueueBackupOld"}[80h])
        eval_time: 80h
        exp_samples: []

  - name: of five outboxes, one has a relay left, and the others have trouble
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_relay_ready{job="well", instance="r0"}', values: 1+0x10}
      - {series: 'ftqueue_relay_ready{job="well", instance="r1"}', values: 0+0x10}
      - {series: 'ftqueue_relay_ready{job="well", instance="r2"}', values: 1 stale}
      - {series: 'ftqueue_relay_oldest_row_seconds{job="well", instance="r0"}', values: 300+0x10}
      - {series: 'ftqueue_relay_dead_rows{job="well", instance="r0"}', values: 0+0x10}
      - {series: 'ftqueue_relay_ready{job="unready", instance="r0"}', values: 0+0x10}
      - {series: 'ftqueue_relay_ready{job="gone", instance="r0"}', values: 1 1 stale}
      - {series: 'ftqueue_relay_oldest_row_seconds{job="stuck", instance="r0"}', values: 0+60x10}
      - {series: 'ftqueue_relay_dead_rows{job="dead", instance="r0"}', values: 1+0x10}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueRelayDown", job="unready"}', value: 1}
          - {labels: '{alertname="FTQueueRelayDown", job="gone"}', value: 1}
          - {labels: '{alertname="FTQueueOutboxWaits", job="stuck"}', value: 1}
          - {labels: '{alertname="FTQueueOutboxDeadRows", job="dead"}', value: 1}

  - name: a job finishes without reading a signal
    interval: 1m
    input_series:
      - {series: 'up{job="ftqueue", instance="q0"}', values: 1+0x10}
      - {series: 'ftqueue_signals_unread_total{instance="q0"}', values: 3+0x7 4+0x2}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="FTQueueSignalsUnread"}', value: 1}
