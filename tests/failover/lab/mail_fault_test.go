package lab

import (
	"slices"
	"strings"
)

type mailFaultKind string

const (
	mailNoFault mailFaultKind = "no fault"
	mailKill    mailFaultKind = "kill"
	mailDrain   mailFaultKind = "drain"
	mailSlow    mailFaultKind = "slow"
)

type mailFault struct {
	kind mailFaultKind
	// target names the hosts.
	target string
	hosts  []*host
	// site is set if the hosts are a declared site, which is then drained by its label.
	site string
}

func (f mailFault) String() string {
	if f.target == "" {
		return string(f.kind)
	}
	return string(f.kind) + " " + f.target
}

// everyMailFault kills, drains and slows down each host, each site and all hosts. It omits a fault
// that differs from an earlier one only in name, such as the kill of a site with one host.
func everyMailFault(_ *run, hosts []*host) []mailFault {
	var faults []mailFault
	add := func(fault mailFault) {
		same := func(f mailFault) bool {
			return f.kind == fault.kind && f.site == fault.site && slices.Equal(f.hosts, fault.hosts)
		}
		if !slices.ContainsFunc(faults, same) {
			faults = append(faults, fault)
		}
	}
	kinds := []mailFaultKind{mailKill, mailDrain, mailSlow}
	for _, kind := range kinds {
		for _, h := range hosts {
			add(mailFault{kind: kind, target: h.name, hosts: []*host{h}})
		}
	}
	// Wider faults come later. Hosts that start together may reply late, and geodns then keeps slow hosts for a while.
	for _, kind := range kinds {
		for _, site := range sitesOf(hosts) {
			fault := mailFault{kind: kind, target: "site " + site, hosts: atSite(hosts, site)}
			// A site that the zone does not declare is named by its network.
			declared := !strings.Contains(site, "/")
			if kind == mailDrain && declared {
				fault.site = site
			}
			add(fault)
		}
	}
	for _, kind := range kinds {
		add(mailFault{kind: kind, target: "all", hosts: hosts})
	}
	return faults
}

// onlyMailFaults chooses faults by their names, such as "kill 192.0.2.1".
func onlyMailFaults(names ...string) func(*run, []*host) []mailFault {
	return func(r *run, hosts []*host) []mailFault {
		all := everyMailFault(r, hosts)
		var chosen []mailFault
		for _, name := range names {
			at := slices.IndexFunc(all, func(f mailFault) bool { return f.String() == name })
			if at < 0 {
				r.Fatalf("the hosts have the faults %q, want %q among them", all, name)
			}
			chosen = append(chosen, all[at])
		}
		return chosen
	}
}

// endure sends mail during a fault, repairs it, and accounts for each message.
func (m *mailSystem) endure(fault mailFault) mailBatch {
	r := m.r
	r.Helper()
	var early mailBatch
	switch fault.kind {
	case mailNoFault:
	case mailKill:
		// The early messages must not meet the answers of the previous fault.
		m.settle()
		r.kill(fault.hosts...)
		early = m.send(m.batchSize / 5)
	case mailDrain:
		if fault.site == "" {
			r.drain(fault.hosts...)
		} else if r.steered {
			r.geodns("drain", fault.site, "--force")
		}
	case mailSlow:
		// The previous slow host must be back, or the two faults would be one cascade.
		m.settle()
		r.slow(fault.hosts...)
	}
	if fault.kind != mailNoFault {
		m.settle()
	}
	batch := m.send(m.batchSize)
	m.count(mailDirect+fault.String(), batch, func(message *mailMessage) bool {
		return message.atOnce() && !message.touched(fault.hosts)
	})

	// The first retry comes before geodns has noticed the repair, as it can in real life.
	r.repair()
	if fault.site != "" && r.steered {
		r.geodns("undrain", fault.site)
	}
	m.deliverQueued(slices.Concat(early, batch))
	if early != nil {
		m.account("unnoticed "+fault.String(), early)
	}
	m.account(fault.String(), batch)
	return batch
}

func (m *mailSystem) settle() {
	if m.secondary != nil {
		m.secondary.awaitVerdicts()
	}
	m.r.settle()
}
