package overview

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

// findFleetProblems reports the other name servers that have a problem, with one incident per kind.
func findFleetProblems(s *survey) (list []control.Incident) {
	f := fleetOf(s.Status)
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
		b := draftAdvice{
			Users: users("Unknown.", "A silent server may be down, or just unreachable from here. Resolvers try the other name servers."),
			Done:  done("It carries on with the servers that it hears.", "It keeps trying to reach the others."),
			Todo: todo("Check that geodns runs on "+join(names)+".",
				"Then check that "+cmp.Or(one.Address, "its fleet port")+
					" is open for UDP and TCP, and that all servers have the same fleet key."),
		}
		if one.Name == "" && s.Status.Role == nil { // none has ever been heard
			x.Headline = "No name server was reached at " + join(names) + "."
			b.Todo.Short = "Check the addresses in fleet.join, and that geodns runs there."
		}
		if r := s.Status.Role; r != nil && len(f.Unreached) > 0 { // the summary counts only those that were ever heard
			x.Detail = fmt.Sprintf("%d of the %d listed servers heard.", f.Heard, len(r.Servers))
		}
		if hasOtherKey(s) {
			x.Headline += " " + keysDiffer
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
			todo("Repair the link.", "UDP from "+one.Address+" must reach the fleet's port on "+s.Server+"."),
		}
	case control.FleetDeaf:
		x.Headline = the + clause(names, "does", "do") + " not hear this one."
		x.Advice = []control.Advice{
			mayDiffer, todo("Open the fleet's port in that direction.",
				"UDP from "+s.Server+" must reach "+one.Address+", and this server's first key must be in the key file there."),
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

const keysDiffer = "The fleet keys differ."

// hasOtherKey reports whether the last message that could not be decrypted came from the host of a silent server.
func hasOtherKey(s *survey) bool {
	addresses := slices.Clone(s.Status.Fleet.Unreached)
	for _, x := range where(s.Status.Fleet.Servers, func(x control.FleetServer) bool { return !x.Heard }) {
		addresses = append(addresses, x.Address)
	}
	problems := s.problems.listed(problem.FleetWrongKey)
	return problems != nil && slices.ContainsFunc(addresses, func(address string) bool {
		return address != "" && strings.HasPrefix(problems[0].Peer, strings.TrimRight(address, "0123456789"))
	})
}

// findMisaddressed reports the servers that run at another address than fleet.servers gives them.
func findMisaddressed(s *survey) (list []control.Incident) {
	for _, address := range fleetOf(s.Status).Unreached {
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
					"If the entry is right, run geodns upgrade on "+x.Name+" instead. All servers need the same list.")),
			},
		})
	}
	return list
}

