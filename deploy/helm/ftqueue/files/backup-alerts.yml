# The chart adds this rule if it has a backup schedule. Only then is the lack of any backup a fault.
groups:
  - name: ftqueue-backup
    rules:
      # A replica has the metric only from a backup until its restart. The short range keeps the total wait near 26 hours.
      - alert: FTQueueBackupMissing
        expr: absent_over_time(ftqueue_last_backup_timestamp_seconds[5m])
        for: 26h
        labels:
          severity: warning
        annotations:
          summary: "no replica has reported a backup for 26 hours"
          runbook: docs/operations/alerts.md
