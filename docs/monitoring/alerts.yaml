groups:
  - name: potluck
    rules:
      - alert: PotluckNotSafe
        expr: min(potluck_safe) == 0
        for: 30m
        annotations:
          summary: "Copies are missing or cannot be checked: 'potluck status' says why"
      - alert: PotluckProblem
        expr: potluck_problems > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} has a problem of the kind {{ $labels.kind }}: 'potluck status' says what to do"
      - alert: PotluckAway
        expr: up{job="potluck"} == 0
        for: 2h
        annotations:
          summary: "{{ $labels.instance }} does not answer; after repair.grace its copies are rebuilt elsewhere"
      - alert: PotluckFull
        expr: potluck_held_bytes / (potluck_capacity_bytes > 0) > 0.9
        for: 1h
        annotations:
          summary: "{{ $labels.instance }} has nearly given all of its space"
      - alert: PotluckWorkFails
        expr: max by (instance, worker) (potluck_worker_failures) > 10
        for: 10m
        annotations:
          summary: "{{ $labels.worker }} fails again and again on {{ $labels.instance }}: 'potluck doctor' says why"