// findDisputes reports the nodes that some name servers find up and others down.
func findDisputes(s *survey) []control.Incident {
	f := fleetOf(s.Status)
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
		Brief: control.Brief{OmitsDetail: true},
	}
	b := draftAdvice{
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

// findCutOff reports that this server may be cut off. A fleet that is still being set up is not.
func findCutOff(s *survey) []control.Incident {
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
	did := done("It answers by its own probes.", "")
	if heldBack := where(s.names, isHeldBack); len(heldBack) > 0 {
		did.Short = "It did not switch " + join(heldBack) + ", because it hears fewer than half of the sites."
	}
	fix = offerSwitch(s, fix)
	return []control.Incident{{
		Kind: kindCutOff, Headline: s.Server + " hears no name server at another site, so it may be cut off.",
		Advice: []control.Advice{affected, did, fix},
	}}
}

const drainMovesMore = "a drain also moves names without a health check, and manual failovers, which do not move back."

// findStoppedServers reports the quiet stops as one incident, because a consequence may need them all as its cause.
func findStoppedServers(s *survey) []control.Incident {
	stops := s.fleet.quietStops()
	if len(stops) == 0 {
		return nil
	}
	x := control.Incident{Kind: kindStopped}
	for _, stop := range stops {
		x.Subjects = append(x.Subjects, stop.Name)
		x.Headline = sentences(x.Headline, "The name server "+stop.Name+" was stopped at "+s.clock.format(stop.At)+".")
	}
	next := slices.MinFunc(stops, func(a, b control.FleetStop) int { return a.QuietUntil.Compare(b.QuietUntil) })
	x.Headline += " This becomes a warning at " + s.clock.deadline(next.QuietUntil) + "."
	x.Advice = []control.Advice{
		users("No.", "Resolvers try the other name servers."),
		done("It sends no notification for now.", "Any other fault is reported as usual."),
		todo("Nothing, if this is a restart.", "Before you stop another server, run:", s.CLI.Command("status", "--wait-safe")),
	}
	return []control.Incident{x}
}

// hasOwnIncident reports whether findMissingPrimary describes a problem.
func hasOwnIncident(p problem.Problem) bool { return p.Code.Audience().Raises == kindPrimary }

// findMissingPrimary reports why no server accepts changes.
func findMissingPrimary(s *survey) []control.Incident {
	problems, r := where(s.Status.Problems, hasOwnIncident), s.Status.Role
	if len(problems) == 0 || r == nil {
		return nil
	}
	x := control.Incident{Kind: kindPrimary}
	answers := usersOfMissingPrimary(s)
	switch p := problems[0]; p.Code {
	case problem.NoPrimary:
		x.Headline = "There is no primary yet. This fleet waits for geodns promote."
		x.Advice = []control.Advice{
			users("Yes, if a zone is delegated here.", "A new server has no zones until there is a primary."),
			todo("Choose the primary.",
				"If another server is the primary already, repair the link to it. Otherwise run this on one server:",
				s.CLI.Command("promote")),
		}
		if r.Takeover != nil && r.Takeover.BuiltIn {
			x.Headline = "There is no primary yet. This fleet waits until all its servers hear each other."
			x.Advice[1] = adviseOnRemedy(p)
		}
	case problem.PrimaryWaiting:
		x.Headline, x.Since = "Changes on this primary are waiting.", r.Since
		x.Advice = []control.Advice{answers, done("It waits.", sentence(p.Text)), adviseOnRemedy(p)}
	default:
		x.Headline, x.Since = "The primary is lost: "+r.Primary+" is silent.", r.LastHeard
		x.Subjects, x.Runbook = []string{r.Primary}, lostPrimary
		x.Brief = briefLostPrimary(s, answers)
		x.Advice = []control.Advice{answers, done("It serves its copies.", "It never promotes a server by itself."), promoteAdvice(s)}
		if r.Takeover != nil {
			x.Advice = []control.Advice{answers, done("It serves its copies.", sentence(p.Text)), adviseOnRemedy(p)}
		}
	}
	return []control.Incident{x}
}

const notByItself = "Not by itself."

// usersOfMissingPrimary promises answers only if this server has its zones.
func usersOfMissingPrimary(s *survey) control.Advice {
	switch {
	case !hasZonesOfUsers(s):
		return users("Some may be.", "This server has no zones, so it refuses queries. Resolvers try the other name servers.")
	case s.problems.listed(problem.StoreOpenFailed) != nil:
		return users("Possibly.", "Zones cannot be changed, and this server may lack some, because it cannot open its store.")
	}
	return users(notByItself, "Queries are answered, but zones cannot be changed.")
}

// hasZonesOfUsers reports whether this server has a zone besides the fleet's catalog.
func hasZonesOfUsers(s *survey) bool {
	for z := range s.Snapshot.Zones.Each {
		if z.Domain().String() != s.Catalog {
			return true
		}
	}
	return false
}

// raiseRefreshRate is the remedy for a secondary that is slow when many zones change at once.
var raiseRefreshRate = fmt.Sprintf(`BIND refreshes only %d zones a second, unless "serial-query-rate 1000;" is set.`, refreshRate)

func findSecondaryFaults(s *survey) (list []finding) {
	for _, p := range s.Peers.Peers {
		if fault, since := s.fleet.judgePeer(&p); fault != noPeerFault {
			next := todo("Read that server's log.", "Check its network, its TSIG key, and transfer.allow on "+s.Server+". For details:",
				s.CLI.Command("status", "--peers"))
			if p.Name != "" { // fleet.servers gives it its key and its permission
				next.Long = cutOffWarning(s) +
					"Check that it runs, its network, and that it has the same geodns.yaml and fleet key. For details:"
			}
			if fault == peerLags {
				next.Long = "Check its disk, and stop that server if the disk hangs. " + next.Long
			}
			if fault == peerLags && p.Name == "" && p.Behind > refreshRate {
				next.Short = "If it runs BIND, raise its serial-query-rate."
				next.Long = raiseRefreshRate + " If that is not the cause, read that server's log. " + next.Long
			}
			if fault == peerCatchesUp {
				next = todo("Wait.", "It is still fetching zones.")
				if p.Name == "" {
					next.Long = sentences(next.Long, raiseRefreshRate)
				}
			}
			if fault == peerDiffers {
				next = todo("Transfer the zones again.", "This shows which, and how:", s.CLI.Command("status", "--peers"))
			}
			isHarmless := func(x problem.Problem) bool { return x.Peer == p.Address && x.Harmless }
			if p.Silent.IsZero() && slices.ContainsFunc(s.problems.listed(problem.SecondaryAhead), isHarmless) {
				next = todo("Raise the serial here, or wait for the next change.",
					"No record would be lost. This shows the zones and serials:", s.CLI.Command("status", "--peers"))
			} else if p.Ahead > 0 && p.Silent.IsZero() {
				next = todo("Stop edits and updates here.",
					"They are refused, or would replace the newer version. "+
						"Was this server restored, or was the secondary promoted? For details:",
					s.CLI.Command("status", "--peers"))
			}
			if s.OnlyFromNS != nil && s.OnlyFromNS(p.Address) {
				next.Long = `If it is not your secondary, replace "ns" in transfer.notify with the secondaries' addresses. ` + next.Long
			}
			x := control.Incident{
				Kind: kindSecondary, Subjects: []string{s.fleet.peerName(&p)}, Since: since,
				Headline: "The secondary " + p.Label() + " " + describePeer(&p, fault) + ".", Detail: sentence(p.Error),
				Advice: []control.Advice{
					users("Some may be.", "Resolvers that ask it may get other answers than here, or none."),
					done("It keeps checking.", "A primary can announce changes, but cannot force a transfer."),
					next,
				},
			}
			list = append(list, finding{Incident: x, facts: facts{catchesUp: fault == peerCatchesUp}})
		}
	}
	return list
}

// findUnneededCopies reports the secondaries that are notified of zones for which they are no name server.
func findUnneededCopies(s *survey) (list []control.Incident) {
	for _, peer := range slices.SortedFunc(maps.Keys(s.Unneeded), netip.AddrPort.Compare) {
		zones := lists.Map(s.Unneeded[peer], func(apex wire.Domain) string { return short(apex.String()) })
		slices.Sort(zones)
		list = append(list, control.Incident{
			Kind: kindLacksZone, Subjects: []string{peer.String()},
			Headline: "The secondary " + peer.String() + " does not have " + join(zones) + ".",
			Advice: []control.Advice{
				users("No.", "It is in no NS record there, so resolvers do not ask it."),
				todo("List it under zone.NAME.transfer, only for the zones that it serves.",
					"The top-level transfer.notify applies to all zones. If the secondary should have them all, add them there."),
			},
		})
	}
	return list
}

func findLocalDrains(s *survey) (list []control.Incident) {
	servers := LocalDrains(s.Status.Role, s.Reports)
	for _, name := range slices.Sorted(maps.Keys(servers)) {
		on := join(servers[name])
		list = append(list, control.Incident{
			Kind: kindLocalDrain, Subjects: []string{name}, Headline: name + " is drained by a local command on " + on + ".",
			Detail: "After an undrain there, this report stays for up to 30 seconds.",
			Advice: []control.Advice{
				users("Possibly.", "The name servers can give different answers."),
				todoOnServer("Cancel it there, unless it is intended.", "An undrain on the primary does not end it. Run this on "+on+":",
					command(control.OnPrimary(), "undrain", name, "", s.Status.Role.LocalFlags()...)),
			},
		})
	}
	return list
}

// findWaitingKeys reports the zones whose keys cannot advance, because that needs an answer from each entry of fleet.servers.
func findWaitingKeys(s *survey) []control.Incident {
	peers := where(s.Peers.Peers, func(p control.Peer) bool { return p.Name != "" && !p.Silent.IsZero() })
	silent := lists.Map(peers, func(p control.Peer) string { return p.Name })
	if silent == nil || s.Status.DNSSEC == nil {
		return nil
	}
	in := s.Status.DNSSEC.States
	zones := in[control.KeysPublishing] + in[control.KeysRollAlgorithm] + in[control.KeysRollPublish] + in[control.KeysRollSign]
	if zones == 0 {
		return nil
	}
	return []control.Incident{{
		Kind: kindDNSSECWaiting, Subjects: silent,
		Headline: "Publishing the DNSSEC keys of " + humanize.Count(zones, "zone") + " waits for " + join(silent) + ". Signing continues.",
		Advice: []control.Advice{
			users("No.", ""), todo("Bring back "+join(silent)+".", "This lists the zones:", s.CLI.Command("dnssec", "status")),
		},
	}}
}
