package keymgr

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"
)

func backupOf(files ...[]control.KeyFile) backup {
	b := backup{}
	for _, f := range slices.Concat(files...) {
		b[filepath.Join("keys", f.Name)] = []byte(f.Text)
	}
	return b
}

// bindKey returns the files of a key with more timing fields. The simulated clock starts in 2000.
func bindKey(flags uint16, timing string) (public, []control.KeyFile) {
	p := must(generate(example, dns.ECDSAP256SHA256, nil))
	p.Flags = flags
	files := p.files()
	files[0].Text += timing
	return p.public, files
}

// A retiring key stays published, a deleted one does no harm whatever its algorithm, and check agrees.
func TestKeysOfBINDsDirectory(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		entry, entryFiles := bindKey(257, "")
		entryFiles[1].Text = strings.Replace(entryFiles[1].Text, " IN ", " 172800 IN ", 1)
		data, dataFiles := bindKey(256, "")
		retiring, retiringFiles := bindKey(256, "Inactive: 19991231000000\nDelete: 20000110000000\n")
		_, deleted := bindKey(257, "Inactive: 19980101000000\nDelete: 19980201000000\n")
		deleted[1].Text = strings.Replace(deleted[1].Text, " 3 13 ", " 3 7 ", 1)
		m := n.newMachine(on)
		m.restore(backupOf(entryFiles, dataFiles, retiringFiles, deleted), "*")
		if size, err := OpenFiles(filepath.Join(m.home, "keys")).GroupSize(zonefile.Apex(example)); size != dnssec.MaxGroup || err != nil {
			t.Errorf("GroupSize = %d, %v; want %d", size, err, dnssec.MaxGroup)
		}
		m.start()
		if got := keysOf(m.serving(example)); !sameSet(got, []public{entry, data, retiring}) {
			t.Errorf("published %s: %+v", tagsText(got), m.status(example))
		}
		if took := n.reach(control.KeysSecure); took < 2*day {
			t.Errorf("the former DNSKEY TTL counted only %v", took)
		}
	})
}

func TestCheckOpensTheKeys(t *testing.T) {
	t.Parallel()
	size := func(files ...[]control.KeyFile) (int, error) {
		m := &machine{home: t.TempDir()}
		m.restore(backupOf(files...), "*")
		return OpenFiles(filepath.Join(m.home, "keys")).GroupSize(zonefile.Apex(example))
	}
	rsa := must(generate(example, dns.RSASHA256, nil)).files()
	if got := must(size(rsa)); got != 4 || must(size()) != 8 {
		t.Errorf("groups of %d with RSA", got)
	}
	_, onlyZSK := bindKey(256, "")
	contains(t, errorOf(size(onlyZSK)), "key-signing key")
	contains(t, errorOf(size(rsa[1:])), ".private is missing")
	contains(t, errorOf(size([]control.KeyFile{{Name: "Kexample.org.+state.json", Text: "{"}})), "is damaged")
	rsa[1].Text = strings.Replace(rsa[1].Text, " 3 8 ", " 3 7 ", 1)
	contains(t, errorOf(size(rsa)), "is not supported")
	contains(t, errorOf((&Files{unreadable: fs.ErrPermission}).GroupSize(zonefile.Apex(example))), "permission")
}

// The former signer's servers show the serial that secondaries have.
func TestFormerSerial(t *testing.T) {
	t.Parallel()
	files, signed := bindZone(t, "ECDSAP256SHA256", "-N", "unixtime")
	simulate(t, func(t *testing.T, n *internet) {
		n.secondary = parseZone(example, signed)
		n.delegate(n.secondary)
		m := n.newMachine(on)
		m.restore(backupOf(files), "*")
		m.zoneFiles[example] = strings.Replace(exampleFile, "198.51.100.1", "198.51.100.2", 1)
		m.start()
		recovers(t, n)
	})
}

