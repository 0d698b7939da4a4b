# Alert rules for Prometheus: list this file under rule_files: in prometheus.yml.
# geodns itself decides which incidents are critical: see incidents.md. These rules
# pass that on, and add what a server cannot report about itself.
#
# The rules need a scrape job named geodns. Runbook paths are relative to this file.
groups:
  - name: geodns
    rules:
      - alert: GeodnsCriticalIncident
        # Critical for two of the last five minutes on one server. So nodes that keep crashing page, but a restart does not.
        expr: >-
          max by (job, cause) (count_over_time(
            (max by (job, instance, cause) (geodns_incidents{level="critical"}))[5m:15s])) >= 8
        labels: {severity: page}
        annotations:
          summary: 'A critical incident has the cause {{ $labels.cause }}; geodns status says what to do'
          runbook: incidents.md#all-kinds
      - alert: GeodnsWarning
        # What only follows from a drain is planned.
        expr: >-
          max by (job, cause) (geodns_incidents{level="warning", cause!="drain"} or geodns_incidents{level="warning", kind="drain"})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'A warning has the cause {{ $labels.cause }}; geodns status says what to do'
          runbook: incidents.md#all-kinds
      - alert: GeodnsGone
        # Not while the others report that it was stopped on purpose, or that the drain of its site explains its silence.
        # Sites that share the label lon are called lon.ZONE in geodns_site_state.
        expr: >-
          up{job="geodns"} == 0
          unless on (job, instance) (last_over_time(geodns_fleet_own_name[1h]) and on (job, peer) geodns_fleet_peer_stopped)
          unless on (job, instance) (label_replace(last_over_time(geodns_fleet_own_site[1d]), "label", "$1", "site", "(.*)")
            and on (job, label) label_replace(geodns_site_state{state="drained"} == 1, "label", "$1", "site", "([^.]+).*")
            and on (job) geodns_incidents{kind="fleet-silent", cause="drain"})
        for: 2m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} cannot be scraped: the server or its HTTP endpoint is down or unreachable'
          runbook: runbooks/README.md#the-server-is-gone
      - alert: GeodnsDeaf
        expr: geodns_listeners_running < geodns_listeners_started
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} has stopped reading some of its sockets; restart it'
          runbook: runbooks/README.md#a-socket-is-not-read
      - alert: GeodnsServfail
        # Only if no incident explains it. The window is shorter than the wait, so the burst of a restart does not page.
        expr: >-
          sum by (job) (rate(geodns_responses_total{rcode="SERVFAIL"}[2m]) > 1
            unless on (job, instance) geodns_incidents{kind=~"zone-down|name-down|writer|unsteered|alias-gone|drill"})
        for: 5m
        labels: {severity: page}
        annotations:
          summary: '{{ $value | humanize }} queries per second get SERVFAIL, and no incident explains it'
          runbook: runbooks/README.md#queries-get-servfail
      - alert: GeodnsTablesMissing
        expr: sum by (job) (rate(geodns_dnssec_tables_missing_total[2m]) > 0)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: 'Answers are unsteered or fail, because their signatures are missing or have expired'
          runbook: runbooks/expiring-signatures.md#steered-answers-have-no-signature
      - alert: GeodnsUnmonitored
        expr: absent(up{job="geodns"}) or (up{job="geodns"} == 1 unless on (job, instance) geodns_incidents)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'Prometheus gets no incidents from {{ or $labels.instance "any server" }}; check the job geodns'
          runbook: metrics.md#alert-rules
