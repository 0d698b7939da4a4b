package privatezones

import (
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
)

// updatePublic sends one change of example.org to the primary.
func (f *fleet) updatePublic(change string) {
	f.Clone.MustShell(fmt.Sprintf("printf 'server %s\nzone example.org\n%s\nsend\n' | nsupdate -v -y hmac-sha256:%s:%s",
		f.primary().Addr, change, updateKey, updateSecret))
}

// awaitProbes waits until all members probe one address, and then requires that they do not probe the other.
func (f *fleet) awaitProbes(probed, unprobed string) {
	f.t.Helper()
	for _, m := range f.Members {
		f.awaitVerdict(m, probed, "up")
		f.awaitText(m, "not probed: "+unprobed+" is a private address", "status", "--all")
	}
}

func TestAddressOfAFormerKeyIsNotProbed(t *testing.T) {
	for name, setting := range map[string]string{
		"removed":  "zone:",
		"narrowed": "zone: {example.org: {updates: [{key: " + updateKey + ", acme: true}]}}",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, 2)
			own, later, added := f.Address(1, 1), f.Address(2, 1), f.Address(3, 1)
			for _, node := range []string{own, later, added} {
				f.ServeWeb(node)
			}
			f.Clone.Set("probe-allow:", "zone: {example.org: {"+grant+"}}")
			f.steerBoth("intra", own, own)
			f.start()
			f.updatePublic("update add intra.example.org 30 A " + added)
			f.AwaitAnswer("intra", own+" "+added)

			t.Log("the key loses the name")
			f.Clone.Set(setting)
			f.pushAndPull()
			f.awaitProbes(own, added)

			t.Log("the file gets another node")
			f.Clone.Append(f.ZoneFile, "intra 30 A "+later)
			f.pushAndPull()
			f.awaitProbes(later, added)

			t.Log("all members restart")
			for _, m := range f.Members {
				m.Stop()
				m.Start()
			}
			f.awaitProbes(later, added)

			t.Log("the file gets the key's address")
			f.Clone.Append(f.ZoneFile, "intra 30 A "+added)
			f.pushAndPull()
			for _, m := range f.Members {
				f.awaitVerdict(m, added, "up")
				f.awaitNoText(m, "not probed", "status", "--all")
			}
		})
	}
}

// awaitNoText waits until a command's output lacks a text.
func (f *fleet) awaitNoText(m *harness.Machine, unwanted string, args ...string) {
	f.t.Helper()
	f.await(func() error {
		if out, _ := m.Run(args...); strings.Contains(out, unwanted) {
			return fmt.Errorf("%s still says %q:\n%s", m, unwanted, out)
		}
		return nil
	})
}