// everyAlgorithmSigns checks RFC 4035 2.2 for all combinations of cached answers.
func everyAlgorithmSigns(t *testing.T, n *internet) {
	t.Helper()
	for _, keys := range n.live(dns.TypeDNSKEY) {
		for _, data := range n.live(dns.TypeA) {
			for _, k := range keys.records {
				if !slices.ContainsFunc(data.sigs, func(sig *dns.RRSIG) bool { return sig.Algorithm == k.(*dns.DNSKEY).Algorithm }) {
					t.Fatalf("in %s, %v is cached beside %v", n.primary.state(example).Phase, k, data.sigs)
				}
			}
		}
	}
}

func TestAlgorithmRollOver(t *testing.T) {
	t.Parallel()
	files, signed := bindZone(t, "RSASHA256")
	simulate(t, func(t *testing.T, n *internet) {
		n.secondary = parseZone(example, signed)
		n.delegate(n.secondary)
		m := n.newMachine(on)
		m.restore(backupOf(files), "*")
		m.start()
		n.reach(control.KeysSecure)
		contains(t, errorOf(m.RollAlgorithm(example, "rsasha1")), "not supported")
		must(m.RollAlgorithm(example, "ECDSAP256SHA256"))
		var phases []control.KeyPhase
		for begin := time.Now(); time.Since(begin) < 5*day; time.Sleep(time.Hour) {
			n.observe()
			everyAlgorithmSigns(t, n)
			if p := m.state(example).Phase; !slices.Contains(phases, p) {
				phases = append(phases, p)
				m.restart()
			}
		}
		contains(t, phases, "[roll-algorithm roll-publish roll-ds roll-sign secure]")
		if staysSecure(t, n); len(keysOf(n.secondary)) != 1 || len(dnssec.Inspect(n.secondary).Signatures) != 1 {
			t.Errorf("status after the roll-over = %+v, want one key that has made all signatures", m.status(example))
		}
		contains(t, m.status(example).Keys, "ecdsap256sha256")
	})
}

// signElsewhere returns the zone as another signer serves it, with more keys published.
func signElsewhere(p *pair, more ...public) *zone.Zone {
	signer := dnssec.Key{DNSKEY: p.rdata(), Signer: p.private}
	keys := &dnssec.Keys{DNSKEY: [][]byte{p.rdata()}, TTL: 7200, Entry: []dnssec.Key{signer}, Data: signer}
	for _, other := range more {
		keys.DNSKEY = append(keys.DNSKEY, other.rdata())
	}
	z, _, err := dnssec.Sign(context.Background(),
		dnssec.Request{Zone: parseZone(example, exampleFile), Afresh: true, Keys: keys, Now: time.Now()})
	return must(z, err)
}

func TestMoveWithoutThePrivateKey(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		theirs := must(generate(example, dns.ECDSAP256SHA256, nil))
		n.secondary, n.recursive, n.registry = signElsewhere(theirs), true, false
		n.delegate(n.secondary)
		m := n.newMachine(on)
		m.zoneFiles[example] = strings.Replace(exampleFile, "198.51.100.1", "198.51.100.2", 1)
		m.start()
		saved := func(p public) control.ImportRequest {
			return control.ImportRequest{
				OtherSigner: true,
				Files:       []control.KeyFile{{Name: "dig", Text: fmt.Sprint("; dig\r\n", p.record(example))}},
			}
		}
		contains(t, errorOf(m.Import(saved(must(generate(example, dns.ECDSAP256SHA256, nil)).public))),
			"include all of the zone's DNSKEY records")
		contains(t, errorOf(m.Import(control.ImportRequest{OtherSigner: true, Files: theirs.files()[:1]})), "not a list of records")
		must(m.Import(saved(theirs.public)))
		waits := func(phase control.KeyPhase, text string) {
			t.Helper()
			m.restart()
			n.pass(3 * day)
			if s := m.status(example); s.State != phase || !strings.Contains(s.WaitsFor, text) || len(s.Problems) > 0 {
				t.Fatalf("status after three days = %+v, want %s waiting for %q without problems", s, phase, text)
			}
		}
		waits(control.KeysMoveDS, "the parent to publish our DS")
		s := must(m.DS(example, false))
		ours, _, _ := publicIn(must(dns.NewRR(s.DNSKEY[0])).(*dns.DNSKEY))
		n.locked(func() { n.ds = append(n.ds, must(dns.NewRR(s.DS[0]))) })
		waits(control.KeysMoveDS, "the other signer to publish our key")
		n.locked(func() { n.secondary, n.stalled = signElsewhere(theirs, ours), true })
		n.reach(control.KeysMoveNS)
		if n.pass(day); len(records(m.serving(example), example, dns.TypeCDS)) > 0 {
			t.Error("a CDS asks for the removal of the other signer's DS")
		}
		n.stalled = false
		waits(control.KeysMoveNS, "only our DS")
		n.locked(func() { n.ds = n.ds[1:] })
		if recovers(t, n); !slices.Equal(keysOf(m.serving(example)), []public{ours}) {
			t.Errorf("status after the move = %+v, want only our key", m.status(example))
		}
	})
}

