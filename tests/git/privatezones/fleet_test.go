package privatezones

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const (
	updateKey    = "deploy."
	updateSecret = "AwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwM="

	// hook is the pre-commit hook of the guide, without the .expect files.
	hook = "geodns check -q --strict --no-secrets --config geodns.yaml"
)

// fleet is the guide's fleet, or its first two members without etcd, or a lone server.
type fleet struct {
	*harness.Fleet
	t       *testing.T
	ledger  ledger
	commits []commit
	pulled  map[*harness.Machine]int // how many of the commits each server has fetched
	offline map[*harness.Machine]bool
	leases  []string // the records that updates have added to the zone dynamic
	acts    []string

	// listLength is the number of networks to which each query-allow is filled up.
	listLength int
}

func newFleet(t *testing.T, size int) *fleet {
	f := &fleet{
		Fleet: harness.NewFleet(t, target, "example.org"), t: t, ledger: ledger{admitted: map[string]audience{}},
		commits: []commit{{}}, pulled: map[*harness.Machine]int{}, offline: map[*harness.Machine]bool{},
	}
	f.Members = f.Members[:size]
	f.Clone.Set(fmt.Sprintf("keys: [{name: %s, algorithm: hmac-sha256, secret-file: ../update.secret}]", updateKey))
	switch size {
	case 1:
		f.Clone.Set("fleet:", `listen: ["0.0.0.0:53"]`)
	case 2:
		f.Clone.MustShell("sed -i '/^  etcd:/d; /name: ns3/d' geodns.yaml")
	}
	f.writePublicZones()
	f.writeCommit(f.head())
	return f
}

// writePublicZones replaces the steered zone, whose probes would only cost time.
func (f *fleet) writePublicZones() {
	text := "$TTL 300\n@ SOA ns1 hostmaster 1 3600 600 1209600 60\n"
	for site := 1; site <= max(2, len(f.Members)); site++ {
		text += fmt.Sprintf("@ NS ns%d\nns%[1]d A %s\n", site, f.Address(site, 10))
	}
	f.Clone.Write(f.ZoneFile, text)
	f.Clone.Remove("zones/example.org.expect")
}

func (f *fleet) start() {
	f.Push()
	f.Install(f.Members...)
	for _, m := range f.Members {
		m.Write("../update.secret", updateSecret)
		m.Launch()
	}
	for _, m := range f.Members {
		m.AwaitStart()
	}
	if len(f.Members) == 2 {
		f.promote(f.Members[0])
	}
	f.AwaitAnswer("ns1", f.Members[0].Addr)
	f.t.Cleanup(func() { f.t.Logf("%s='%s'", envActs, strings.Join(f.acts, "; ")) })
	f.watch()
}

func (f *fleet) await(try func() error) {
	f.t.Helper()
	if err := harness.Retry(time.Minute, 100*time.Millisecond, try); err != nil {
		for _, m := range f.Running() {
			f.run(m, "status")
		}
		f.t.Fatalf("the wait has timed out: %v", err)
	}
}

// run logs a command that may fail, and reports whether it has succeeded.
func (f *fleet) run(m *harness.Machine, args ...string) bool {
	f.t.Helper()
	out, err := m.RunWithConfig(args...)
	f.t.Logf("%v# geodns %s (succeeded: %t)\n%s", m, strings.Join(args, " "), err == nil, strings.TrimSpace(out))
	return err == nil
}

func (f *fleet) head() commit { return f.commits[len(f.commits)-1] }

func (f *fleet) primary() *harness.Machine {
	if len(f.Members) == 1 {
		return f.Members[0]
	}
	return f.AwaitPrimary()
}

// secondaries returns the other members than the primary.
func (f *fleet) secondaries() []*harness.Machine {
	primary := f.primary()
	return slices.DeleteFunc(slices.Clone(f.Members), func(m *harness.Machine) bool { return m == primary })
}

// push makes one commit. Its author skips the hook only for a broken file.
func (f *fleet) push(c commit) {
	f.commits = append(f.commits, c)
	f.writeCommit(c)
	if !c.isBroken() {
		f.Clone.MustShell(hook)
	}
	for _, z := range c {
		f.ledger.admit(z.record, z.audience)
	}
	for _, record := range f.leases {
		f.ledger.admit(record, c["dynamic"].audience)
	}
	f.Push()
}

