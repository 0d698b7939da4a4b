package aliases

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// An upgrade of the secondaries, and then of the primary, moves no mailboxes and makes no answer bogus.
func TestUpgrade(t *testing.T) {
	previous := suite.Previous(t)
	for _, members := range []int{2, 3} {
		for title, setting := range map[string]string{"no key": "", "in-service": "alias: in-service, "} {
			t.Run(fmt.Sprint(members, " members, ", title), func(t *testing.T) {
				suite.Extra.Case(t, previous != "")
				t.Parallel()
				e := newEstate(t, layout{
					members: members, outside: []harness.Kind{harness.Knot}, setting: setting, web: manual,
					bare: [2]steered{{manual, subzone}, {automatic, unsigned}},
				})
				for _, m := range e.Members {
					m.Binary = cmp.Or(previous, target.Binary)
					m.InstallBinary(m.Binary)
				}
				e.launch()
				e.moveMailboxes(setting != "")
				e.upgradeAll()
				e.requireOneKind()
			})
		}
	}
}

// moveMailboxes switches the mailboxes to New York, so that the first choice is the standby. Without the key, each
// ALIAS of 1.8.0 needs its own command, and the operator forgets one target and one ALIAS.
func (e *estate) moveMailboxes(hasKey bool) {
	names := []string{"box." + signed, "box." + subzone, "box." + unsigned}
	if !hasKey {
		names = append(names[:2], signed, "to-box."+signed, "far-box."+signed, "to-box."+unsigned)
	}
	for _, name := range names {
		e.primary.MustRun("failback", name, "--to", "nyc")
		for _, m := range e.Members {
			e.await(func() error { return m.Expect(name, e.nyc) })
		}
	}
	e.awaitCopies()
	for _, a := range e.listMailAliases() {
		// Without the key, 1.8.0 publishes the standby too. So that is no fault until the primary is upgraded.
		for _, m := range e.servers() {
			e.allowOnly([]*harness.Machine{m}, a.name, e.mustLookUp(m, a.name)...)
		}
	}
	e.watch()
}

func (e *estate) listMailAliases() []alias {
	return slices.DeleteFunc(slices.Clone(e.aliases), func(a alias) bool { return a.target.label != manual })
}

func (e *estate) mustLookUp(m *harness.Machine, name string) (addresses []string) {
	e.t.Helper()
	e.await(func() (err error) { addresses, err = e.lookUp(m, e.clients[0], name); return err })
	return addresses
}

// awaitCopies makes a new version of both domains, and waits until all servers have it.
func (e *estate) awaitCopies() {
	e.t.Helper()
	owner := fmt.Sprint("edit", len(e.Clone.Read(fileOf(signed))))
	for _, domain := range domains {
		e.Clone.Append(fileOf(domain), owner+" A 192.0.2.1")
	}
	e.Push()
	e.Pull()
	for _, m := range e.servers() {
		for _, domain := range domains {
			e.mustLookUp(m, owner+"."+domain)
		}
	}
}

// upgradeAll lets each mixture of releases meet a dead node, an edit and a restart.
func (e *estate) upgradeAll() {
	for _, m := range slices.Backward(e.Members) {
		e.t.Log("upgrades", m)
		m.Binary = target.Binary
		m.InstallBinary(m.Binary)
		m.MustRun("upgrade")
		e.awaitRoles()
		e.stopNodes(e.nyc) // the active mailboxes, whose clients must stay
		e.awaitRoundRobin()
		e.awaitCopies()
		e.startNodes(e.nyc)
		e.awaitRoundRobin()
		m.Kill()
		m.Start()
		e.awaitRoles()
		e.awaitCopies()
	}
}

func (e *estate) awaitRoundRobin() {
	e.t.Helper()
	for _, m := range e.Members {
		for _, domain := range domains {
			e.await(func() error {
				got, err := e.lookUp(m, e.clients[0], "to-pool."+domain)
				return cmp.Or(err, requireEqual(got, e.listUsable(roundRobin)...))
			})
		}
	}
}

// requireOneKind checks that the upgraded servers follow the rules of a new estate, also without their primary.
func (e *estate) requireOneKind() {
	for _, a := range e.listMailAliases() {
		active := e.mustLookUp(e.primary, a.name)[0]
		e.await(func() error { return e.outside[0].Expect(a.name, active) })
		e.allowOnly(e.outside, a.name, active)
		e.allowAlso(a.name, e.nyc)
	}
	for _, name := range []string{"box." + unsigned, "far-box." + unsigned} { // those that the operator forgot
		e.primary.MustRun("failback", name, "--to", "nyc", "--force") // the node may still be recovering
	}
	for _, zone := range zones {
		e.active[zone] = "nyc"
	}
	e.settle(briefly)

	e.t.Log("loses the primary, and the node in London")
	e.primary.Kill()
	e.stopNodes(e.lon)
	e.primary, e.faults = nil, 2
	e.settle(briefly)
}
