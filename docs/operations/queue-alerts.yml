# Alert rules for the owners of queues. They work with /metrics of all brokers, or with /metrics/queues of one.
groups:
  - name: strandline-queues
    rules:
      - alert: StrandlineQueueBehind
        expr: max by (group) (strandline_queue_oldest_age_seconds) > 900 unless max by (group) (strandline_queue_paused) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The oldest record of the queue {{ $labels.group }} is {{ $value | humanizeDuration }} old"
          description: "`strandline queue describe` names the record and the cause."
      - alert: StrandlineQueueDeadLetters
        expr: max by (group) (strandline_queue_dead) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The queue {{ $labels.group }} has {{ $value }} dead letters"
          description: "See them with `strandline queue dead-letters`, and put them back before their retention ends."
      - alert: StrandlineQueuePaused
        expr: max by (group) (strandline_queue_paused) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The queue {{ $labels.group }} has been paused for an hour"
          description: "Its records still expire with their topic's retention. Resume it with `strandline queue resume`."
