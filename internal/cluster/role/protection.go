package role

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Protection says whether the fleet can lose a server, as one member sees it.
type Protection struct {
	EtcdAnswers bool
	Set         []string
	// WhyNot is nil if a standby at another site confirms, and the primary and a member at another site pass the rehearsal.
	WhyNot error
	// Obstacle is why this server could not take over, and Awaited lists the members that it would wait for.
	Obstacle error
	Awaited  []string
	// Unable says of each heard member that could not take over all zones why not. The text follows its name.
	Unable map[string]string
	// Loss is nil unless this server has found that acknowledged updates may be gone.
	Loss *Loss
	// AloneSince is zero unless this server acknowledges updates without a standby.
	AloneSince time.Time
	// Stalled is true if updates time out here. Awaited then lists the members that they wait for.
	Stalled   bool
	Takeovers int // within TakeoversKept
}

// Protection returns what is known now.
func (a *Auto) Protection() Protection {
	reports := a.k.heard()
	own := a.k.ownReport()
	r, etcdErr := a.register.last()
	p := Protection{EtcdAnswers: etcdErr == nil, Set: namesOf(r.Set), Takeovers: len(recent(r.Takeovers))}
	_, p.Obstacle = a.basis(own.Role, direct(reports))
	p.Awaited, _ = errors.AsType[awaitedError](p.Obstacle)
	if p.Obstacle == nil && !a.fit(own.Fitness, own.Role) {
		p.Obstacle = errors.New("this server lacks zones or signing keys")
	}
	p.Loss = a.loss.Load()

	reports[a.k.o.Name] = own
	p.Unable = map[string]string{}
	for name, report := range reports {
		if !report.Succeeds() {
			p.Unable[name] = report.inability()
		}
	}
	p.WhyNot = cmp.Or(etcdErr, a.unprotected(r, reports))
	// If etcd answers reads but refuses writes, only the failed write shows the cause.
	if failure := a.writeFailure(); failure != nil && p.WhyNot != nil && p.EtcdAnswers {
		p.WhyNot = fmt.Errorf("%w; the last write failed: %w", p.WhyNot, failure)
		p.Obstacle = cmp.Or(p.Obstacle, failure)
	}
	if t := a.term.Load(); t != nil {
		t.describeUpdates(&p)
	}
	return p
}

// MayBeReplaced reports whether a later term may have begun without this server's knowledge. That takes a witness
// from the set (rule 3), so it cannot have happened while the rest of the set is heard with this server's role.
func (a *Auto) MayBeReplaced() bool {
	view := a.k.View()
	r, _ := a.register.last() // a primary that does not reach etcd cannot have changed the set
	for _, name := range namesOf(r.Set) {
		report, heard := view.Heard[name]
		agrees := heard && report.Role == view.Role
		if name != a.k.o.Name && !agrees {
			return true
		}
	}
	return false
}

// writeFailure returns why the last write of a term or a set failed, or nil. ErrOutdated does not count, because it
// only means that another write came first.
func (a *Auto) writeFailure() error {
	result := a.unwritten.Load()
	if result == nil || errors.Is(*result, ErrOutdated) {
		return nil
	}
	return *result
}

// describeUpdates sets the fields of p that say what this primary's updates wait for.
func (t *term) describeUpdates(p *Protection) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p.Stalled = t.stalled.Load().waiting()
	p.Awaited = nil
	if p.Stalled {
		for _, s := range t.awaited {
			p.Awaited = append(p.Awaited, s.Name)
		}
	}
	if t.open && len(t.awaited) == 0 {
		p.AloneSince = t.aloneSince
	}
}

// unprotected returns Protection.WhyNot. reports includes this server's.
func (a *Auto) unprotected(r Reading, reports map[string]Report) error {
	role := reports[a.k.o.Name].Role
	primary, heard := reports[role.Primary]
	site := a.replica.Site(role.Primary)
	switch {
	case role.Term == 0:
		return errors.New("there is no primary yet")
	case !heard:
		return fmt.Errorf("the primary %s is not heard", role.Primary)
	case !primary.usesEtcd():
		return fmt.Errorf("the primary %s runs without fleet.etcd", role.Primary)
	case primary.Role != role || primary.Phase != Writing:
		return fmt.Errorf("the primary %s is not accepting changes", role.Primary)
	case !r.leasedTo(role, primary.Process) || !primary.Candidate: // a primary is a Candidate while both work
		return fmt.Errorf("the primary %s is not writing to etcd or to its store", role.Primary)
	case primary.Flaw != "": // it could not write a set without the standby, or keep its lease without another site
		return fmt.Errorf("the primary %s %s", role.Primary, primary.Flaw.describe())
	case len(r.Set) == 1:
		return fmt.Errorf("the primary %s has no standby", role.Primary)
	}
	standby := r.Set[1]
	goneOrRestarted := reports[standby.Name].Process != standby.ID
	switch {
	case !primary.InSync || goneOrRestarted:
		return fmt.Errorf("the standby %s does not confirm", standby.Name)
	case a.replica.Site(standby.Name) == site:
		return fmt.Errorf("the standby %s is at the primary's site", standby.Name)
	}
	return a.lacksSuccessor(site, reports)
}

// lacksSuccessor returns an error unless a member outside the primary's site passes the whole rehearsal.
func (a *Auto) lacksSuccessor(primarySite string, reports map[string]Report) error {
	var reasons []string
	for _, name := range slices.Sorted(maps.Keys(reports)) {
		if a.replica.Site(name) == primarySite {
			continue
		}
		report := reports[name]
		if report.Succeeds() && report.Flaw == "" {
			return nil
		}
		reasons = append(reasons, name+" "+report.inability())
	}
	return errors.New("no server at another site could take over: " + strings.Join(reasons, "; "))
}

// inability says why a member does not count as a successor. The text follows its name.
func (r Report) inability() string {
	switch {
	case !r.usesEtcd():
		return "runs without fleet.etcd"
	case r.Fitness < Stores:
		return FlawStore.describe()
	case r.Fitness < Complete:
		return "lacks zones or signing keys"
	case r.Flaw != "":
		return r.Flaw.describe()
	}
	return "cannot begin a term now"
}
