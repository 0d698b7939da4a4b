package monitor

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// presented is a chain that a mail server showed to a probe.
type presented struct {
	*probe.Chain
	port uint16
	sni  string
}

// TLSAProblems lists the mail servers whose last certificate matches none of their TLSA records in w.
func (m *Monitor) TLSAProblems(snap *snapshot.Snapshot) (list []problem.Problem) {
	chains := m.chains()
	if len(chains) == 0 {
		return nil
	}
	for _, host := range mailHosts(snap) {
		for _, a := range answerable(snap, []byte(zonefile.Apex(host))) {
			for _, c := range chains[a] {
				if c.sni != "" && zonefile.Apex(c.sni) != zonefile.Apex(host) {
					continue // senders ask for the host's name, and may get another certificate
				}
				// Unlike in gradeByTLSA, unsigned records count, so that a mistake shows before the zone is signed.
				records, owner := snap.Records(tlsaNameOf(host, c.port), wire.TypeTLSA)
				if record := c.Mismatch(records); record != "" {
					list = append(list, problem.Problem{
						Code: problem.TLSAMismatch,
						Node: a.String(),
						Text: fmt.Sprintf("the certificate of %s at %s matches no TLSA record that counts, "+
							"so senders that use DANE don't deliver to it", host, a),
						Remedy: "if it is the right certificate, add \"" + wire.NameString(owner) + " TLSA " + record + `"`,
					})
				}
			}
		}
	}
	return slices.Compact(list)
}

// answerable returns the addresses that a query for a host can lead to. Its TLSA records apply to its
// last resort and to the hosts of its pool as well.
func answerable(snap *snapshot.Snapshot, host []byte) (list []netip.Addr) {
	hosts := [][]byte{host}
	p, rules := snap.Rules(host)
	for _, r := range rules {
		list = append(list, r.Spec.EmptyAddrs...)
		if r.Spec.Empty == steertxt.EmptyHost {
			hosts = append(hosts, []byte(r.Spec.EmptyHost))
		}
		for _, x := range p.AllUp().Members(r, wire.TypeCNAME) {
			hosts = append(hosts, x.WireHost())
		}
	}
	for _, name := range hosts {
		addrs, _, _ := snap.HostAddresses(name)
		list = slices.Concat(list, addrs[steer.V4], addrs[steer.V6])
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// chains returns the certificates that each address last presented. Targets on trial are left out, because
// their last result may be that of the previous check.
func (m *Monitor) chains() map[netip.Addr][]presented {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := map[netip.Addr][]presented{}
	for t := range m.targets.all {
		if t.last.Chain != nil && t.fallback == nil {
			all[t.addr] = append(all[t.addr], presented{t.last.Chain, t.check.Port, t.checkToRun().SNI})
		}
	}
	return all
}

// mailHosts returns, for the zones with an SMTP check, the apex, the steered names, and their MX targets.
func mailHosts(snap *snapshot.Snapshot) []string {
	hosts := map[string]bool{}
	add := func(name []byte) {
		hosts[wire.NameString(name)] = true
		records, _ := snap.Records(name, wire.TypeMX)
		for _, mx := range records {
			hosts[wire.NameString(wire.Target(wire.TypeMX, mx))] = true
		}
	}
	smtp := func(c steer.Check) bool { return c.Type == steertxt.CheckSMTP }
	for s := range snap.Zones.Each {
		if s.Steering != nil && s.Steering.Program != nil && slices.ContainsFunc(s.Steering.Checks, smtp) {
			add(s.Apex())
			for _, r := range s.Steering.Rules() {
				add(slices.Concat(r.Owner, s.Apex()))
			}
		}
	}
	return slices.Sorted(maps.Keys(hosts))
}