func (f *fleet) pull(m *harness.Machine, flags ...string) (succeeded bool) {
	if !f.offline[m] && !f.head().isBroken() {
		f.pulled[m] = len(f.commits)
	}
	return f.run(m, append([]string{"pull"}, flags...)...)
}

// setOffline cuts a server off from git, or connects it again.
func (f *fleet) setOffline(m *harness.Machine, offline bool) {
	if f.offline[m] != offline {
		f.offline[m] = offline
		m.MustShell("git remote set-url origin " + f.Origin + map[bool]string{true: ".gone"}[offline])
	}
}

// reloadByRestart gives a server the last commit while it is stopped, so that no gate sees the change.
func (f *fleet) reloadByRestart(m *harness.Machine) {
	m.Stop()
	if !f.offline[m] {
		m.MustShell("git -c maintenance.auto=false pull -q --ff-only")
		f.pulled[m] = len(f.commits)
	}
	m.Start()
}

func (f *fleet) promote(m *harness.Machine, flags ...string) {
	f.await(func() error {
		_, err := m.Run(append([]string{"promote"}, flags...)...)
		return err
	})
}

// losePrimary kills the primary, and starts it again once another member has taken over.
func (f *fleet) losePrimary() {
	if len(f.Members) == 3 {
		f.AwaitProtected()
	}
	lost := f.primary()
	lost.Kill()
	if len(f.Members) == 2 {
		f.promote(f.Running()[0], "--force")
	}
	successor := f.primary()
	lost.Start()
	f.await(func() error { // a pair's primary may be lost before it has sent a new zone's key
		if out, _ := successor.Run("status"); strings.Contains(out, "the private key for DNSKEY") {
			return fmt.Errorf("%v lacks a key: %s", successor, out)
		}
		return nil
	})
}

// confirm forces a change through. An operator who does that on an outdated checkout asks for the outdated settings.
func (f *fleet) confirm(m *harness.Machine, args ...string) {
	if f.pulled[m] == len(f.commits) {
		f.run(m, append(args, "--force")...)
	}
}

// settle lets all servers pull, and confirms only what they refuse. Then each must follow the last commit.
func (f *fleet) settle() {
	if f.head().isBroken() {
		f.revert()
	}
	for _, m := range f.Members {
		f.setOffline(m, false)
		f.primary() // only a primary that accepts changes reports what it refuses
		if f.pull(m, "--strict") {
			continue
		}
		f.confirm(m, "reload", "--local")
		isRefused := !f.pull(m, "--strict") // the timer's next pull, at which a new primary loads the files that it holds
		if isRefused && m == f.primary() {
			f.confirmLosses(m)
		}
	}
	f.awaitHead()
}

// confirmLosses accepts the removals and the files that exceed shrink-limit one by one, as a new primary advises.
func (f *fleet) confirmLosses(m *harness.Machine) {
	for _, zone := range zones {
		if z := f.head()[zone]; z.small || !z.exists() {
			f.confirm(m, "zone", "reload", zone+".example")
		}
	}
}

// settleUnforced is like settle, for a commit that no server may refuse.
func (f *fleet) settleUnforced() {
	for _, m := range f.Members {
		if !f.pull(m, "--strict") {
			f.t.Fatalf("%v has refused the commit, want no need for a confirmation", m)
		}
	}
	f.awaitHead()
}

func (f *fleet) awaitHead() {
	for _, m := range f.Members {
		f.await(func() error { return f.compareWithHead(m) })
	}
}

// revert returns to the last commit before this one that was not broken.
func (f *fleet) revert() {
	for _, c := range slices.Backward(f.commits[:len(f.commits)-1]) {
		if !c.isBroken() {
			f.push(c)
			return
		}
	}
}

// sendUpdate adds a record that no file has. The fleet must have settled, so that the record's audience is certain.
func (f *fleet) sendUpdate(record string) {
	f.leases = append(f.leases, record)
	f.ledger.admit(record, f.head()["dynamic"].audience)
	rr := &dns.TXT{Hdr: dns.RR_Header{Name: "lease.dynamic.example.", Rrtype: dns.TypeTXT, Ttl: 300}, Txt: []string{record}}
	f.await(func() error {
		update := new(dns.Msg).SetUpdate("dynamic.example.")
		update.RemoveRRset([]dns.RR{rr})
		update.Insert([]dns.RR{rr})
		return harness.SendUpdate(update, "tcp", f.primary().Addr+":53", updateKey, updateSecret)
	})
}
