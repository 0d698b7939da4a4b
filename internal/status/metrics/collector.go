package metrics

import (
	"cmp"
	"math"
	"runtime"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"geodns/internal/base/limit"
	"geodns/internal/base/problem"
	"geodns/internal/change/gitdir"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/server"
	"geodns/internal/status/admin"
	"geodns/internal/transfer"
	"geodns/internal/transfer/converge"
)

// MaxZones is the number of zones for which a metric has series. This keeps scrapes fast and
// limits the monitoring system's memory use. A zone has up to 11 series.
const MaxZones = 300

// MaxTargets is the number of probe targets above which only totals are exported.
const MaxTargets = 500

// MaxWriters limits the series for role=writable failovers. Above the limit, only failovers without
// exactly one writer are exported, since alerts depend on them.
const MaxWriters = 300

// MaxPeers is the number of secondaries above which per-peer series are omitted. Each secondary
// adds about 20 series.
const MaxPeers = 100

// collector reads the server's owners on every scrape.
type collector struct {
	*admin.Admin
	totals     totals
	zoneSeries zoneSeries
}

// NewRegistry returns a registry with the server, Go runtime and process metrics.
func NewRegistry(from *admin.Admin) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(&collector{Admin: from}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range descs {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	s := newSink(out)
	c.traffic(s)
	c.zones(s)
	c.safeguards(s)
	signing(s, c.Keys.Brief())
	aliasMetrics(s, c.Aliases.Status(math.MaxInt))
	c.reloads(s)
	c.probes(s)
	c.steering(s)
	all := c.Incidents.Inventory(MaxZones)
	inventory(s, all)
	c.zoneSeries.collect(s, all.Zones)
	busiestZones(s, c.Snapshot.Load().Zones)
	peers(s, c.Primary.Watcher().Status(0).Peers)
	fleetMetrics(s, c.FleetReader.FleetStatus(1), c.Fleet.Status())
	roleMetrics(s, c.Member.Role(), append(c.Member.Problems(), c.Files.HeldFiles()...))
	delegationMetrics(s, c.Delegations.Problems())
	s.gauge(pullFailingDesc, boolValue(gitdir.Read(c.Settings.Start.Zones).Failure != ""))
	s.gauge(buildDesc, 1, c.Version, runtime.Version())
}

func (c *collector) traffic(s sink) {
	n := c.Server.Counters()
	for first, flow := range map[server.Counter][]string{
		server.UDP4Queries: {"udp", "ipv4"}, server.UDP6Queries: {"udp", "ipv6"},
		server.TCP4Queries: {"tcp", "ipv4"}, server.TCP6Queries: {"tcp", "ipv6"},
	} {
		for i, desc := range []*prometheus.Desc{requestsDesc, requestBytesDesc, responsesSentDesc, responseBytesDesc} {
			s.counter(desc, n[first+server.Counter(i)], flow...)
		}
	}
	for slot := range server.Types {
		s.counter(typesDesc, n.Type(slot), server.TypeName(slot))
	}
	s.counter(outcomesDesc, n[server.Rejected], "rejected")
	for o := range resolver.Outcome(resolver.Outcomes) {
		s.counter(outcomesDesc, n.Outcome(o), o.String())
	}
	// Workers count these limits separately, to avoid contention.
	byWorkers := map[limit.Limit]uint64{
		limit.UDPPayload: n[server.Oversized], limit.AdditionalLookups: n[server.LookupsLimited],
		limit.NSEC3Iterations: n[server.ProofsLimited],
	}
	for l := range limit.Number {
		s.counter(reachedDesc, c.Reached[l].Load()+byWorkers[l], l.String())
	}
	s.counters(rcodesDesc, n.ByRcode())
	s.counters(featuresDesc, counts{"edns": n[server.EDNS], "do": n[server.DNSSEC], "ecs": n[server.Subnet]})
	s.counters(droppedDesc, counts{
		"unusable": n[server.Dropped], "unanswered": n[server.Unanswered], "panic": n[server.Panics],
		"socket-full": n[server.SendDropped], "overload": n[server.ReceiveDropped],
	})
	s.counters(errorsDesc, counts{"receive": n[server.ReceiveErrors], "send": n[server.SendErrors], "accept": n[server.TCPAcceptErrors]})
	s.counters(tcpEventsDesc, counts{
		"accepted": n[server.TCPAccepted], "refused": n[server.TCPRefused],
		"evicted": n[server.TCPEvicted], "timeout": n[server.TCPTimeouts],
	})
	s.counters(cookiesDesc, counts{"new": n[server.CookiesNew], "valid": n[server.CookiesValid], "invalid": n[server.CookiesInvalid]})
	s.counters(proxyDesc, counts{"valid": n[server.Proxied], "invalid": n[server.ProxyInvalid], "unlisted": n[server.ProxyUnlisted]})
	s.counter(loggedDesc, n[server.LogEntries])
	s.counter(notLoggedDesc, n[server.LogDropped])
	s.gauge(logFailingDesc, boolValue(c.Server.DnstapErr() != nil))
	s.counter(tablesDesc, n[server.TablesMissing])
	s.counter(truncatedDesc, n[server.Truncated])
	s.counter(limitedDesc, n[server.RateLimited])
	s.histogram(sizesDesc, server.SizeBounds(), n.Sizes(server.OverUDP), float64(n[server.UDP4ReplyBytes]+n[server.UDP6ReplyBytes]), "udp")
	s.histogram(sizesDesc, server.SizeBounds(), n.Sizes(server.OverTCP), float64(n[server.TCP4ReplyBytes]+n[server.TCP6ReplyBytes]), "tcp")
	for proto, transport := range map[string]server.Transport{"udp": server.OverUDP, "tcp": server.OverTCP} {
		durations, sum := n.Durations(transport)
		s.histogram(durationsDesc, server.DurationBounds(), durations, sum, proto)
	}
	s.gauge(tcpOpenDesc, float64(int(n[server.TCPOpen])))
	s.gauge(tcpLimitDesc, float64(c.Settings.Config().Limits.TCPClients))
	if cert := c.Certificates.Get(); cert != nil {
		s.counter(tlsRequestsDesc, n[server.TLSQueries])
		s.counters(tlsHandshakesDesc, counts{"ok": n[server.TLSHandshakes], "failed": n[server.TLSFailed]})
		s.gauge(tlsNotAfterDesc, float64(cert.Leaf.NotAfter.Unix()))
	}
	if interfaces := c.Server.XDP(); len(interfaces) > 0 {
		for _, x := range interfaces {
			s.gauge(xdpActiveDesc, boolValue(x.Mode != ""), x.Interface)
		}
		s.counter(xdpQueriesDesc, n[server.XDPQueries])
		s.counter(xdpSlowDesc, n[server.XDPSlowReplies])
	}
	running, started := c.Server.Loops()
	s.gauge(listenersDesc, float64(running))
	s.gauge(listenersWantDesc, float64(started))
}

func (c *collector) zones(s sink) {
	local, copies := c.Files.Counts(), c.Secondary.Refresher().Counts()
	serving := local.Zones + int(copies.Serving+copies.Failing)
	s.gauge(zonesDesc, float64(serving))
	s.gauge(brokenDesc, float64(local.Broken))
	s.gauge(shrunkDesc, float64(local.Shrunk))
	risky := map[problem.Code]uint64{}
	for _, p := range c.Judge.Problems() {
		risky[p.Code]++
	}
	s.gauges(riskyDesc, counts{"served": risky[problem.RiskyChange], "refused": risky[problem.RiskyRefused]})
	s.gauge(recordsDesc, float64(c.Zones.Records()))
	s.counters(loadsDesc, counts{"taken": local.Loads, "refused": local.Failures})
	s.gauges(copiesDesc, counts{
		control.StateServing: copies.Serving, "failing": copies.Failing, control.StateExpired: copies.Expired,
		control.StateWaiting: copies.Waiting,
	})
	s.counter(storeErrorsDesc, c.Store.Errors())
	s.gauge(storeFailingDesc, boolValue(c.Store.Failing()))
	for k := range transfer.Kind(transfer.Kinds) {
		s.counter(exchangesDesc, c.Exchanger.Count(k), k.String())
	}
	if serving > MaxZones {
		return
	}
	list := slices.DeleteFunc(c.Secondary.Zones(func(wire.Domain) bool { return true }),
		func(z control.Zone) bool { return z.Copy.Expires.IsZero() })
	for _, file := range c.Dir.States() {
		if z := c.Files.ZoneOf(&file); !file.Loaded.IsZero() {
			z.Name, z.Loaded = file.Zone, file.Loaded
			list = append(list, z)
		}
	}
	for i := 0; i < len(list) && len(list) <= MaxZones; i++ {
		z := &list[i]
		s.gauge(serialDesc, float64(z.Serial), z.Name)
		s.gauge(zoneRecordsDesc, float64(z.Records), z.Name)
		if z.Copy != nil {
			s.gauge(expiresDesc, time.Until(z.Copy.Expires).Seconds(), z.Name)
		} else {
			s.gauge(loadedDesc, unix(z.Loaded), z.Name)
		}
	}
}

func (c *collector) reloads(s sink) {
	r := c.Files.History.Reloads()
	failure, _ := c.UpgradeFailure()
	s.counters(reloadsDesc, counts{"ok": r.OK, "broken": r.Broken, "failed": r.Failed})
	s.gauge(lastReloadDesc, unix(cmp.Or(r.Latest, &control.Reload{}).At))
	s.gauge(lastReloadOKDesc, boolValue(r.Latest == nil || r.Latest.OK()))
	s.gauge(upgradeOKDesc, boolValue(failure == ""))
	s.counter(logLostDesc, c.LostLogLines())
}

func (c *collector) safeguards(s sink) {
	s.gauge(routableDesc, boolValue(c.Routing.Unroutable() == nil))
	s.gauge(trialsDesc, float64(len(c.Monitor.Trials())))
	s.gauge(tlsaDesc, float64(len(c.Monitor.TLSAProblems(c.Snapshot.Load()))))
}

func peers(s sink, peers []control.Peer) {
	states := counts{"in-sync": 0, "behind": 0, "silent": 0, "unknown": 0}
	differing := 0
	for _, p := range peers {
		differing += p.Differs
		switch {
		case !p.Silent.IsZero():
			states["silent"]++
		case p.Behind > 0 || p.Ahead > 0:
			states["behind"]++
		case p.Unknown > 0:
			states["unknown"]++
		default:
			states["in-sync"]++
		}
		at := p.Address
		if len(peers) <= MaxPeers {
			s.gauge(behindDesc, float64(p.Behind), at)
			s.gauge(lagDesc, p.LagSeconds, at)
			s.counter(peerErrorsDesc, p.Errors, at)
			s.histogram(convergenceDesc, converge.Buckets(), p.Convergence.Counts, p.Convergence.Sum, at)
		}
	}
	s.gauges(peersDesc, states)
	s.gauge(differingDesc, float64(differing))
}

// unix converts t to Unix seconds. It returns 0 for the zero time.
func unix(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1e3
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// sink converts values to Prometheus metrics. An invalid metric, such as one with a non-UTF-8
// label, causes a scrape error but does not affect the others.
type sink struct{ send func(prometheus.Metric) }

func newSink(out chan<- prometheus.Metric) sink { return sink{func(m prometheus.Metric) { out <- m }} }

func (s sink) value(desc *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
	m, err := prometheus.NewConstMetric(desc, kind, v, labels...)
	if err != nil {
		m = prometheus.NewInvalidMetric(desc, err)
	}
	s.send(m)
}

func (s sink) gauge(desc *prometheus.Desc, v float64, labels ...string) {
	s.value(desc, prometheus.GaugeValue, v, labels...)
}

func (s sink) counter(desc *prometheus.Desc, v uint64, labels ...string) {
	s.value(desc, prometheus.CounterValue, float64(v), labels...)
}

// counts holds a metric's values by its only label.
type counts map[string]uint64

func (s sink) gauges(desc *prometheus.Desc, values counts) {
	for label, n := range values {
		s.gauge(desc, float64(n), label)
	}
}

func (s sink) counters(desc *prometheus.Desc, values counts) {
	for label, n := range values {
		s.counter(desc, n, label)
	}
}

// histogram takes one non-cumulative count for each ascending bound, and optionally one for overflow.
// Missing counts are zero.
func (s sink) histogram(desc *prometheus.Desc, bounds []float64, counts []uint64, sum float64, label string) {
	buckets, total := make(map[float64]uint64, len(bounds)), uint64(0)
	for i, n := range append(slices.Clip(counts), make([]uint64, len(bounds))...) {
		total += n
		if i < len(bounds) {
			buckets[bounds[i]] = total
		}
	}
	m, err := prometheus.NewConstHistogram(desc, total, sum, buckets, label)
	if err != nil {
		m = prometheus.NewInvalidMetric(desc, err)
	}
	s.send(m)
}
