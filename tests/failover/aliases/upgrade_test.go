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
				e.moveMailboxes()
				e.upgradeAll()
				e.losePrimary()
			})
		}
	}
}

// moveMailboxes switches the mailboxes to New York, so that the first choice is the standby.
func (e *estate) moveMailboxes() {
	for _, zone := range zones {
		name := "box." + zone
		e.primary.MustRun("failback", name, "--to", "nyc")
		for _, m := range e.Members {
			e.await(func() error { return m.Expect(name, e.nyc) })
		}
		e.active[zone] = "nyc"
	}
	e.awaitCopies()
	e.settle(briefly)
	e.watch()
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

// losePrimary checks that the upgraded servers follow the rules of a new estate, also without their primary.
func (e *estate) losePrimary() {
	e.settle(briefly)

	e.t.Log("loses the primary, and the node in London")
	e.primary.Kill()
	e.stopNodes(e.lon)
	e.primary, e.faults = nil, 2
	e.settle(briefly)
}
