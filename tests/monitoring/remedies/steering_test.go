package remedies

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"geodns/internal/base/problem"
	"geodns/tests/harness"
)

const (
	tcpCheck = `web._check TXT "v=check2; type=tcp; port=80; every=2s; fall=2; rise=1"`
	tlsCheck = `web._check TXT "v=check2; type=smtp; tls=starttls; every=2s"`
	checked  = `www._steer TXT "v=steer2; check=web"`

	twoNodes = "www A 192.0.2.1\nwww A 192.0.2.129"
	site1    = `site1._site TXT "v=site1; net=192.0.2.0/25; at=51.5,0"`
	site2    = `site2._site TXT "v=site1; net=192.0.2.128/25; at=40.7,-74"`
	failover = `www._steer TXT "v=steer2; check=none; policy=failover; order=site1,site2"`
	// borrowing is a policy that takes its sites from the zone infra.example.
	borrowing = `www._steer TXT "v=steer2; check=none; policy=failover; order=site1,site2; with=infra.example"`
)

var twoSites = []string{twoNodes, site1, site2, failover}

var steeringCases = []remedy{
	{code: problem.Unsteered, quick: true, play: func(l *lab) {
		s := l.server().zone(twoNodes, `www._steer TXT v=steer1; answers=1`).start() // version 2 would lack check=, which is an error
		s.reports().says("quotes")
		s.edit(twoNodes, `www._steer TXT "v=steer2; check=none; answers=1"`)
	}},
	{code: problem.PolicyOutdated, play: func(l *lab) {
		s := l.server().otherZone("infra.example", site1, site2).zone(twoNodes, borrowing).start()
		_, _ = s.otherZone("infra.example", site1).try("geodns reload --force")
		s.reports().runFailing(s, "geodns check", "site2")
		s.otherZone("infra.example", site1, site2).reload()
	}},
	{code: problem.PolicyIdle, play: func(l *lab) {
		const policy = `www._steer TXT "v=steer2; check=none; answers=1"`
		s := l.server(acceptsUpdates).zone(policy).start()
		s.reports().says("add")
		l.must(s.add("www A 192.0.2.1"))
	}},
	{code: problem.TagUnmatched, play: func(l *lab) {
		const tagged = `site2._site TXT "v=site1; net=192.0.2.128/25; at=40.7,-74; country=US"`
		s := l.server("geo: {database: world.mmdb, networks: networks.csv}")
		s.Write("networks.csv", "10.1.0.0/16,DE,,,\n")
		s.zone(twoNodes, site1, tagged, `www._steer TXT "v=steer2; check=none; policy=nearest"`).start()
		s.reports().says("add its networks to geo.networks")
		s.Write("networks.csv", "10.1.0.0/16,DE,,,\n10.2.0.0/16,US,,,\n")
	}},
	{code: problem.ClientsHidden, play: func(l *lab) {
		s := l.remoteServer("geo: {database: world.mmdb, networks: networks.csv}")
		s.Write("networks.csv", "192.168.0.0/16,DE,,,\n")
		s.zone(twoNodes, site1, site2, `www._steer TXT "v=steer2; check=none; policy=nearest"`).start()
		for range 1000 { // the server samples them, so leave a margin
			s.awaitName("www")
		}
		r := s.reports()
		r.runbook().says("list it in [your own networks]")
		source := r.find(`private address ([\d.]+),`)
		s.Write("networks.csv", "192.168.0.0/16,DE,,,\n"+source+",DE,,,\n")
	}},
	{code: problem.TagIgnored, quick: true, play: func(l *lab) {
		const limited = `site2._site TXT "v=site1; net=192.0.2.128/25; capacity=100"`
		s := l.server().zone(twoNodes, site1, limited, failover).start()
		s.reports().says("remove the tag")
		s.edit(twoSites...)
	}},
	{code: problem.WithZoneMissing, play: func(l *lab) {
		primary, s := l.pair()
		primary.otherZone("infra.example", site1, site2).edit(twoNodes, borrowing)
		s.reports().says(`add the missing zone to the "secondary" section`)
		s.reload(primary.feeds("shop.example", "infra.example"))
	}},
	{code: problem.WithZoneRefused, play: func(l *lab) {
		primary, s := l.pair()
		s.otherZone("infra.example", site1, site2).reload()
		primary.otherZone("infra.example", site1, site2).edit(twoNodes, borrowing)
		zone := s.reports().find(`set "shared: true" for (\S+) in the "zone" section`)
		s.reload("zone: {" + zone + ": {shared: true}}")
	}},
	{code: problem.WithZoneRemoved, play: func(l *lab) {
		s := l.server().otherZone("infra.example", site1, site2).zone(twoNodes, borrowing).start()
		s.sh("mv zones/infra.example.zone .; geodns reload --force || true")
		s.reports().says("restore that zone")
		s.sh("mv infra.example.zone zones; geodns reload")
	}},
	{code: problem.CheckOnTrial, play: func(l *lab) {
		s := l.withMistypedCheck()
		s.reports().run("geodns zone rollback")
		s.reportsOther(problem.FileDiffers).run("geodns zone export")
	}},
	{code: problem.CheckEntryKept, play: func(l *lab) {
		s := l.server(stateEntry("old")).zone(l.usingEntry("old")...).start()
		s.reload(stateEntry("new"))
		s.reports().says("change use= in the zone")
		s.edit(l.usingEntry("new")...)
	}},
	{code: problem.CheckEntryKept, variant: "revoked in a fleet", play: func(l *lab) {
		ns1, ns2, ns3 := l.members(stateEntry("old"))
		for _, s := range l.servers {
			s.zone(l.usingEntry("old")...)
		}
		l.begin()
		ns2.awaitName("www")
		ns3.awaitName("www")
		ns2.reload(stateEntry("new"))
		ns3.reload(stateEntry("new"))
		ns2.reports().run("geodns reload --force --local")
		ns3.reports().says("change use= in the zone") // until the primary's version arrives
		ns1.Set(stateEntry("new"))
		for _, s := range l.servers {
			s.edit(l.usingEntry("new")...)
		}
	}},
	{code: problem.StatusFileUnmatched, play: func(l *lab) {
		s := l.server("checks: {state: {file: app.state, unlisted: up}}")
		s.Write("app.state", "wbe1 => down\n")
		s.zone("www A "+l.node(1), checked, `web._check TXT "v=check2; type=file; use=state; every=1s"`).start()
		s.reports().says("correct or remove them")
		s.Write("app.state", l.node(1)+" => up\n")
	}},
	{code: problem.CertificateExpiring, play: renewCertificate(2 * day)},
	{code: problem.CertificateExpired, play: renewCertificate(-day)},
	{code: problem.TLSAMismatch, play: func(l *lab) {
		l.listen(l.node(1)+":25", harness.SelfSigned(l, "mail.shop.example", time.Now().Add(60*day)))
		records := []string{
			"@ MX 10 mail", "mail A " + l.node(1), `_steer TXT "v=steer2; type=MX; check=smtp"`,
			`smtp._check TXT "v=check2; type=smtp; tls=starttls; every=2s"`,
			"_25._tcp.mail TLSA 3 1 1 0000000000000000000000000000000000000000000000000000000000000000",
		}
		s := l.server().zone(records...).start()
		s.edit(append(records, s.reports().find(`add "(.*)"`))...)
	}},
	{code: problem.NodeFaultKept, play: func(l *lab) {
		var repaired atomic.Bool
		web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Host == "www.shop.example" && !repaired.Load() {
				w.WriteHeader(http.StatusBadGateway)
			}
		})}
		l.Cleanup(func() { _ = web.Close() })
		for _, node := range []string{l.node(1), l.node(2)} {
			listener, err := net.Listen("tcp", node+":80")
			l.must(err)
			go web.Serve(listener)
		}
		s := l.server().zone("www CNAME lb", "lb A "+l.node(1), "lb A "+l.node(2), `lb._steer TXT "v=steer2; check=http"`).start()
		s.reports().says("status 502 for www.shop.example")
		repaired.Store(true)
	}},
	{code: problem.GeographyLoadFailed, play: func(l *lab) {
		s := l.server("geo: {database: world.mmdb, networks: networks.csv}")
		s.Write("networks.csv", "10.1.0.0/16,DE,,,\n")
		s.start().Write("networks.csv", "10.1.0.0/16,DE,,,\n10.2.0/16,US,,,\n")
		s.reports().says("networks.csv:2")
		s.Write("networks.csv", "10.1.0.0/16,DE,,,\n10.2.0.0/16,US,,,\n")
	}},
	{code: problem.GeographyAwaited, play: func(l *lab) {
		vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte("81.2.69.0/24,DE,,,\n"))
		}))
		defer vendor.Close()
		s := l.server(`geo: {feeds: [{file: feed.csv, url: "` + vendor.URL + `"}]}`)
		s.start().reports().run("geodns geo update")
	}},
	{code: problem.GeographyWarning, play: func(l *lab) {
		s := l.server("geo: {database: world.mmdb, networks: networks.csv, skip-bad: true}")
		s.Write("networks.csv", "10.1.0.0/16,DE,,,\n10.2.0/16,US,,,\n")
		s.start().reports().says("networks.csv:2")
		s.Write("networks.csv", "10.1.0.0/16,DE,,,\n10.2.0.0/16,US,,,\n")
	}},
}

// withMistypedCheck returns a server whose only node passed its check, until an edit changed the port.
func (l *lab) withMistypedCheck() *server {
	l.listen(l.node(1)+":80", "")
	s := l.server().zone("www A "+l.node(1), tcpCheck, checked).start()
	s.eventually(`geodns status -o json | grep -q '"up": 1'`)
	s.edit("www A "+l.node(1), `web._check TXT "v=check2; type=tcp; port=81; every=2s; fall=2; rise=1"`, checked)
	return s
}

// renewCertificate returns a case with a node whose certificate expires after the given time.
func renewCertificate(left time.Duration) func(*lab) {
	return func(l *lab) {
		stop := l.listen(l.node(1)+":25", harness.SelfSigned(l, "www.shop.example", time.Now().Add(left)))
		s := l.server().zone("www A "+l.node(1), tlsCheck, checked).start()
		s.reports().says("renew it on the node")
		stop()
		l.listen(l.node(1)+":25", harness.SelfSigned(l, "www.shop.example", time.Now().Add(80*day)))
	}
}
