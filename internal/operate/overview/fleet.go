package overview

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// fleetProblems reports the other name servers that have a problem, with one incident per kind.
func fleetProblems(s *survey) (list []control.Incident) {
	f := s.Status.Fleet
	if f == nil {
		return nil
	}
	for _, p := range control.FleetProblems() {
		servers := where(f.Servers, func(x control.FleetServer) bool { return slices.Contains(x.Problems, p) && !s.fleet.wasStopped(x.Name) })
		names := lists.Map(servers, func(x control.FleetServer) string { return x.Name })
		if p == control.FleetSilent {
			for _, address := range where(f.Unreached, func(address string) bool { return s.fleet.heardElsewhere(address) == nil }) {
				if name := cmp.Or(s.Status.Role.NameAt(address), address); !s.fleet.wasStopped(name) {
					names = append(names, name)
				}
			}
		}
		if len(names) > 0 {
			list = append(list, fleetProblem(s, p, names, append(servers, control.FleetServer{})[0]))
		}
	}
	return list
}

// heardElsewhere returns the server that fleet.servers lists at an unreached address, if it is heard from another one.
func (fv *fleetView) heardElsewhere(address string) *control.FleetServer {
	name := fv.Status.Role.NameAt(address)
	for _, x := range fv.Status.Fleet.Servers {
		if x.Name == name && (x.Heard || x.Self) {
			return &x
		}
	}
	return nil
}

// misaddressed reports the servers that run at another address than fleet.servers gives them.
func misaddressed(s *survey) (list []control.Incident) {
	if s.Status.Fleet == nil {
		return nil
	}
	for _, address := range s.Status.Fleet.Unreached {
		x := s.fleet.heardElsewhere(address)
		if x == nil {
			continue
		}
		list = append(list, control.Incident{
			Kind: kindAddress, Subjects: []string{x.Name},
			Headline: "The name server " + x.Name + " is at " + x.Address + ", but fleet.servers on " + s.Server + " has " + address + ".",
			Advice: []control.Advice{
				users("Possibly.", "Zones and updates are sent to the listed address, so they may not arrive."),
				s.adviser.addSteps(s.Status.Workflows.Config, todo("Correct the entry of "+x.Name+" in fleet.servers.",
					"All servers need the same list. If the list is right, run geodns upgrade on "+x.Name+" instead. Otherwise correct it.")),
			},
		})
	}
	return list
}

