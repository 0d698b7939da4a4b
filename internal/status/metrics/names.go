package metrics

import "github.com/prometheus/client_golang/prometheus"

// descs lists all metrics of the server.
var descs []*prometheus.Desc

func desc(name, help string, labels ...string) *prometheus.Desc {
	descs = append(descs, prometheus.NewDesc("geodns_"+name, help, labels, nil))
	return descs[len(descs)-1]
}

var (
	requestsDesc      = desc("requests_total", "Requests received, including malformed ones.", "proto", "family")
	requestBytesDesc  = desc("request_bytes_total", "Request bytes received, excluding transport headers.", "proto", "family")
	responsesSentDesc = desc("responses_sent_total", "Responses sent.", "proto", "family")
	responseBytesDesc = desc("response_bytes_total", "Response bytes sent, excluding transport headers.", "proto", "family")

	typesDesc     = desc("questions_total", "Queries parsed, by QTYPE.", "type")
	featuresDesc  = desc("request_features_total", "Requests by EDNS feature.", "feature")
	rcodesDesc    = desc("responses_total", "Responses generated, by RCODE.", "rcode")
	outcomesDesc  = desc("outcomes_total", "Queries by outcome.", "outcome")
	droppedDesc   = desc("dropped_total", "Requests dropped without a response, by reason.", "reason")
	errorsDesc    = desc("socket_errors_total", "Socket errors, by system call.", "call")
	limitedDesc   = desc("responses_limited_total", "Responses that exceeded the rate limit; also counted in log-only mode.")
	reachedDesc   = desc("limit_reached_total", "Times that a limit was reached.", "limit")
	cookiesDesc   = desc("request_cookies_total", "Requests with a DNS cookie, by cookie state.", "state")
	truncatedDesc = desc("responses_truncated_total", "Truncated responses (TC bit set).")
	sizesDesc     = desc("response_size_bytes", "Response size in bytes.", "proto")
	durationsDesc = desc("request_duration_seconds",
		"Time from reading a request to sending its response; measured per batch for UDP.", "proto")

	tcpOpenDesc     = desc("tcp_connections", "Open client TCP connections.")
	tcpLimitDesc    = desc("tcp_connections_limit", "Maximum number of open TCP connections.")
	tcpEventsDesc   = desc("tcp_connection_events_total", "TCP connection events.", "event")
	tlsRequestsDesc = desc("tls_requests_total",
		"Requests received over TLS; also counted as TCP. All TLS metrics are omitted if TLS is disabled.")
	tlsHandshakesDesc = desc("tls_handshakes_total", "TLS handshakes, by result: ok, failed.", "result")
	tlsNotAfterDesc   = desc("tls_certificate_expiry_timestamp_seconds", "Expiry time of the TLS certificate, in Unix seconds.")
	loggedDesc        = desc("dnstap_entries_total", "Entries written to the query log.")
	notLoggedDesc     = desc("dnstap_dropped_total", "Entries of the query log that were lost, because its output was slow or failed.")
	logFailingDesc    = desc("dnstap_failing", "1 while the query log cannot be written; geodns status says why.")
	proxyDesc         = desc("proxy_headers_total",
		"Datagrams and connections by PROXY header: "+
			"valid, invalid (or missing, from a balancer), unlisted (the sender is not in proxy-allow).", "state")
	xdpActiveDesc = desc("xdp_active", "Whether AF_XDP serves a configured interface. All XDP metrics are omitted if there is none.",
		"interface")
	xdpQueriesDesc = desc("xdp_queries_total", "UDP queries received over AF_XDP; also counted as UDP.")
	xdpSlowDesc    = desc("xdp_slow_responses_total",
		"Responses to those queries that were sent through a socket, because they needed fragments.")
	listenersDesc     = desc("listeners_running", "Socket read loops that are running.")
	listenersWantDesc = desc("listeners_started", "Socket read loops that should be running.")

	zonesDesc       = desc("zones", "Zones being served.")
	brokenDesc      = desc("zone_failures", "Zone files that currently fail to load.")
	riskyDesc       = desc("risky_changes", "Recent changes that look like mistakes.", "outcome")
	shrunkDesc      = desc("zone_shrunk", "Zone files rejected for exceeding shrink-limit.")
	loadsDesc       = desc("zone_loads_total", "Zone file loads, by result: taken (accepted), refused.", "result")
	recordsDesc     = desc("records", "Records in all zones.")
	serialDesc      = desc("zone_serial", "Current SOA serial; omitted if there are too many zones.", "zone")
	zoneRecordsDesc = desc("zone_records", "Records in a zone.", "zone")
	loadedDesc      = desc("zone_loaded_timestamp_seconds", "Load time of the current zone version, in Unix seconds.", "zone")

	copiesDesc = desc("secondary_zones",
		"Secondary zones, by state: serving, failing (served, but refreshes fail), expired, waiting (not transferred yet).", "state")
	exchangesDesc = desc("transfers_total", "Outgoing transfers, incoming NOTIFYs and updates, by outcome.", "kind")
	expiresDesc   = desc("zone_expires_seconds",
		"Time until a secondary zone expires unless it is refreshed; negative once expired; omitted if there are too many zones.", "zone")

	reloadsDesc = desc("reloads_total",
		"Reloads by result: ok, broken (at least one zone is broken), failed (nothing was reloaded).", "result")
	lastReloadDesc = desc("last_reload_timestamp_seconds", "Time of the last reload, in Unix seconds; 0 if never reloaded.")
	targetsDesc    = desc("targets",
		"Probe targets, by state: up, down, ineligible (healthy, but not in the required role), "+
			"unknown, joining, refused (probing not allowed).", "state")
	turnsDesc  = desc("verdict_turns_total", "Health state changes, by new state.", "state")
	drillDesc  = desc("drill", "Whether a drill is simulating the loss of a site by suppressing its probes.")
	dampedDesc = desc("targets_damped", "Targets that flapped and need extra successful probes to come back up.")
	flakyDesc  = desc("targets_flaky", "Targets that fail many of their probes, whether they are up or down at the moment.")
	drainsDesc = desc("drains", "Drains set by command, by state: active, scheduled.", "state")
	namesDesc  = desc("steered_names",
		"Steered RRsets, by state: whole (all up), reduced (some are not), nothing-live (also without an address); omitted if there are too many.", "state")
	sitesDownDesc = desc("sites_down", "Sites whose probed nodes are all down, unless the site is drained.")
	unsteeredDesc = desc("unsteered_zones", "Zones with steering records that do not work as written; geodns status gives the reasons.")
	failoversDesc = desc("failovers",
		"Failovers, by active step: first (the preferred one), other, held (not up, but still in use).", "step")
	writersDesc = desc("writers",
		"Writable nodes in a failover; alert on any value other than 1; omitted if there are too many failovers.", "zone", "name", "type")
	logLostDesc      = desc("log_lines_lost_total", "Lines of the server's log that were lost, because the log was stuck, closed or full.")
	storeErrorsDesc  = desc("store_errors_total", "Failed store reads and writes.")
	storeFailingDesc = desc("store_failing", "1 while the store is unusable, or writes to it fail; geodns status says why.")
	isolatedDesc     = desc("isolated",
		"Whether the server is isolated: all connectivity checks (anchors) fail and no node outside its site responds.")
	heldDesc    = desc("verdicts_held", "Targets that would be down if the server were not isolated.")
	anchorsDesc = desc("anchors", "Connectivity checks (anchors), by state: answering, failing; omitted if there are none.", "state")
	rateDesc    = desc("place_answers_per_second",
		"Answers per second pointing to a capacity-limited site or node, averaged over ten seconds; omitted if there are too many.",
		"kind", "place", "zone")
	capacityDesc = desc("place_capacity", "Capacity of a site or node, in answers per second from this server.",
		"kind", "place", "zone")
	spillDesc = desc("place_spill_ratio",
		"Fraction of clients diverted from a site or node because it is over capacity, from 0 to 1.", "kind", "place", "zone")
	rampsDesc        = desc("ramps", "Sites and records whose traffic is being gradually restored after recovery.")
	publicationsDesc = desc("verdict_publications_total", "Health snapshots published to the query path.")
	probesDesc       = desc("probes_total", "Completed probes, by type and result: ok, failed, local (error on this machine).",
		"type", "result")
	probeSecondsDesc = desc("probe_duration_seconds", "Duration of probes.", "type")
	inFlightDesc     = desc("probes_running", "Probes in flight.")
	targetUpDesc     = desc("target_up",
		"Target health: 1 up (or ineligible), 0 down, NaN unknown; omitted if there are too many targets.", "address", "check", "zone")
	targetSecondsDesc = desc("target_probe_seconds", "Duration of the last probe of a target.", "address", "check", "zone")
	targetAtDesc      = desc("target_probe_timestamp_seconds",
		"Time of a target's last completed probe, in Unix seconds; 0 if never probed.", "address", "check", "zone")

	upgradeOKDesc    = desc("last_upgrade_success", "0 if the last upgrade failed and the old process is still running, otherwise 1.")
	lastReloadOKDesc = desc("last_reload_success", "Whether the last reload completed without errors.")
	buildDesc        = desc("build_info", "Build information; always 1.", "version", "goversion")

	routableDesc = desc("routable", "1 if /routez passes.")
	trialsDesc   = desc("check_edits_failing", "Edited checks that no node passes, although some did before the edit.")
	tlsaDesc     = desc("tlsa_mismatches", "Mail servers whose certificate matches none of their TLSA records.")

	peersDesc = desc("peers",
		"Secondaries, by state: in-sync, behind (behind or ahead on any zone), silent (not responding), unknown (not fully polled yet).",
		"state")
	behindDesc = desc("peer_zones_behind",
		"Zones that are outdated, missing or different on a secondary; omitted if there are too many secondaries.", "peer")
	differingDesc = desc("peer_zones_differing", "Copies on secondaries that have the same serial as this server, but different records.")
	lagDesc       = desc("peer_lag_seconds",
		"Age of the oldest version that a secondary does not have yet; 0 if it is up to date.", "peer")
	convergenceDesc = desc("peer_convergence_seconds", "Time from publishing a zone version until it is seen on a secondary.", "peer")
	peerErrorsDesc  = desc("peer_errors_total", "SOA queries to a secondary that got no response or no serial.", "peer")
)
