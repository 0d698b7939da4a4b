package leaks

import (
	"encoding/json"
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
)

// shape is how geodns.yaml tells the private zones from the public ones.
type shape string

const (
	plainShape shape = ""
	// hiddenPrimary answers no stranger, and gives the plain secondaries each zone without a list of its own.
	hiddenPrimary shape = "hidden"
	// These two make all zones private, and list each public one as an exception.
	exceptions     shape = "exceptions"
	ipv4Exceptions shape = "ipv4-exceptions"
)

// fleet is the guide's fleet, with its history.
type fleet struct {
	*harness.Fleet
	*ledger
	t       *testing.T
	acts    []string
	commits []commit
	facts   map[*zone]*facts

	// The acts before the start choose these.
	shape     shape
	earlier   string // the binary of an earlier release that writes the stores before the start, or ""
	lacksStep bool   // a hidden primary has its peers only in the top-level transfer
	warnsOnly bool   // risky-changes is warn
	peers     string // where the plain secondaries are listed: top, star or pattern; "" if there are none
	byAddress bool   // they are listed by address, not by key
	plain     map[string]*harness.Machine
	consumer  *harness.Machine // the plain secondary that follows the catalog
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{
		Fleet: harness.NewFleet(t, target, home.name), ledger: newLedger(), t: t,
		facts: map[*zone]*facts{}, plain: map[string]*harness.Machine{},
	}
	for _, z := range zones {
		f.facts[z] = &facts{}
	}
	f.Clone.Remove("zones/" + home.name + ".expect")
	f.Clone.Set("catalog: {produce: "+catalog+"}", fmt.Sprintf(`keys:
  - {name: %s, algorithm: hmac-sha256, secret-file: ../update.secret}
  - {name: %s, algorithm: hmac-sha256, secret-file: ../transfer.secret}`, updateKey, transferKey))
	f.commits = []commit{{home: {record: f.makeMarker("file")}}}
	f.noteCommit()
	return f
}

func (f *fleet) head() commit { return f.commits[len(f.commits)-1] }

func (f *fleet) hasStarted() bool { return len(f.Running()) > 0 }

func (f *fleet) servers() []*harness.Machine { return slices.Concat(f.Members, f.listSecondaries()) }

func (f *fleet) start() {
	f.t.Cleanup(func() {
		if findings := f.formatFindings(); findings != "" {
			f.t.Errorf("the stranger has found these faults, want none:\n%s", findings)
		}
		f.t.Logf("GEODNS_TEST_ACTS='%s'", strings.Join(f.acts, "; "))
	})
	for _, m := range f.Members {
		m.Write("../update.secret", updateSecret)
		m.Write("../transfer.secret", transferSecret)
	}
	f.writeCommit(f.head())
	if f.earlier != "" {
		f.startOnEarlierStores()
	} else {
		f.watch()
		f.Start()
	}
	f.startSecondaries()
	f.await(f.checkSettled)
	f.noteSettled()
}

// startOnEarlierStores first lets an earlier release serve the commit. The plain secondaries do not run yet, so they get nothing from it.
func (f *fleet) startOnEarlierStores() {
	f.installEverywhere(f.earlier)
	f.Start()
	f.await(func() error { return f.checkApplied(f.listUsedZones()) })
	harness.StopTogether(f.Members...)
	f.installEverywhere(target.Binary)
	f.watch()
	for _, m := range f.Members {
		m.Launch()
	}
	for _, m := range f.Members {
		m.AwaitStart()
	}
	f.AwaitProtected()
}

func (f *fleet) installEverywhere(binary string) {
	for _, m := range f.Members {
		m.InstallBinary(binary)
	}
}

// await also ends the test at a finding, which is often the reason why the wait cannot end.
func (f *fleet) await(try func() error) {
	f.t.Helper()
	err := harness.Retry(2*time.Minute, 100*time.Millisecond, func() error {
		err := try()
		if err != nil {
			f.requireNoFinding()
		}
		return err
	})
	if err != nil {
		for _, m := range f.Running() {
			f.run(m, "status")
		}
		f.t.Fatalf("the wait has timed out: %v", err)
	}
}

// run logs a command that may fail, as a pull does that meets a hold.
func (f *fleet) run(m *harness.Machine, args ...string) {
	f.t.Helper()
	out, err := m.RunWithConfig(args...)
	f.t.Logf("%v# geodns %s (succeeded: %t)\n%s", m, strings.Join(args, " "), err == nil, strings.TrimSpace(out))
}

// onPrimary lets the primary pull, runs commands there, and waits for their effect. It repeats that only in a new
// term, which an overloaded machine can cause.
func (f *fleet) onPrimary(check func() error, commands ...[]string) {
	f.t.Helper()
	var term uint64
	f.await(func() error {
		primary := f.AwaitPrimary()
		body, err := primary.Get("status")
		if err != nil {
			return err
		}
		var status struct{ Role struct{ Term uint64 } }
		if err := json.Unmarshal(body, &status); err != nil {
			return err
		}
		if status.Role.Term != term {
			term = status.Role.Term
			f.run(primary, "pull")
			for _, command := range commands {
				f.run(primary, command...)
			}
		}
		return check()
	})
}