// fleetProblem describes a problem of the named servers, with details of the first.
func fleetProblem(s *survey, p control.FleetProblem, names []string, one control.FleetServer) control.Incident {
	x := control.Incident{Kind: "fleet-" + string(p), Subjects: names}
	if p == control.FleetRelayed || p == control.FleetDeaf {
		x.Subjects = append([]string{s.Server}, names...) // both ends of a link report the same incident
	}
	the := "The name server "
	if len(distinct(names)) > 1 {
		the = "The name servers "
	}
	mayDiffer := users("Not by itself.", "But if a node fails for only some servers, their answers can differ.")
	switch p {
	case control.FleetSilent:
		f := s.Status.Fleet
		x.Headline = the + clause(names, "is", "are") + " silent."
		x.Since = one.LastHeard
		x.Detail = f.Summary() + "."
		b := briefing{
			Users: users("Unknown.", "A silent server may be down, or just unreachable from here. Resolvers try the other name servers."),
			Done:  done("It carries on with the servers that it hears.", "It keeps trying to reach the others."),
			Todo: todo("Check that geodns runs there.",
				"Then check that "+cmp.Or(one.Address, "its fleet port")+
					" is open for UDP and TCP, and that fleet.key-file has the same keys."),
		}
		if one.Name == "" && s.Status.Role == nil { // none has ever been heard
			x.Headline = "No name server was reached at " + join(names) + "."
			b.Todo.Short = "Check the addresses in fleet.join, and that geodns runs there."
		}
		if r := s.Status.Role; r != nil && len(f.Unreached) > 0 { // the summary counts only those that were ever heard
			x.Detail = fmt.Sprintf("%d of the %d listed servers heard.", f.Heard, len(r.Servers))
		}
		if hasOtherKey(s) {
			x.Headline += " The fleet keys differ."
			x.Explains = []problem.Code{problem.FleetWrongKey}
			b.Todo = todo("Give all servers the same fleet.key-file, and do not promote.",
				"One side missed a key rotation, or comes from a backup before it. "+
					"Copy the newest file, then run this where you replaced it:",
				s.CLI.Command("reload"))
		}
		// The refreshes fail some seconds before the primary has an incident of its own.
		if r := s.Status.Role; r != nil && slices.Contains(names, r.Primary) {
			x.Explains = append(x.Explains, problem.PrimaryLost)
		}
		if f.Heard == 1 {
			b.Done.Short = "It answers by its own probes."
		}
		x.Advice = b.list()
	case control.FleetRelayed:
		x.Headline = the + clause(names, "is", "are") + " heard only through other servers."
		if r := s.Status.Role; r == nil || slices.Contains(names, r.Primary) {
			x.Explains = staleCodes()
		}
		x.Advice = []control.Advice{
			users("Not by itself.", "But zones need a direct link, so a secondary may fall behind."),
			done("It gets their probe results through the others.", ""),
			todo("Repair the link.", "UDP from "+one.Address+" must reach the fleet's port here."),
		}
	case control.FleetDeaf:
		x.Headline = the + clause(names, "does", "do") + " not hear this one."
		x.Advice = []control.Advice{
			mayDiffer, todo("Open the fleet's port in that direction.",
				"UDP from here must reach "+one.Address+", and this server's first key must be in the key file there."),
		}
	case control.FleetDuplicate:
		x.Headline, x.Detail = "Two name servers are called "+one.Name+".", "They are at "+one.Address+" and "+one.Duplicate+"."
		x.Advice = []control.Advice{mayDiffer, todo("Rename one of them.", "Set identity.id-server in its geodns.yaml, and restart it.")}
	case control.FleetUnreadable:
		x.Headline = the + clause(names, "runs", "run") + " an incompatible release."
		x.Detail = one.Name + " runs " + one.Release + ", and this server " + s.Status.Version + "."
		x.Advice = []control.Advice{mayDiffer, done("It votes without them.", ""), todo("Upgrade the older servers.", "")}
	case control.FleetGeography:
		x.Subjects = nil // each server names the others
		x.Headline = the + clause(names, "has", "have") + " other geolocation data."
		x.Detail = one.Name + " has " + one.Geography + "."
		x.Advice = []control.Advice{
			users("Slightly.", "A client can get a different site from each name server."),
			todo("Use the same data everywhere.", "Run the same release on all servers, and copy any files that geo: names."),
		}
	}
	return x
}

// disputes reports the nodes that some name servers find up and others down.
func disputes(s *survey) []control.Incident {
	f := s.Status.Fleet
	if f == nil {
		return nil
	}
	// Servers need different numbers of good probes if they have seen different failures.
	votes := where(f.Disputes, func(v control.Vote) bool { return !s.recovery.onlyAwaited(v) })
	if f.DisputesAll > len(f.Disputes) {
		votes = f.Disputes // nothing is known about the rest
	}
	if len(votes) == 0 {
		return nil
	}
	nodes := lists.Map(votes, func(v control.Vote) string { return s.nodeName(v.Address) })
	which := join(nodes)
	if f.DisputesAll > len(f.Disputes) {
		which = fmt.Sprintf("%d targets", f.DisputesAll)
	}
	oldest := votes[0]
	x := control.Incident{
		Kind: kindDispute, Subjects: nodes, Since: oldest.Since,
		Headline: "The name servers disagree about " + which + ".", Detail: nodes[0] + " is " + oldest.String() + ".",
	}
	b := briefing{
		Users: users("Possibly.", "Clients on the same network path as a failing probe may fail too."),
		Done:  done("It follows the majority of sites.", ""),
		Todo: todo("If this lasts, check the path from the servers that report down.",
			"Look for a firewall, a missing route or NAT. "+nodes[0]+" is "+oldest.String()+"."),
	}
	if s.downOnlyAtHome(oldest) {
		b.Todo = adviseOnNAT(s, oldest)
		x.Runbook = natRecipe
	}
	if !slices.ContainsFunc(votes, func(v control.Vote) bool { return !v.Decided || v.Verdict != "down" }) {
		b.Users = users("Not by the dispute itself.", "All name servers treat a node as down if most sites cannot reach it.")
	}
	if slices.ContainsFunc(votes, func(v control.Vote) bool { return !v.Decided }) {
		b.Done = done("Without a majority, each server follows its own probes.",
			"Their answers can differ, but a manual failover stays. Name servers at three sites avoid a tie.")
	}
	x.Advice = b.list()
	return []control.Incident{x}
}

