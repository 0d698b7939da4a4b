package keymgr

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/miekg/dns"

	"geodns/internal/control"
)

// While no server answers the zone's DNSKEY records, the DS still picks the key-signing key from Knot's files.
func TestLoneKeysByTheirDS(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		entry, data := must(generate(example, dns.ECDSAP256SHA256, nil)), must(generate(example, dns.ECDSAP256SHA256, nil))
		n := newInternet(t)
		n.ds = []dns.RR{entry.record(example).ToDS(dns.SHA256)}
		m := n.newMachine(on)
		m.start()
		files := []control.KeyFile{pemFile(data), {Name: "notes", Text: "text"}, pemFile(entry)}
		contains(t, errorOf(m.Import(control.ImportRequest{Zone: example, Files: files[:2]})), "roles of several keys")
		must(m.Import(control.ImportRequest{Zone: example, Files: files}))
		if m.restart(); !slices.Equal(keysOf(m.serving(example)), []public{entry.public}) {
			t.Errorf("status after the import and a restart = %+v, want only the key that the DS names", m.status(example))
		}
	})
}

// Two DS records of one key, as many registrars publish them, are no sign of a move.
func TestTwoDigestsAreNoMove(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		entry := must(generate(example, dns.ECDSAP256SHA256, nil))
		n := newInternet(t)
		n.ds = []dns.RR{entry.record(example).ToDS(dns.SHA256), entry.record(example).ToDS(dns.SHA384)}
		m := n.newMachine(on)
		m.start()
		files := entry.files()
		for range 2 {
			files = append(files, must(generate(example, dns.ECDSAP256SHA256, nil)).files()...)
		}
		err := errorOf(m.Import(control.ImportRequest{Files: files}))
		contains(t, err, "more than two key-signing keys")
		if err != nil && strings.Contains(err.Error(), "--force") {
			t.Errorf("wrong advice: %v", err)
		}
	})
}
