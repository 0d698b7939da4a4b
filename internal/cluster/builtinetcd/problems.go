package builtinetcd

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/etcd"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
)

// troubleAfter is how long a fault must last to need a person. An election, a restart or a new voter takes less.
const troubleAfter = 30 * time.Second

// rejoinWithin is how long etcd may need to reconnect after a partition. Its connections must time out first.
const rejoinWithin = time.Minute

// attendance holds the members that have been heard since the start, and when each was last missing after that.
type attendance map[string]time.Time

// note records which members are heard now.
func (a attendance) note(reports map[string]report) {
	for name := range a {
		if _, heard := reports[name]; !heard {
			a[name] = time.Now()
		}
	}
	for name := range reports {
		if _, known := a[name]; !known {
			a[name] = time.Time{}
		}
	}
}

// wasMissing reports whether a member was missing so recently that etcd may not have reconnected.
func (a attendance) wasMissing(name string) bool { return time.Since(a[name]) < rejoinWithin }

// standing is the result of one step, for the status.
type standing struct {
	// awaited lists the members without which no cluster can be founded.
	awaited []string
	faults  []fault
}

// fault is something that only a person can repair, if it lasts.
type fault struct {
	key   string
	since time.Time
	problem.Problem
}

// Awaited returns the members that must start with the setting before there is a cluster.
func (v *Voter) Awaited() []string { return v.standing.Load().awaited }

// Problems lists the faults that have lasted. A member that is silent is not among them, because the fleet reports it.
func (v *Voter) Problems() (list []problem.Problem) {
	for _, f := range v.standing.Load().faults {
		if time.Since(f.since) >= troubleAfter {
			list = append(list, f.Problem)
		}
	}
	return list
}

// assess describes what is wrong now. reports includes this server's.
func (v *Voter) assess(view role.View, reports map[string]report) *standing {
	f, s := v.o.Fleet(), &standing{}
	v.attendance.note(reports)
	add := func(key string, p problem.Problem) {
		p.Code = problem.EtcdUnusable
		x := fault{key, time.Now(), p}
		before := v.standing.Load().faults
		if i := slices.IndexFunc(before, func(b fault) bool { return b.key == key }); i >= 0 {
			x.since = before[i].since
		}
		s.faults = append(s.faults, x)
	}
	note := func(key, text, remedy string) { add(key, problem.Problem{Text: text, Remedy: remedy}) }
	if v.token == "" {
		if s.awaited = v.unheard(reports); len(s.awaited) == 0 && view.Term == 0 {
			note("lists", "automatic takeover cannot be set up, because the servers have different lists in fleet.servers",
				"give all servers the same geodns.yaml")
		}
		return s
	}
	listed := time.Since(v.listedAt) <= listLasts
	// Each replacement of this voter forgets the failure, but the fault goes on until the voter works.
	idle := listed && v.shouldVote(reports) && !v.works(v.o.Address)
	if v.process.failure != nil || (idle && !v.wasCutOff()) {
		text := "etcd, which decides on a takeover, does not work on this server"
		if v.process.failure != nil {
			text += ": " + v.process.failure.Error()
		}
		note("process", text, fmt.Sprintf("check the disk of %s, and that %s are free, and open to the other servers",
			v.o.Dir, portsAfter(v.o.Listen.Port())))
	}
	if !listed {
		add("majority", v.describeLostMajority(view, reports))
		return s
	}
	for _, w := range f.Voters() {
		r, heard := reports[w.Name]
		hadTime := heard && !v.attendance.wasMissing(w.Name)
		if hadTime && !v.works(w.Fleet) && w.Name != f.Self && r.List == digest(f) {
			note("voter "+w.Name, w.Name+" is running, but its etcd, which decides on a takeover, cannot be used",
				fmt.Sprintf("see geodns status on %s, and open %s between the servers", w.Name, portsAfter(w.Fleet.Port())))
		}
	}
	return s
}

// wasCutOff reports whether all other voters were missing so recently that this server's etcd may not have reconnected.
func (v *Voter) wasCutOff() bool {
	f := v.o.Fleet()
	voters := f.Voters()
	attended := func(m config.Member) bool { return m.Name != f.Self && !v.attendance.wasMissing(m.Name) }
	return len(voters) > 1 && !slices.ContainsFunc(voters, attended)
}

// shouldVote reports whether all heard servers, including this one, list this server as a voter.
func (v *Voter) shouldVote(reports map[string]report) bool {
	f := v.o.Fleet()
	return f.Votes() && agree(f, reports)
}

// works reports whether the member at a fleet address votes, and answers this server.
func (v *Voter) works(at netip.AddrPort) bool {
	votes := slices.ContainsFunc(v.members, func(m etcd.Member) bool { return fleetAddressOf(m) == at && !m.Learner })
	return votes && !slices.Contains(v.o.Client.Unreachable(), v.clientURLs([]netip.AddrPort{at})[0])
}

func (v *Voter) describeLostMajority(view role.View, reports map[string]report) problem.Problem {
	p := problem.Problem{Text: "no server can take over, because this server reaches no majority of the servers that run etcd"}
	where := cmp.Or(view.Primary, v.o.Fleet().Self)
	if _, heard := reports[where]; !heard {
		where = "one server"
	}
	repair := "open " + portsAfter(v.o.Address.Port()) + " between the servers; only if most servers have lost their disks"
	command := "geodns promote --new-etcd"
	if silent := v.unheard(reports); len(silent) > 0 {
		repair = "start or reconnect " + humanize.Join(silent, "and") + "; only if they are permanently lost"
		command += " --force"
	} else if slices.ContainsFunc(v.o.Fleet().Voters(), func(m config.Member) bool { return v.attendance.wasMissing(m.Name) }) {
		p.Remedy = "wait a minute, because the servers have only just heard each other again"
		return p
	}
	return p.Advise(repair+", on "+where+", run", command)
}

func portsAfter(fleet uint16) string {
	return fmt.Sprintf("the TCP ports %d and %d", fleet+config.EtcdPeerOffset, fleet+config.EtcdClientOffset)
}
