# The rule that only the chart has.
rule_files:
  - ../../../deploy/helm/ftqueue/files/backup-alerts.yml

tests:
  - name: no backup succeeds for 27 hours
    interval: 1m
    input_series:
      - {series: 'ftqueue_last_backup_timestamp_seconds{instance="q0"}', values: _x1620 97200+0x60}
    promql_expr_test:
      - expr: count(ALERTS{alertname="FTQueueBackupMissing", alertstate="firing"})
        eval_time: 25h
        exp_samples: []
      - expr: count(ALERTS{alertname="FTQueueBackupMissing", alertstate="firing"})
        eval_time: 26h30m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: count(ALERTS{alertname="FTQueueBackupMissing", alertstate="firing"})
        eval_time: 27h30m
        exp_samples: []

  - name: all replicas restart just after a daily backup, and the next one succeeds
    interval: 1m
    input_series:
      - {series: 'ftqueue_last_backup_timestamp_seconds{instance="q0"}', values: 0+0x5 _x1434 86400+0x240}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="FTQueueBackupMissing", alertstate="firing"}[28h])
        eval_time: 28h
        exp_samples: []
