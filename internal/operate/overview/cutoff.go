package overview

import (
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/steer/decision"
)

// fleetView knows which other name servers run and are heard.
type fleetView struct {
	*Input
	copies map[string]*control.TransferStatus // by zone, on first use
}

// allServers returns the servers of the fleet, including listed ones that were never heard.
func allServers(st *control.Status) (list []control.FleetServer) {
	if st.Fleet != nil {
		list = slices.Clone(st.Fleet.Servers)
	}
	if r := st.Role; r != nil {
		for _, x := range r.Servers {
			if !slices.ContainsFunc(list, func(known control.FleetServer) bool { return known.Name == x.Name }) {
				list = append(list, control.FleetServer{Name: x.Name, Site: x.Site, Heard: x.Heard, Self: x.Name == r.Self})
			}
		}
	}
	return list
}

// serverSites returns the label of each server's site.
func serverSites(st *control.Status) map[string]string {
	sites := map[string]string{}
	for _, x := range allServers(st) {
		sites[x.Name] = strings.ToLower(x.Site)
	}
	return sites
}

func isIsolated(st *control.Status) bool {
	return st.Nodes.Isolation != nil && st.Nodes.Isolation.Isolated
}

// cutOff returns this server's site, and whether it hears no other site while most sites or servers are silent.
// One cut link explains that better than several losses.
func cutOff(st *control.Status) (home string, alone bool) {
	all := allServers(st)
	var sites, heard []string
	silent := 0
	for _, x := range all {
		sites = lists.AppendNew(sites, x.Site)
		if x.Heard || x.Self {
			heard = lists.AppendNew(heard, x.Site)
			home = strings.ToLower(x.Site)
		} else {
			silent++
		}
	}
	return home, len(heard) == 1 && (len(sites) > 2 || 2*silent > len(all))
}

// cutOffWarning returns a sentence and a space if this server may be the one that is cut off, or else "".
func cutOffWarning(s *survey) string {
	if _, alone := cutOff(s.Status); alone {
		return "This server hears no other, so first check that it is not the one that is cut off. "
	}
	return ""
}

// unheardHalf returns the servers at the other of two sites, if none of them is heard.
func (fv *fleetView) unheardHalf() []control.FleetServer {
	all := allServers(fv.Status)
	isUnheard := func(x control.FleetServer) bool { return !x.Heard && !x.Self }
	sites := groupBy(all, func(x control.FleetServer) string { return x.Site })
	isSilent := func(site []control.FleetServer) bool { return allAre(site, isUnheard) }
	if i := slices.IndexFunc(sites, isSilent); len(sites) == 2 && i >= 0 {
		return sites[i]
	}
	if len(all) == 2 { // their sites may be unknown
		return where(all, isUnheard)
	}
	return nil
}

// outsideWarning returns sentences and a space if no third site can tell whether the other one is lost, or else "".
func (ad *adviser) outsideWarning() string {
	silent := ad.fleet.unheardHalf()
	if len(silent) == 0 {
		return ""
	}
	check := checkOutsideFirst(silent[0].Name, control.Advice{})
	return check.Short + " " + check.Long + " "
}

// checkOutsideFirst puts the check of a silent server's site before a promotion or a switch.
func checkOutsideFirst(server string, fix control.Advice) control.Advice {
	why := "This server cannot tell a lost site from a cut link. If " + server +
		" still answers queries, repair the link, or users can end up at both sites."
	fix.Long = sentences(why, fix.Long)
	if fix.Short != "" {
		fix.Short = "Then " + strings.ToLower(fix.Short[:1]) + fix.Short[1:]
	}
	fix.Short = sentences("First check the site of "+server+" from outside.", fix.Short)
	return fix
}

// checkOtherHalf applies checkOutsideFirst if the other of two sites is silent.
func (ad *adviser) checkOtherHalf(fix control.Advice) control.Advice {
	if silent := ad.fleet.unheardHalf(); len(silent) > 0 {
		return checkOutsideFirst(silent[0].Name, fix)
	}
	return fix
}

// checkBeforeSwitch is like checkOtherHalf, but also covers a secondary without a fleet.
func (ad *adviser) checkBeforeSwitch(n *name, fix control.Advice) control.Advice {
	if len(allServers(ad.Status)) < 2 && n.inputs.Link == decision.Lost {
		return checkOutsideFirst("the primary", fix)
	}
	return ad.checkOtherHalf(fix)
}

// cutOffServer reports that this server may be cut off. A fleet that is still being set up is not.
func cutOffServer(s *survey) []control.Incident {
	r := s.Status.Role
	if _, alone := cutOff(s.Status); !alone || (r != nil && r.Term == 0) {
		return nil
	}
	unexpected := func(x control.FleetServer) bool {
		return !x.Heard && !x.Self && !s.fleet.wasStopped(x.Name) && !s.drains.underMaintenance(strings.ToLower(x.Site))
	}
	if !slices.ContainsFunc(allServers(s.Status), unexpected) {
		return nil
	}
	affected := users("Unknown from here.", "")
	if s.problems.listed(problem.FleetWrongKey) != nil {
		fix := todo("Compare fleet.key-file with another server's, and do not promote.",
			"This one may have missed a key rotation, or come from a backup before it. Copy the current file here, then run:",
			s.CLI.Command("reload"))
		return []control.Incident{{
			Kind: kindCutOff, Headline: s.Server + " hears no other site, and cannot decrypt the fleet messages that arrive.",
			Advice: []control.Advice{affected, fix}, Explains: []problem.Code{problem.FleetWrongKey},
		}}
	}
	lostEtcd := r != nil && r.Takeover != nil && !r.Takeover.Etcd && !r.Takeover.Alone
	if r != nil && r.Primary == r.Self && r.Takeover == nil {
		affected.Long = "Updates that this primary accepts now can be lost if another server is promoted."
	} else if lostEtcd && members(s, func(x control.RoleServer) bool { return x.Heard && x.Name != r.Self }) == nil {
		affected.Long = "Updates sent to this server fail, because it reaches neither etcd nor another server."
	}
	fix := todo("Run geodns status at another site.", "If the servers there hear each other, repair the network of "+s.Server+
		"; if they have stopped, start them. Do not promote or drain until you know: "+drainMovesMore+ifOthersAreLost(s))
	if waiting := where(s.names, needsCommand); len(waiting) > 0 && !s.recovery.allOnlyWait(waiting) {
		_, move := adviseOnSwitch(s, waiting)
		fix.Long += " If a check from outside shows that they are lost, switch " + join(waiting) + " here:"
		fix.Commands = move.Commands
	}
	return []control.Incident{{
		Kind: kindCutOff, Headline: s.Server + " hears no name server at another site, so it may be cut off.",
		Advice: []control.Advice{affected, done("It answers by its own probes.", ""), fix},
	}}
}

const drainMovesMore = "a drain also moves names without a health check, and manual failovers, which do not move back."
