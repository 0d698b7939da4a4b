package offline

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"geodns/internal/analyze/check"
	"geodns/internal/base/egress"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/change/gitdir"
	"geodns/internal/change/update"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/ownnodes"
)

// ownNodes returns the rules of a server that has a configuration file. All zones that have files are its own.
func ownNodes(cfg *config.Config, file string) ownnodes.Rules {
	workflows := sync.OnceValue(func() problem.Workflows { return gitdir.FindWorkflows(file, cfg.Zones) })
	return ownnodes.Rules{Config: cfg, Workflows: workflows}
}

// unlistedAddresses returns the addresses that a server probes although probe-allow lacks them.
func (f *Files) unlistedAddresses() map[netip.Addr]bool {
	rules := ownNodes(f.config, f.configFile)
	all := map[netip.Addr]bool{}
	for s := range f.Snapshot().Zones.Each {
		if s.Steering == nil {
			continue
		}
		unlisted := rules.Unlisted(s.Program())
		for _, t := range s.Steering.UsedTargets {
			all[t.Addr] = all[t.Addr] || unlisted(t)
		}
	}
	return all
}

// unprobed warns about the addresses that this configuration keeps from being probed. Loopback and
// documentation addresses are usually examples, so it returns a note about them instead.
func (c *configCheck) unprobed(cfg *config.Config, probes []check.Probe) (notes []string) {
	g := egress.New(cfg.ProbeAllow)
	var nodes, realServers, special, examples []netip.Addr
	var unsent []string
	for _, p := range probes {
		switch refusal := g.Check(p.Addr); {
		case refusal != nil && egress.IsExample(p.Addr):
			examples = append(examples, p.Addr)
		case refusal != nil && ownnodes.Guard.Check(p.Addr) != nil:
			special = append(special, p.Addr)
		case !p.Own && g.MayProbe(p.Addr, p.Own) != "":
			realServers = append(realServers, p.Addr)
		case refusal != nil:
			nodes = append(nodes, p.Addr)
		case p.Send != "" && g.Allowed(p.Addr) && !slices.Contains(cfg.ProbeSend, p.Send):
			unsent = lists.AppendNew(unsent, p.Send)
		}
	}
	// One line covers both kinds, because a second probe-allow would replace the first.
	allowLine := egress.AllowLine(cfg.ProbeAllow, distinct(slices.Concat(nodes, realServers)))
	if realServers != nil {
		c.warn(0, 0, "addresses in probe= are not probed unless they are listed, and count as live; to probe them, set "+allowLine)
	} else if nodes != nil {
		c.warn(0, 0, control.UnprobedText+" "+allowLine)
	}
	// No line is suggested for these: it would open services such as a cloud's metadata to zone authors.
	if special != nil {
		c.warn(0, 0, "special-purpose addresses are not probed and count as live: "+listOf(special)+"; correct the records")
	}
	for _, line := range unsent {
		c.warn(0, 0, fmt.Sprintf("addresses in probe-allow are not probed with send=%s, and count as live; add %[1]q to probe-send", line))
	}
	if examples != nil {
		notes = append(notes, "these loopback or documentation addresses are not probed and count as live: "+listOf(examples)+
			"; to probe them, add them to probe-allow")
	}
	return notes
}

func distinct(list []netip.Addr) []netip.Addr {
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// listOf names the first addresses of a list, and counts the rest.
func listOf(list []netip.Addr) string {
	return humanize.List(lists.Strings(distinct(list)), humanize.MaxListed)
}

// registers implements check.Options.Registers.
func (r fileRules) registers(z *zone.Zone, name []byte) bool {
	entry := r.cfg.SettingsOf(wire.NameString(z.Apex()))
	all, _ := update.GrantsOf(&entry, z.Domain()) // the configuration has been validated
	for _, grants := range all {
		if grants.NameAddressesOf(z, name) {
			return true
		}
	}
	return false
}
