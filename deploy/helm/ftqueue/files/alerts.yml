# Alert rules for Prometheus: name this file in `rule_files`, and call the scrape job `ftqueue`. docs/operations/alerts.md says what to do
# about each alert.
#
# The severity is `critical` if calls fail or data is lost, and `warning` if the cluster still works.
#
# All replicas hold the same queues, so their sizes and ages are the max over replicas. Each event and call is counted by
# one replica, so these are the sum.
#
# Only some queues have metrics of their own. If none of them raises an alert for a prefix, the prefix's totals do. For old and dead
# items, a last `or` covers all other queues.
groups:
  - name: ftqueue
    rules:
      - alert: FTQueueUnavailable
        expr: max(up{job="ftqueue"}) == 0 or max(ftqueue_serving) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "no replica answers calls"
          runbook: docs/operations/unavailable.md#the-cluster-is-down
      - alert: FTQueueReplicaAway
        expr: up{job="ftqueue"} == 0 or ftqueue_serving == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer calls"
          runbook: docs/operations/unavailable.md#one-replica-is-down
      # A target that leaves service discovery has no `up` at all. The other replicas still know how many there are.
      - alert: FTQueueReplicaNotScraped
        expr: max(count without (peer) (ftqueue_peer_suspected)) + 1 - count(up{job="ftqueue"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas are missing from the targets of Prometheus"
          runbook: docs/operations/alerts.md
      - alert: FTQueueAbsent
        expr: absent(up{job="ftqueue"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "no replica is among the targets of Prometheus"
          runbook: docs/operations/alerts.md
      - alert: FTQueueReplicaLeftOut
        expr: max(ftqueue_view_members) < max(count without (peer) (ftqueue_peer_suspected)) + 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "only {{ $value }} replicas take part"
          runbook: docs/operations/unavailable.md#one-replica-is-down
      - alert: FTQueueItemsWait
        expr: >
          max by (queue) (ftqueue_queue_oldest_item_age_seconds) > 600
          or max by (prefix) (ftqueue_prefix_oldest_item_age_seconds) > 600
            unless on (prefix) (ftqueue_queue_prefix and on (queue) ftqueue_queue_oldest_item_age_seconds > 600)
          or max(ftqueue_oldest_item_age_seconds > 600
            unless ftqueue_oldest_item_age_seconds <= max without (queue) (ftqueue_queue_oldest_item_age_seconds))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "a job of {{ with $labels.queue }}queue {{ . }}{{ else }}{{ with $labels.prefix }}prefix {{ . }}{{ else }}some queue{{ end }}{{ end }} has waited for {{ $value | humanizeDuration }}"
          runbook: docs/operations/troubleshooting-jobs.md#jobs-pile-up
      # The age is 0 while the failing item is attempted. The window keeps the alert from ending at each attempt.
      - alert: FTQueueGroupBlocked
        expr: >
          max by (queue) (max_over_time(ftqueue_queue_blocked_group_age_seconds[10m])) > 600
          or max by (prefix) (max_over_time(ftqueue_prefix_blocked_group_age_seconds[10m])) > 600
            unless on (prefix) (max_over_time(ftqueue_queue_prefix[10m])
              and on (queue) max_over_time(ftqueue_queue_blocked_group_age_seconds[10m]) > 600)
        labels:
          severity: warning
        annotations:
          summary: "jobs of {{ with $labels.queue }}queue {{ . }}{{ else }}{{ with $labels.prefix }}prefix {{ . }}{{ else }}some queue{{ end }}{{ end }} have waited for {{ $value | humanizeDuration }} behind a failing job of their group"
          runbook: docs/operations/troubleshooting-jobs.md#a-group-is-blocked
      - alert: FTQueueDeadItems
        expr: >
          max by (queue) (ftqueue_queue_items{state="dead"}) > 0
          or max by (prefix) (ftqueue_prefix_items{state="dead"}) > 0
            unless on (prefix) (ftqueue_queue_prefix and on (queue) ftqueue_queue_items{state="dead"} > 0)
          or max(ftqueue_items{state="dead"} - sum without (queue) (ftqueue_queue_items) or ftqueue_items{state="dead"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} jobs of {{ with $labels.queue }}queue {{ . }}{{ else }}{{ with $labels.prefix }}prefix {{ . }}{{ else }}further queues{{ end }}{{ end }} have failed for good"
          runbook: docs/operations/troubleshooting-jobs.md#retry-dead-jobs
      - alert: FTQueueItemHeld
        expr: >
          max by (queue) (ftqueue_queue_longest_held_item_seconds) > 3600
          or max by (prefix) (ftqueue_prefix_longest_held_item_seconds) > 3600
            unless on (prefix) (ftqueue_queue_prefix and on (queue) ftqueue_queue_longest_held_item_seconds > 3600)
        labels:
          severity: warning
        annotations:
          summary: "a worker has held a job of {{ with $labels.queue }}queue {{ . }}{{ else }}{{ with $labels.prefix }}prefix {{ . }}{{ else }}some queue{{ end }}{{ end }} for {{ $value | humanizeDuration }}"
          runbook: docs/operations/troubleshooting-jobs.md#a-job-hangs
      - alert: FTQueueLeasesEnd
        expr: sum(increase(ftqueue_leases_ended_total[10m])) > 10
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} leases ended in 10 minutes: workers die or hang"
          runbook: docs/operations/troubleshooting-jobs.md#a-job-ran-twice
      - alert: FTQueueSignalsUnread
        expr: sum(increase(ftqueue_signals_unread_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "jobs finished without reading {{ $value | humanize }} signals in the last hour"
          runbook: docs/operations/alerts.md
      - alert: FTQueueNearlyFull
        expr: max(ftqueue_item_bytes / ftqueue_item_bytes_limit) > 0.8
        labels:
          severity: warning
        annotations:
          summary: "the queues are {{ $value | humanizePercentage }} full"
          runbook: docs/operations/full-memory.md
      # The limits of the memory and the disk have their own alerts. `^ 0` keeps only the name of the largest holder.
      - alert: FTQueueShareNearlyFull
        expr: >
          max by (resource, holder) (
            ftqueue_resource_held / ftqueue_resource_quota > 0.8
            or topk without (holder) (1, ftqueue_resource_held) ^ 0
              * ignoring (holder) group_left () (ftqueue_resource_used{resource!~"memory|disk"} / ftqueue_resource_limit > 0.8))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "a limit or quota on {{ $labels.resource }} is {{ $value | humanizePercentage }} full, and {{ or $labels.holder \"the empty prefix\" }} holds the most of it"
          runbook: docs/operations/sharing.md
      - alert: FTQueueCallersRefused
        expr: sum by (resource) (increase(ftqueue_resource_refused_total[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "callers are refused because they hold too many {{ $labels.resource }}"
          runbook: docs/operations/sharing.md
      # The reserve does not count as room: at 100 % the disk is short.
      - alert: FTQueueDiskNearlyFull
        expr: >
          (ftqueue_disk_size_bytes - ftqueue_disk_free_bytes) / (ftqueue_disk_size_bytes - ftqueue_disk_reserve_bytes) > 0.8
          unless ftqueue_disk_short == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          runbook: docs/operations/full-disks.md
      - alert: FTQueueDiskFull
        expr: ftqueue_disk_short == 1
        labels:
          severity: critical
        annotations:
          summary: "the disk of {{ $labels.instance }} is full: it takes no more pushes"
          runbook: docs/operations/full-disks.md
      # Bodies are missing after each copy. That is a problem only if they do not arrive.
      - alert: FTQueueBodiesMissing
        expr: ftqueue_missing_bodies - ftqueue_lost_bodies > 0 and ftqueue_missing_bodies >= ftqueue_missing_bodies offset 5m
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} lacks {{ $value }} bodies, and does not get them from the others"
          runbook: docs/operations/alerts.md
      - alert: FTQueueBodiesLost
        expr: max(ftqueue_lost_bodies) > 0
        labels:
          severity: critical
        annotations:
          summary: "no replica has the bodies of {{ $value }} jobs"
          runbook: docs/operations/lost-disks.md#damaged-and-lost-bodies
      - alert: FTQueueStateDiffered
        expr: ftqueue_state_differed > 0
        labels:
          severity: warning
        annotations:
          summary: "the state of {{ $labels.instance }} differed from that of a majority"
          runbook: docs/operations/divergence.md#one-replica-differs-from-a-majority
      - alert: FTQueueStatesDiffer
        expr: max(ftqueue_states_differ) > 0
        labels:
          severity: critical
        annotations:
          summary: "the states of the replicas differ, and no majority agrees"
          runbook: docs/operations/divergence.md#no-majority-agrees
      # Clients and relays can retry for 2 minutes. All replicas have the same window, so one alert is enough.
      - alert: FTQueueIdempotencyWindowShort
        expr: min without (instance, pod) (ftqueue_idempotency_window_seconds) < 120
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "idempotency keys are remembered for only {{ $value }} s, so a late retry can store its jobs twice"
          runbook: docs/operations/alerts.md
      # Each replica sees a wrong clock as an offset. Only the wrong one differs from most of its peers.
      - alert: FTQueueClockOff
        expr: >
          count without (peer) (abs(ftqueue_peer_clock_offset_seconds) > 2)
          > count without (peer) (ftqueue_peer_clock_offset_seconds) / 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the clock of {{ $labels.instance }} differs from most others by more than 2 s"
          runbook: docs/operations/alerts.md
      # A caller that is refused for its share harms only itself. FTQueueCallersRefused tells of that.
      - alert: FTQueueCallsFail
        expr: |
          sum by (reason) (
            rate(ftqueue_calls_total{code=~"UNAVAILABLE|RESOURCE_EXHAUSTED|DEADLINE_EXCEEDED"}[5m])
            or label_replace(-rate(ftqueue_resource_refused_total[5m]), "reason", "OVERLOADED", "", "")) > 0.1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanize }} calls a second fail with {{ $labels.reason }}"
          runbook: docs/operations/troubleshooting.md#calls-fail
      - alert: FTQueueSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(ftqueue_call_duration_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "one call in a hundred takes more than {{ $value | humanizeDuration }}"
          runbook: docs/operations/unavailable.md#calls-are-slow
      - alert: FTQueueCertificateExpires
        # Once it has expired, scrapes over TLS fail, and the metric is gone.
        expr: >
          ftqueue_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          or (last_over_time(ftqueue_certificate_expiry_timestamp_seconds[7d]) - time() < 0 and on (job, instance) up == 0)
        labels:
          severity: warning
        annotations:
          summary: "a certificate in --tls-cert of {{ $labels.instance }} expires within 14 days, or has expired"
          runbook: docs/operations/tls.md#renew-the-certificate
      - alert: FTQueueClientCaExpires
        expr: ftqueue_client_ca_expiry_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "a CA in --tls-client-ca of {{ $labels.instance }} expires within 14 days, or has expired"
          runbook: docs/operations/alerts.md
      - alert: FTQueueFileUnreadable
        expr: ftqueue_file_errors > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot apply its certificates, callers or cluster key: the old ones stay in force"
          runbook: docs/operations/alerts.md
      # A replica forgets this time when it restarts, so Prometheus has to remember it.
      # The part from `and on ()` asks for backups on two days in a row, because a manual backup promises no next one.
      - alert: FTQueueBackupOld
        expr: |-
          time() - max(max_over_time(ftqueue_last_backup_timestamp_seconds[30d])) > 26 * 3600
          and on () (
            count_over_time(count_values("day", floor(max_over_time(ftqueue_last_backup_timestamp_seconds[1h]) / 86400))[30d:1h])
            and
            count_over_time(count_values("day", floor(max_over_time(ftqueue_last_backup_timestamp_seconds[1h]) / 86400) + 1)[30d:1h])
          )
        labels:
          severity: warning
        annotations:
          summary: "the last good backup is {{ $value | humanizeDuration }} old"
          runbook: docs/operations/alerts.md
      # The relays of one outbox share a scrape job, which has another name than `ftqueue`. Without any, these three are silent.
      - alert: FTQueueRelayDown
        expr: max by (job) (ftqueue_relay_ready) == 0 or (max by (job) (last_over_time(ftqueue_relay_ready[1d])) unless max by (job) (ftqueue_relay_ready))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "no relay of {{ $labels.job }} is ready, so its outbox sends nothing"
          runbook: docs/reference/outbox.md#running-relays
      - alert: FTQueueOutboxWaits
        expr: max by (job) (ftqueue_relay_oldest_row_seconds) > 300
        labels:
          severity: warning
        annotations:
          summary: "a row has waited for {{ $value | humanizeDuration }} in the outbox of {{ $labels.job }}"
          runbook: docs/reference/outbox.md#running-relays
      - alert: FTQueueOutboxDeadRows
        expr: max by (job) (ftqueue_relay_dead_rows) > 0
        labels:
          severity: warning
        annotations:
          summary: "the outbox of {{ $labels.job }} has {{ $value }} rows that cannot be sent"
          runbook: docs/reference/outbox.md#running-relays