// qualify gives an incident about failed nodes its advice. It limits both to this server's view if others find one
// of the nodes up and no majority decides, or if this server may be the one that is cut off. claim is the
// headline's first sentence.
func qualify(s *survey, x *control.Incident, b briefing, claim string, failed []*node) {
	if x.Kind != kindNameDown && s.recovery.returning(failed) {
		describeRecovery(x, b, claim, failed)
		return
	}
	x.Advice = b.list()
	f := cmp.Or(s.Status.Fleet, &control.Fleet{})
	inDoubt := func(why string, fix control.Advice) {
		x.Headline, x.Until = claim+" "+why, time.Time{}
		if !isIsolated(s.Status) { // otherwise addWords adds it
			x.Headline = fromHere + x.Headline
		}
		b.Users = users("Unknown.", "The fault may be in this server's network path.")
		b.Todo = fix
		x.Advice = b.list()
	}
	for _, v := range where(f.Disputes, func(v control.Vote) bool { return !v.Decided && v.Verdict == "down" && !s.recovery.onlyAwaited(v) }) {
		if !slices.ContainsFunc(failed, func(n *node) bool { return slices.Contains(n.Addresses, short(v.Address)) }) {
			continue
		}
		fix := todo("Test it from a third place before you drain it.", s.nodeName(v.Address)+" is "+v.String()+".")
		if s.downOnlyAtHome(v) {
			fix = adviseOnNAT(s, v)
			x.Runbook = natRecipe
		}
		inDoubt("Other name servers disagree.", fix)
		return
	}
	if home, alone := cutOff(s.Status); alone && slices.ContainsFunc(failed, func(n *node) bool { return n.site.Label != home }) {
		inDoubt("This server hears no other site.", todo("Run geodns status at another site before you drain anything.",
			"If those name servers hear each other, this site is cut off."))
	}
}

// nodeName returns the label of the node with an address or host, or else the address.
func (tp *topology) nodeName(address string) string {
	if n := tp.nodeAt(address); n != nil {
		return n.Name
	}
	return address
}

// nodeAt returns the node with an address or host, or nil.
func (tp *topology) nodeAt(address string) *node {
	if i := slices.IndexFunc(tp.nodes, func(n *node) bool { return slices.Contains(n.Addresses, short(address)) }); i >= 0 {
		return tp.nodes[i]
	}
	return nil
}

// placedFleet returns the fleet with each server at the location of its site.
func placedFleet(s *survey) *control.Fleet {
	if s.Status.Fleet == nil {
		return nil
	}
	f := *s.Status.Fleet
	f.Servers = slices.Clone(f.Servers)
	for i := range f.Servers {
		if x := s.siteNamed(f.Servers[i].Site, ""); x != nil {
			f.Servers[i].At = x.At
		}
	}
	return &f
}

// addFleet corrects the summary of the name servers by what they report themselves.
func addFleet(n *control.NameServers, f *control.Fleet) {
	if f == nil || len(f.Servers) < 2 {
		return
	}
	has := func(serials string) bool {
		return slices.ContainsFunc(f.Servers, func(x control.FleetServer) bool { return x.Serials == serials })
	}
	switch {
	case n.Level != control.LevelOK:
	case has(control.SerialsDiffer):
		n.Summary = "Zones or their versions differ."
	case has(control.SerialsUnknown) || len(f.Unreached) > 0:
		n.Summary = "Some name servers do not report their zones."
	}
	n.Details = slices.Insert(n.Details, 0, f.Summary())
}