// awaitApplied waits until all members have the last commit's version of some zones, although only the primary pulls.
func (f *fleet) awaitApplied(list []*zone, commands ...[]string) {
	f.t.Helper()
	f.onPrimary(func() error { return f.checkApplied(list) }, commands...)
	for _, z := range list {
		f.noteApplied(z)
	}
}

// push makes a commit.
func (f *fleet) push(c commit) {
	var unseen, reused []*zone
	var confirmations [][]string
	for _, z := range zones {
		known := f.facts[z]
		if c.isPublic(z) && f.head().isPrivate(z) && !known.seenPrivate && !known.mayBePublic {
			unseen = append(unseen, z)
		}
		// All files of a steered zone have the same addresses, so a public one repeats the private records, and is held.
		repeats := z.steered && slices.ContainsFunc(f.commits, func(earlier commit) bool { return earlier.isPrivate(z) })
		if c.isPublic(z) && !known.mayExist && (known.updates != nil || repeats) {
			reused = append(reused, z)
			if repeats || c.hasMistypedEntry() {
				confirmations = append(confirmations, []string{"zone", "reload", z.name, "--force"})
			}
		}
	}
	if unseen != nil { // a primary that has never had the list could not know that the zone was private
		f.awaitApplied(unseen)
	}
	f.commits = append(f.commits, c)
	f.noteCommit()
	if f.hasStarted() {
		f.writeCommit(c)
		f.Push()
	}
	if reused != nil { // a primary that first saw a later, private version would restore the old updates
		f.awaitApplied(reused, confirmations...)
	}
}

// confirmZone confirms what the last commit says of a zone and its child.
func (f *fleet) confirmZone(parent *zone) {
	list := []*zone{parent}
	commands := [][]string{{"zone", "reload", parent.name, "--force"}}
	if child := parent.child(); f.facts[child].mayExist {
		list = append(list, child)
		commands = append(commands, []string{"zone", "reload", child.name, "--force"})
	}
	for _, z := range list {
		f.noteConfirmation(z)
	}
	f.awaitApplied(list, commands...)
}

// settle lets all members pull, and confirms once, if anything may be held. Then each server must follow the last commit.
func (f *fleet) settle() {
	var commands [][]string
	if slices.ContainsFunc(zones, f.mayBeHeld) {
		commands = append(commands, []string{"reload", "--force"})
		for _, z := range zones {
			f.noteConfirmation(z)
		}
	}
	for _, m := range f.Members {
		f.run(m, "pull")
	}
	f.onPrimary(f.checkSettled, commands...)
	f.noteSettled()
}

// update adds a record that no file has.
func (f *fleet) update(z *zone) {
	record := f.makeMarker("update")
	known := f.facts[z]
	known.updates = append(known.updates, record)
	var public []string // what the primary publishes, as while a closing is held
	f.onPrimary(func() (err error) {
		public, err = f.readPublished(f.AwaitPrimary(), z)
		return err
	})
	if known.mayBePublic && (f.head().isPublic(z) || public != nil) {
		store(f.ledger, f.opened, record, true)
	}
	rr := &dns.TXT{Hdr: dns.RR_Header{Name: "lease." + z.name + ".", Rrtype: dns.TypeTXT, Ttl: 300}, Txt: []string{record}}
	f.await(func() error {
		update := new(dns.Msg).SetUpdate(z.name + ".")
		update.Insert([]dns.RR{rr})
		return harness.SendUpdate(update, "tcp", f.AwaitPrimary().Addr+":53", updateKey, updateSecret)
	})
	for _, m := range f.Members {
		f.await(func() error {
			if texts, err := f.read(m, office, "lease", z); !slices.Contains(texts, record) {
				return fmt.Errorf("%v gives the office %q (error: %v), want %s", m, texts, err, record)
			}
			return nil
		})
	}
}

// drain takes a node out of all steered zones. Each drain outlasts the earlier ones, so that it adds a reason.
func (f *fleet) drain() {
	f.await(func() error {
		_, err := f.AwaitPrimary().Run("drain", drainedNode, "--for", fmt.Sprint(len(f.acts), "h"), "--reason", f.makeMarker("reason"))
		return err
	})
	for _, m := range f.Members {
		f.await(func() error {
			if answer, err := f.ask(m, office, "www", home, dns.TypeA); len(answer) != 1 || !strings.HasSuffix(answer[0].String(), otherNode) {
				return fmt.Errorf("%v gives the office %v (error: %v), want only %s", m, answer, err, otherNode)
			}
			return nil
		})
	}
}

// takeOver kills the primary, and starts it again once another member has taken over.
func (f *fleet) takeOver() {
	lost := f.AwaitProtected()
	lost.Kill()
	f.AwaitPrimary()
	lost.Start()
}
