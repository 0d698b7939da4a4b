# Alert rules for Prometheus: list this file under rule_files: in prometheus.yml.
# metrics.md describes the metrics. Each alert names a runbook, by a path relative
# to this file. An alert that pages has a section of its own. See on-call.md.
# For a new installation, use alerts-short.yml instead. This file gains no more alerts.
#
# severity: page alerts the engineer on call at any hour; ticket can wait until
# morning. The rules expect the scrape job to be named geodns. What several name
# servers see pages once, and so does a site with its name server or the primary.
#
# A fault of a name or a zone pages only while its incident is critical. That is what
# "unless (geodns_incidents unless ...)" means. Releases up to 1.4.0 lack that metric,
# so their faults always page.
groups:
  - name: geodns-nodes
    rules:
      - alert: GeodnsNothingLive
        # A few good probes do not end it. Short outages add up, so nodes that keep crashing page too.
        expr: >-
          max by (job) (geodns_steered_names{state="nothing-live"} > 0
            unless on (job, instance) (geodns_incidents unless on (job, instance) (geodns_incidents{kind="name-down", level="critical"}
              or count_over_time(geodns_incidents{kind="name-down", level="critical"}[5m:15s]) > 4
              or last_over_time(geodns_incidents{kind="name-down", level="critical"}[5m])
                and on (job) ALERTS{alertname="GeodnsNothingLive", alertstate="firing"})))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'Steered names without a live node or an address: {{ $value }}; geodns status --long lists them'
          runbook: runbooks/everything-is-down.md#everything-is-down
      - alert: GeodnsNodesDown
        expr: max by (job, node, site) (geodns_node_down)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'The node {{ $labels.node }}{{ with $labels.site }} at {{ . }}{{ end }} is down'
          runbook: runbooks/lost-data-centre.md#some-nodes-are-down
      - alert: GeodnsManyNodesDown
        # It does not start while the nodes pass their probes again, as after a deploy, unless they keep failing for ten minutes.
        expr: >-
          max by (job) (geodns_nodes{state="down"} / ignoring(state) sum without (state) (geodns_nodes{state=~"up|down"})) > 0.3
          unless on (job) (max by (job) ((geodns_nodes{state="down"} - ignoring(state) geodns_nodes_recovering)
              / sum without (state) (geodns_nodes{state=~"up|down"})) <= 0.3
            and on (job) geodns_nodes_recovering > 0
            unless on (job) (resets(geodns_nodes_recovering[10m]) > 3 and on (job, instance)
              min_over_time(geodns_nodes{state="down"}[10m]) / ignoring(state) sum without (state) (geodns_nodes{state=~"up|down"}) > 0.3)
            unless on (job) ALERTS{alertname="GeodnsManyNodesDown", alertstate="firing"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the nodes are down, apart from lost sites; check for a shared dependency'
          runbook: runbooks/lost-data-centre.md#some-nodes-are-down
      - alert: GeodnsSiteDown
        # It does not start while the nodes pass their probes again, as after a deploy, unless they keep failing for ten minutes.
        expr: >-
          max by (job, site) (geodns_site_state{state="down"} == 1 and on (job, instance) geodns_sites_down > 0)
          unless on (job, site) (min by (job, site) (geodns_site_recovering_nodes) > 0
            unless on (job, site) (resets(geodns_site_recovering_nodes[10m]) > 3
              and ignoring(state) min_over_time(geodns_site_state{state="down"}[10m]) == 1)
            unless on (job, site) ALERTS{alertname="GeodnsSiteDown", alertstate="firing"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'The site {{ $labels.site }} has no live node; geodns status says what was lost with it, and what to do'
          runbook: runbooks/lost-data-centre.md#a-data-centre-is-lost
      - alert: GeodnsUnsteered
        expr: >-
          max by (job) (geodns_unsteered_zones > 0
            unless on (job, instance) (geodns_incidents unless on (job, instance) geodns_incidents{kind="unsteered", level="critical"}))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'Zones whose steering does not work as written, so dead nodes can be in the answers: {{ $value }}; geodns status gives the remedy'
          runbook: runbooks/README.md#steering-does-not-work
      - alert: GeodnsAliasTargetGone
        expr: >-
          max by (job, target) (geodns_alias_trouble_seconds{state="gone"} >= 0
            unless on (job, instance) (geodns_incidents unless on (job, instance) geodns_incidents{kind="alias-gone", level="critical"}))
        labels: {severity: page}
        annotations:
          summary: 'The ALIAS target {{ $labels.target }} has no address, and its names lose theirs after an hour; correct the ALIAS'
          runbook: runbooks/README.md#an-alias-target-is-gone
      - alert: GeodnsAliasLookupsFail
        expr: geodns_alias_trouble_seconds{state="failing"} > 300
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} cannot look up the ALIAS target {{ $labels.target }}, so its addresses may be stale'
          runbook: runbooks/README.md#an-alias-target-is-gone
      - alert: GeodnsAliasProblem
        expr: geodns_alias_problem_zones > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: an ALIAS does not work as written; geodns status names the zone and the remedy'
          runbook: alias.md
      - alert: GeodnsServersDisagree
        expr: max by (job) (geodns_targets{state="down"}) - min by (job) (geodns_targets{state="down"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'The name servers disagree on the number of targets that are down, by {{ $value }}; compare their zones and their network paths to the nodes'
          runbook: runbooks/fleet.md#the-servers-disagree-about-a-node
      - alert: GeodnsWriters
        expr: >-
          max by (job, zone, name) (geodns_writers != 1
            unless on (job, instance) (geodns_incidents unless on (job, instance) geodns_incidents{kind="writer", level="critical"}))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.name }} has {{ if $value }}several writable nodes{{ else }}no writable node{{ end }}; keeping the previous answer'
          runbook: runbooks/failback.md#no-writer-or-several
      - alert: GeodnsFailoverHeld
        expr: >-
          max by (job) (geodns_failovers{step="held"} > 0
            unless on (job, instance) (geodns_incidents unless on (job, instance) geodns_incidents{kind="name-down", level="critical"}))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'Failovers that still answer with a site or node that is not healthy: {{ $value }}'
          runbook: runbooks/failback.md#the-active-step-is-down
      - alert: GeodnsFailedOver
        expr: max by (job) (geodns_failovers{step="other"} > 0)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'Failovers that are not on their preferred site or node: {{ $value }}'
          runbook: runbooks/failback.md
      - alert: GeodnsFlapping
        expr: max by (job) (changes(geodns_verdict_turns_total{state="down"}[10m]) > 5)
        for: 20m
        labels: {severity: ticket}
        annotations:
          summary: 'Nodes are flapping; the log names them'
          runbook: runbooks/lost-data-centre.md#some-nodes-are-down
      - alert: GeodnsCannotProbe
        expr: increase(geodns_probes_total{result="local"}[5m]) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} cannot send {{ $labels.type }} probes, so node health is not being checked: it is short of file descriptors, sockets or time, or an entry under checks: is missing'
          runbook: runbooks/README.md
      - alert: GeodnsDrainOld
        expr: max by (job) (geodns_drains{state="active"} > 0)
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: 'Drains have been active for a day (now {{ $value }}); check that they are still needed'
          runbook: runbooks/planned-maintenance.md

  - name: geodns-server
    rules:
      - alert: GeodnsIsolated
        expr: geodns_isolated == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} cannot reach anything outside its own site; it will mark remote nodes down after ten minutes'
          runbook: runbooks/isolated-name-server.md#the-name-server-is-isolated
      - alert: GeodnsAnchorsFail
        expr: geodns_anchors{state="failing"} > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: anchors that have not responded for 30 minutes: {{ $value }}; check that they still exist'
          runbook: runbooks/isolated-name-server.md
      - alert: GeodnsGone
        # Not within an hour of a page for its site or, if it was the primary, for that. A server that outlived its site's nodes is a new loss.
        # Nor while the others report that it was stopped on purpose.
        expr: >-
          up{job="geodns"} == 0
          unless on (job, instance) (last_over_time(geodns_fleet_own_name[1h]) and on (job, peer) geodns_fleet_peer_stopped)
          unless on (job, instance) (last_over_time(geodns_fleet_own_site[1d])
            and on (job, site) last_over_time(ALERTS{alertname="GeodnsSiteDown", alertstate="firing"}[1h])
            unless on (job, instance) last_over_time((geodns_fleet_own_site and on (job, site) ALERTS{alertname="GeodnsSiteDown"} offset 3m)[1d:5m]))
          unless on (job, instance) (last_over_time(geodns_is_primary[1d]) == 1
            and on (job) last_over_time(ALERTS{alertname="GeodnsPrimaryLost", alertstate="firing"}[1h]))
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
      - alert: GeodnsPanics
        expr: increase(geodns_dropped_total{reason="panic"}[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} dropped queries after a panic; please report this, with the details from its log'
          runbook: runbooks/README.md
      - alert: GeodnsRateLimited
        expr: rate(geodns_responses_limited_total[5m]) > 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanize }} responses per second over the rate limit; find the network in the rate-limited log lines, and add it to rrl.exempt if it is your own proxy or NAT'
          runbook: floods.md
      - alert: GeodnsOverloaded
        expr: sum by (job) (rate(geodns_dropped_total{reason="overload"}[5m]) > 1)
        for: 15m
        labels: {severity: page}
        annotations:
          summary: 'Overloaded name servers drop {{ $value | humanize }} queries per second:{{ range query "rate(geodns_dropped_total{reason=\"overload\"}[5m]) > 1" }} {{ .Labels.instance }}{{ end }}; check for a flood or a lack of CPU'
          runbook: runbooks/README.md#the-server-is-overloaded
      - alert: GeodnsQueryLogDrops
        expr: rate(geodns_dnstap_dropped_total[5m]) > 0 or geodns_dnstap_failing == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: the query log loses entries; check the disk or the collector, or log only a sample'
          runbook: log.md#settings
      - alert: GeodnsBalancerDropped
        expr: sum by (job, instance) (rate(geodns_proxy_headers_total{state=~"invalid|unlisted"}[5m])) > 0.1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} drops the queries of a load balancer; geodns status names it, and gives the remedy'
          runbook: balancer.md
      - alert: GeodnsCheckEditFails
        expr: >-
          max by (job) (geodns_check_edits_failing > 0
            unless on (job, instance) (geodns_incidents unless on (job, instance) geodns_incidents{kind="check-edit", level="critical"}))
        labels: {severity: page}
        annotations:
          summary: 'No node passes an edited check, which applies ten minutes after the edit; geodns status names it'
          runbook: health.md#an-edited-check-is-on-trial
      - alert: GeodnsNodeFlaky
        expr: max by (job) (geodns_targets_flaky) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'A node fails many of its probes; geodns status names it'
          runbook: health.md#nodes-that-half-fail
      - alert: GeodnsTLSAMismatch
        expr: max by (job) (geodns_tlsa_mismatches) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: 'The certificate of a mail server matches no TLSA record; geodns status prints the record to add'
          runbook: health.md#tlsa-records
      - alert: GeodnsNoRoute
        expr: max by (job) (geodns_routable) == 0 unless on (job) geodns_isolated == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: No name server passes /routez; run geodns route in on one that was taken out
          runbook: balancer.md#no-server-is-routed
      - alert: GeodnsRouteWithdrawn
        expr: geodns_routable == 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has failed /routez for an hour; its response gives the reason'
          runbook: balancer.md#which-servers-get-clients
      - alert: GeodnsXDPUnused
        expr: geodns_xdp_active == 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} does not use AF_XDP on {{ $labels.interface }}; geodns status says why'
          runbook: xdp.md
      - alert: GeodnsServfail
        # This also pages if no incident explains it.
        expr: >-
          sum by (job) (rate(geodns_responses_total{rcode="SERVFAIL"}[5m]) > 1
            unless on (job, instance) (geodns_incidents{kind=~"zone-down|writer|unsteered|alias-gone"}
              unless on (job, instance) geodns_incidents{kind=~"zone-down|writer|unsteered|alias-gone", level="critical"}))
        for: 5m
        labels: {severity: page}
        annotations:
          summary: '{{ $value | humanize }} queries per second get SERVFAIL on{{ range query "rate(geodns_responses_total{rcode=\"SERVFAIL\"}[5m]) > 1" }} {{ .Labels.instance }}{{ end }}; check for zones that never loaded or a failover without a writer'
          runbook: runbooks/README.md#queries-get-servfail
      - alert: GeodnsRiskyChange
        expr: >-
          max by (job) (geodns_risky_changes{outcome="served"} > 0
            unless on (job, instance) (geodns_incidents unless on (job, instance) geodns_incidents{kind="risky-change", level="critical"}))
        labels: {severity: page}
        annotations:
          summary: 'A change that looks like a mistake is being served; geodns status says how to undo it'
          runbook: runbooks/README.md#a-change-looks-like-a-mistake
      - alert: GeodnsRiskyUpdateRefused
        expr: max by (job) (geodns_risky_changes{outcome="refused"} > 0)
        labels: {severity: ticket}
        annotations:
          summary: 'An update that looks like a mistake was refused; geodns status names its key'
          runbook: runbooks/README.md#a-change-looks-like-a-mistake
      - alert: GeodnsZoneBroken
        expr: geodns_zone_failures > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: broken zone files: {{ $value }}; any last good versions stay in service; run geodns status for the errors'
          runbook: runbooks/README.md#a-zone-file-is-broken
      - alert: GeodnsZoneExpired
        expr: >-
          max by (job) (geodns_secondary_zones{state="expired"} > 0
            unless on (job, instance) (geodns_incidents unless on (job, instance) geodns_incidents{kind="zone-down", level="critical"}))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'Secondary zones have expired and return SERVFAIL on{{ range query "geodns_secondary_zones{state=\"expired\"} > 0" }} {{ .Labels.instance }}{{ end }}; run geodns zone status there for the cause'
          runbook: runbooks/README.md#a-zone-has-expired
      - alert: GeodnsPrimariesFail
        expr: geodns_secondary_zones{state=~"failing|waiting"} > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: zones that no primary refreshes: {{ $value }}; see geodns zone status for the cause and the time left'
          runbook: runbooks/README.md#a-zone-has-expired
      - alert: GeodnsReloadBroken
        expr: geodns_last_reload_success == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: the last reload had errors; run geodns reload to see them'
          runbook: runbooks/README.md
      - alert: GeodnsUpgradeFailed
        expr: geodns_last_upgrade_success == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: the last upgrade failed and the old version is still running; see geodns status'
          runbook: upgrade.md
      - alert: GeodnsStoreFails
        # increase() misses errors that occur at startup.
        expr: increase(geodns_store_errors_total[15m]) > 0 or (geodns_store_errors_total > 0 and time() - process_start_time_seconds < 900) or geodns_store_failing == 1
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: the store is failing, so updates are refused, or drains and verdicts may be lost on restart; see geodns status and the log'
          runbook: runbooks/damaged-store.md
      - alert: GeodnsSecondaryBehind
        expr: >-
          geodns_peer_lag_seconds > 60
          unless on (job, instance, peer) label_replace(geodns_fleet_peer_stopped, "peer", "$1", "address", "(.*)")
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'Secondary {{ $labels.peer }} is {{ $value | humanizeDuration }} behind; run geodns status --peers on {{ $labels.instance }} to find the zone'
          runbook: runbooks/README.md#a-secondary-is-behind
      - alert: GeodnsSecondaryDiffers
        expr: geodns_peer_zones_differing > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'A secondary has the right serial but other records (copies: {{ $value }}); run geodns status --peers on {{ $labels.instance }} for the repair'
          runbook: runbooks/README.md#a-secondary-is-behind
      - alert: GeodnsSecondarySilent
        expr: >-
          geodns_peers{state="silent"} > 0
          unless geodns_peers{state="silent"} <= on (job, instance) group_left count by (job, instance) (geodns_fleet_peer_stopped)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: secondaries that do not respond: {{ $value }}; run geodns status --peers to list them'
          runbook: runbooks/README.md#a-secondary-is-behind
      - alert: GeodnsSerialsDiffer
        expr: max by (job, zone) (geodns_zone_serial) != min by (job, zone) (geodns_zone_serial)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'The name servers have different versions of {{ $labels.zone }}'
          runbook: runbooks/README.md#a-secondary-is-behind
  - name: geodns-limits
    rules:
      - alert: GeodnsLimitReached
        # The excluded limits are also reached in normal operation, or by one misbehaving client.
        expr: increase(geodns_limit_reached_total{limit!~"udp-payload|tcp-idle|tcp-per-client|tcp-slow-reader|tcp-queries|tls-handshake|transfers-in|additional-lookups|tcp-cpus|file-events|history|log-lines"}[15m]) > 0
        for: 20m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} keeps reaching the limit {{ $labels.limit }}'
          runbook: limits.md
  - name: geodns-dnssec
    rules:
      - alert: GeodnsZoneBogus
        expr: >-
          max by (job) (geodns_dnssec_problem_zones{kind="bogus"} > 0
            unless on (job, instance) (geodns_incidents unless on (job, instance) geodns_incidents{kind="dnssec-bogus", level="critical"}))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'Zones that validating resolvers reject: {{ $value }}; geodns dnssec status gives the cause'
          runbook: runbooks/expiring-signatures.md#resolvers-reject-the-zone
      - alert: GeodnsSignaturesExpiring
        # This also pages if no incident explains it.
        expr: >-
          min by (job, zone) (geodns_dnssec_signatures_expire_seconds < 3 * 86400
            unless on (job, instance) (geodns_incidents{kind=~"dnssec-failing|dnssec-bogus"}
              unless on (job, instance) geodns_incidents{kind=~"dnssec-failing|dnssec-bogus|refresh", level="critical"}))
        for: 5m
        labels: {severity: page}
        annotations:
          summary: 'The signatures of {{ $labels.zone }} expire in {{ $value | humanizeDuration }}'
          runbook: runbooks/expiring-signatures.md#under-three-days-are-left
      - alert: GeodnsSignaturesOverdue
        expr: geodns_dnssec_problem_zones{kind="overdue"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: zones whose signatures were not renewed: {{ $value }}; check the primary and the transfers'
          runbook: runbooks/expiring-signatures.md
      - alert: GeodnsDNSSECProblem
        expr: geodns_dnssec_problem_zones{kind="other"} > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: zones whose keys need attention: {{ $value }}; geodns dnssec status gives the remedy'
          runbook: runbooks/expiring-signatures.md
      - alert: GeodnsTablesMissing
        expr: sum by (job) (rate(geodns_dnssec_tables_missing_total[5m]) > 0)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: 'Answers are unsteered or fail on{{ range query "rate(geodns_dnssec_tables_missing_total[5m]) > 0" }} {{ .Labels.instance }}{{ end }}, because their signatures are missing or have expired'
          runbook: runbooks/expiring-signatures.md#steered-answers-have-no-signature
  - name: geodns-fleet
    rules:
      - alert: GeodnsFleetPeerSilent
        expr: geodns_fleet_peer_problem{problem=~"silent|unreadable"} unless on (job, instance, peer) geodns_fleet_peer_stopped
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: the name server {{ $labels.peer }} is {{ $labels.problem }}, so its site may have no vote'
          runbook: runbooks/fleet.md#a-server-has-a-problem
      - alert: GeodnsFleetUnreached
        expr: >-
          geodns_fleet_servers{state="unreached"} > 0
          unless on (job, instance) sum by (job, instance) (geodns_fleet_servers{state!="heard"}) <= count by (job, instance) (geodns_fleet_peer_stopped)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: configured name servers that it has never reached: {{ $value }}'
          runbook: runbooks/fleet.md#a-server-has-a-problem
      - alert: GeodnsFleetRelayed
        expr: geodns_fleet_peer_problem{problem="relayed"}
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: the name server {{ $labels.peer }} is heard only through other servers; check the link to it'
          runbook: runbooks/fleet.md#a-server-has-a-problem
      - alert: GeodnsFleetOneWay
        expr: geodns_fleet_peer_problem{problem="does-not-hear-us"}
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: the name server {{ $labels.peer }} is heard, but does not hear this one; check the firewall and the keys'
          runbook: runbooks/fleet.md#a-server-has-a-problem
      - alert: GeodnsFleetDuplicateName
        expr: geodns_fleet_peer_problem{problem="duplicate-name"}
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: two name servers are called {{ $labels.peer }}; give each its own identity.id-server'
          runbook: runbooks/fleet.md#a-server-has-a-problem
      - alert: GeodnsFleetDispute
        expr: geodns_fleet_dispute_seconds > 300
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: some name servers find a node up and others down; geodns status --long shows the votes'
          runbook: runbooks/fleet.md#the-servers-disagree-about-a-node
      - alert: GeodnsFleetGeographyDiffers
        expr: geodns_fleet_peer_problem{problem="other-geography"}
        for: 2h
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }}: the name server {{ $labels.peer }} has other geolocation data, so clients can get different sites'
          runbook: runbooks/fleet.md#a-server-has-a-problem
  - name: geodns-primary
    rules:
      - alert: GeodnsPrimaryLost
        # All secondaries must agree, so that one that is cut off does not page. A lost site pages for its primary.
        expr: >-
          min by (job) (geodns_role_problems{problem="primary-silent"} and on (job, instance) geodns_is_primary == 0 and on (job, instance) geodns_primary_term > 0) > 0
          unless on (job) (last_over_time(geodns_fleet_own_site[1h])
            and on (job, instance) last_over_time(geodns_is_primary[1h]) == 1
            and on (job, site) ALERTS{alertname="GeodnsSiteDown"}
            unless on (job, instance) last_over_time((geodns_fleet_own_site and on (job, site) ALERTS{alertname="GeodnsSiteDown"} offset 3m)[1h:5m]))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'The primary is lost, so zones cannot be changed; check its site from outside, then restart it, or run geodns promote on one other server'
          runbook: runbooks/lost-primary.md#the-primary-is-lost
      - alert: GeodnsPrimaryWaiting
        expr: max by (job) (geodns_role_problems{problem="primary-waiting"} > 0)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'The primary holds updates, zone files and new keys; geodns status there says why'
          runbook: runbooks/fleet.md#the-primary-is-waiting
      - alert: GeodnsPrimaryAlone
        # Not if all other servers were stopped on purpose. One that returns needs a moment to become the standby.
        expr: >-
          max by (job) (geodns_role_problems{problem="primary-alone"} > 0
            unless on (job, instance) sum by (job, instance) (geodns_fleet_servers) - 1 <= count by (job, instance) (last_over_time(geodns_fleet_peer_stopped[2m])))
        for: 0m
        labels: {severity: page}
        annotations:
          summary: 'The primary has had no standby for a minute, so only it has new updates; start or reconnect another server'
          runbook: runbooks/fleet.md#the-fleet-is-not-protected
      - alert: GeodnsUnprotected
        expr: max by (job) (geodns_role_problems{problem="unprotected"} > 0)
        for: 0m
        labels: {severity: ticket}
        annotations:
          summary: 'For ten minutes, one more fault could have stopped changes; geodns status says why'
          runbook: runbooks/fleet.md#the-fleet-is-not-protected
      - alert: GeodnsUpdatesUnrecovered
        expr: max by (job) (geodns_role_problems{problem="updates-unrecovered"} > 0)
        for: 0m
        labels: {severity: page}
        annotations:
          summary: 'A primary without a standby has lost acknowledged updates; repeat them, then run geodns reload --force'
          runbook: runbooks/fleet.md#acknowledged-updates-are-lost
      - alert: GeodnsEtcdUnusable
        expr: >-
          max by (job) (geodns_role_problems{problem=~"etcd-unusable|etcd-prefix-taken"} > 0
            unless geodns_role_problems{problem="etcd-unusable"} <= on (job, instance) group_left count by (job, instance) (geodns_fleet_peer_stopped))
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'A server cannot use a member of etcd; geodns status there says why'
          runbook: runbooks/fleet.md#the-fleet-is-not-protected
      - alert: GeodnsTakeoversFrequent
        expr: max by (job) (geodns_role_problems{problem="takeovers-frequent"} > 0)
        for: 0m
        labels: {severity: ticket}
        annotations:
          summary: 'The primary was replaced three times within an hour; check the disks and the network to etcd'
          runbook: runbooks/fleet.md#the-fleet-is-not-protected
      - alert: GeodnsNoPrimary
        expr: geodns_role_problems{problem="no-primary"} > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} knows of no primary; connect it to the other servers, or run the first geodns promote'
          runbook: runbooks/fleet.md#the-primary-is-waiting
      - alert: GeodnsVersionsExported
        expr: geodns_role_problems{problem="versions-exported"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} had changes that the primary lacks; geodns status there names the exported files'
          runbook: runbooks/lost-primary.md#when-the-old-primary-returns
      - alert: GeodnsZoneFileHeld
        expr: geodns_role_problems{problem="zone-file-held"} > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'The primary {{ $labels.instance }} ignores edits to a zone file since its promotion; geodns status there says how to accept it'
          runbook: runbooks/lost-primary.md#promoting-a-secondary
      - alert: GeodnsMemberDrifted
        # The servers report a difference only after ten minutes.
        expr: max by (job) (geodns_role_problems{problem="member-drifted"} > 0)
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: 'A promotion would change the configuration or hold zone files; geodns status names the server and the remedy'
          runbook: runbooks/lost-primary.md#a-member-is-not-ready
      - alert: GeodnsPullFailing
        expr: geodns_pull_failing > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} gets no new commits; geodns status there says why'
          runbook: git.md#when-a-pull-fails
      - alert: GeodnsDelegationBroken
        # An incident has already waited for five minutes. The last part waits as long for an older server.
        expr: >-
          max by (job) (
            geodns_delegation_problems{problem="delegation-lost"} > 0
              and on (job, instance) geodns_incidents{kind="delegation-lost", level="critical", cause!="name-servers-failing"}
            or geodns_delegation_problems{problem="delegation-ds-wrong"} > 0 and on (job, instance) geodns_incidents{kind="dnssec-bogus", level="critical"}
            or min_over_time(geodns_delegation_problems{problem=~"delegation-lost|delegation-ds-wrong"}[5m]) > 0
              and geodns_delegation_problems and geodns_delegation_problems offset 5m > 0 unless on (job, instance) geodns_incidents)
        labels: {severity: page}
        annotations:
          summary: 'A zone has lost its delegation, or has a wrong DS record; geodns status names the zone'
          runbook: delegation.md#faults
      - alert: GeodnsDelegationFaulty
        expr: >-
          max by (job) (geodns_delegation_problems{problem=~"delegation-foreign-server|delegation-glue-wrong"} > 0
            or geodns_delegation_problems{problem="delegation-server-silent"} > 0
              unless on (job, instance) geodns_incidents{kind="name-servers-failing"})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'A delegation has a wrong or silent name server; geodns status names the server'
          runbook: delegation.md#faults
      - alert: GeodnsKeysNotCopied
        expr: max by (job) (geodns_role_problems{problem="keys-not-copied"} > 0)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'A signer lacks signing keys, so a promotion there would block signed zones; geodns status names it'
          runbook: runbooks/fleet.md#the-primary-is-waiting
  # These two rules report the incidents that the rules above miss, so a new kind needs no rule. The incidents of one fault have
  # the same label "cause". Each line in the brackets leaves a fault to a rule above, but only while that one is pending or firing.
  - name: geodns-incidents
    rules:
      - alert: GeodnsCriticalIncident
        # One server that is cut off from the others does not page. Busy nodes take turns at failing, so their level wavers.
        expr: >-
          max by (job, cause) (geodns_incidents{level="critical", cause!="cut-off"} > 0
            or max_over_time(geodns_incidents{kind="nodes-busy", level="critical", cause="nodes-busy"}[1m]))
          unless on (job, cause) (
            geodns_incidents{kind="name-down"} and on (job) ALERTS{alertname=~"Geodns(NothingLive|FailoverHeld)"}
            or geodns_incidents{kind="site-down"} and on (job) ALERTS{alertname="GeodnsSiteDown"}
            or geodns_incidents{kind=~"nodes-down|nodes-busy"} and on (job) ALERTS{alertname="GeodnsManyNodesDown"}
            or geodns_incidents{kind="writer"} and on (job) ALERTS{alertname="GeodnsWriters"}
            or geodns_incidents{kind="unsteered"} and on (job) ALERTS{alertname="GeodnsUnsteered"}
            or geodns_incidents{kind="alias-gone"} and on (job) ALERTS{alertname="GeodnsAliasTargetGone"}
            or geodns_incidents{kind="check-edit"} and on (job) ALERTS{alertname="GeodnsCheckEditFails"}
            or geodns_incidents{kind="risky-change"} and on (job) ALERTS{alertname="GeodnsRiskyChange"}
            or geodns_incidents{kind="isolated"} and on (job) ALERTS{alertname="GeodnsIsolated"}
            or geodns_incidents{kind="route-none"} and on (job) ALERTS{alertname="GeodnsNoRoute"}
            or geodns_incidents{kind="primary"} and on (job) ALERTS{alertname=~"Geodns(PrimaryLost|PrimaryWaiting|NoPrimary)"}
            or geodns_incidents{kind="zone-down"} and on (job) ALERTS{alertname=~"Geodns(ZoneExpired|Servfail)"}
            or geodns_incidents{kind="dnssec-bogus"} and on (job) ALERTS{alertname="GeodnsZoneBogus"}
            or geodns_incidents{kind=~"dnssec-failing|refresh"} and on (job) ALERTS{alertname="GeodnsSignaturesExpiring"}
            or geodns_incidents{kind=~"delegation-lost|dnssec-bogus", cause!="name-servers-failing"} and on (job) ALERTS{alertname="GeodnsDelegationBroken"})
        for: 2m
        labels: {severity: page}
        annotations:
          summary: 'A critical incident has the cause {{ $labels.cause }}; geodns status says what to do'
          runbook: incidents.md#all-kinds
      - alert: GeodnsIncident
        # What only follows from a drain is planned.
        expr: >-
          max by (job, cause) (geodns_incidents{level="warning", cause!="drain"} > 0 or geodns_incidents{level="warning", kind="drain"} > 0
            or geodns_incidents{kind="nodes-busy", level="critical", cause="nodes-busy"})
          unless on (job, cause) (
            geodns_incidents{level="critical", cause!~"cut-off|nodes-busy"}
            or ALERTS{alertname="GeodnsCriticalIncident", alertstate="firing"}
            or geodns_incidents{kind=~"site-down|nodes-down"} and on (job) ALERTS{alertname="GeodnsNodesDown"}
            or geodns_incidents{kind="nodes-flaky"} and on (job) ALERTS{alertname="GeodnsNodeFlaky"}
            or geodns_incidents{kind="unchecked"} and on (job) ALERTS{alertname="GeodnsCannotProbe"}
            or geodns_incidents{kind="alias-failing"} and on (job) ALERTS{alertname="GeodnsAliasLookupsFail"}
            or geodns_incidents{kind="tlsa-mismatch"} and on (job) ALERTS{alertname="GeodnsTLSAMismatch"}
            or geodns_incidents{kind="isolated"} and on (job) ALERTS{alertname="GeodnsIsolated"}
            or geodns_incidents{kind="overload"} and on (job) ALERTS{alertname="GeodnsOverloaded"}
            or geodns_incidents{kind="store"} and on (job) ALERTS{alertname="GeodnsStoreFails"}
            or geodns_incidents{kind="zone-file"} and on (job) ALERTS{alertname="GeodnsZoneBroken"}
            or geodns_incidents{kind="risky-update-refused"} and on (job) ALERTS{alertname="GeodnsRiskyUpdateRefused"}
            or geodns_incidents{kind="refresh"} and on (job) ALERTS{alertname="GeodnsPrimariesFail"}
            or geodns_incidents{kind="secondary"} and on (job) ALERTS{alertname=~"Geodns(Secondary.*)"}
            or geodns_incidents{kind="dnssec-failing"} and on (job) ALERTS{alertname=~"Geodns(SignaturesOverdue|DNSSECProblem)"}
            or geodns_incidents{kind=~"cut-off|fleet-.*"} and on (job) ALERTS{alertname=~"Geodns(FleetPeerSilent|FleetUnreached|FleetRelayed|FleetOneWay|FleetDuplicateName|FleetDispute)"}
            or geodns_incidents{kind=~"etcd.*|no-standby|unprotected"} and on (job) ALERTS{alertname=~"Geodns(EtcdUnusable|PrimaryAlone|Unprotected)"}
            or geodns_incidents{kind=~"updates-unrecovered|exported"} and on (job) ALERTS{alertname=~"Geodns(UpdatesUnrecovered|VersionsExported)"}
            or geodns_incidents{kind=~"pull|drifted|file-held"} and on (job) ALERTS{alertname=~"Geodns(PullFailing|MemberDrifted|ZoneFileHeld)"}
            or geodns_incidents{kind=~"delegation-wrong|delegation-server-silent"} and on (job) ALERTS{alertname="GeodnsDelegationFaulty"})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'A warning has the cause {{ $labels.cause }}; geodns status says what to do'
          runbook: incidents.md#all-kinds