func pemFile(p *pair) control.KeyFile {
	block := &pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(p.private))}
	return control.KeyFile{Name: fmt.Sprint(p.tag(), ".pem"), Text: string(pem.EncodeToMemory(block))}
}

func TestLonePrivateKeys(t *testing.T) {
	t.Parallel()
	stranger := pemFile(must(generate(example, dns.ECDSAP256SHA256, nil)))
	for _, algorithm := range []uint8{dns.RSASHA512, dns.ECDSAP256SHA256, dns.ECDSAP384SHA384, dns.ED25519} {
		p := must(generate(example, algorithm, nil))
		// PowerDNS writes format 1.2, without times.
		text, _, _ := strings.Cut(strings.Replace(p.files()[0].Text, "v1.3", "v1.2", 1), "Created")
		for _, f := range []control.KeyFile{pemFile(p), {Name: "exported", Text: "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")}} {
			zsk := public{256, algorithm, p.Key}
			if got := must(identify(example, []control.KeyFile{stranger, f}, []public{zsk}, nil)); len(got) != 1 || got[0].public != zsk {
				t.Errorf("%s, by its DNSKEY: %v", f.Name, got)
			}
			synctest.Test(t, func(t *testing.T) {
				n := newInternet(t)
				n.ds = []dns.RR{p.record(example).ToDS(dns.SHA256)}
				m := n.newMachine(on)
				m.start()
				contains(t, errorOf(m.Import(control.ImportRequest{Zone: example, Files: []control.KeyFile{stranger}})), "not among them")
				must(m.Import(control.ImportRequest{Zone: "Example.org", Files: []control.KeyFile{f}}))
				if m.restart(); !slices.Equal(keysOf(m.serving(example)), []public{p.public}) {
					t.Errorf("%s, by its DS: %+v", f.Name, m.status(example))
				}
			})
		}
	}
	contains(t, errorOf(identify(example, []control.KeyFile{stranger, stranger}, nil, nil)), "roles of several keys")
	contains(t, errorOf(identify(example, []control.KeyFile{stranger}, []public{withTag(7)}, nil)), "none of the files")
	contains(t, errorOf(identify(example, []control.KeyFile{{Name: "notes", Text: "text"}}, nil, nil)), "notes: it is not a private key")
}

func FuzzParseLone(f *testing.F) {
	for _, algorithm := range []uint8{dns.RSASHA256, dns.ECDSAP256SHA256, dns.ED25519} {
		p := must(generate(example, algorithm, nil))
		f.Add(pemFile(p).Text)
		f.Add(p.files()[0].Text)
		f.Add(p.files()[1].Text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _, _, _ = parseOthers([]control.KeyFile{{Text: text}})
		list, err := parseLone(example, text)
		if (err == nil) == (len(list) == 0) {
			t.Errorf("%d keys, and %v", len(list), err)
		}
		for _, p := range list {
			if p.private == nil {
				continue
			}
			if again, err := parsePairs(p.files()); err != nil || again[0].public != p.public {
				t.Errorf("the files that we write differ: %v", err)
			}
		}
	})
}
