package publish

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/dnssec/dnssectest"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/dns/zonemd"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
	"geodns/tests/harness/suite"
)

const day = 24 * time.Hour

var example = wire.Domain("\x07example\x00")

// signingServer is a restartable Publisher with a store. It signs the zone example. and its file is text.
type signingServer struct {
	standalone
	*Publisher
	t     testing.TB
	store *zonestore.Store
	stop  func()

	mu       sync.Mutex
	settings ZoneSettings
	keys     *dnssec.Keys
	keysErr  error
	text     string
	standby  bool // For fails if the last version was signed elsewhere
}

func newSigningServer(t testing.TB, settings ZoneSettings, keys *dnssec.Keys, text string) *signingServer {
	store, err := zonestore.Open(filepath.Join(t.TempDir(), "db"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	s := &signingServer{t: t, store: store, settings: settings, keys: keys, text: text}
	t.Cleanup(func() {
		s.stop()
		_ = store.Close()
	})
	s.start()
	return s
}

func (s *signingServer) ZoneSettings(wire.Domain) ZoneSettings { return s.settings }

func (s *signingServer) For(apex wire.Domain, last *zone.Zone) (*dnssec.Keys, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if apex != example {
		return nil, nil
	}
	if s.standby && dnssec.Presigned(last) {
		return nil, errors.New("standby")
	}
	return s.keys, s.keysErr
}

func (s *signingServer) setKeys(keys *dnssec.Keys, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys, s.keysErr = keys, err
}

func (s *signingServer) start() {
	k := conditions.New(snapshot.NewCurrent(), conditions.Options{})
	s.Publisher = New(k, Options{Store: s.store, Rules: s, Keyring: s})
	s.load("")
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { s.Signer.Run(ctx, func(wire.Domain) { s.load("") }) })
	s.stop = func() {
		cancel()
		work.Wait()
		s.Storage.Close()
	}
}

func (s *signingServer) restart() {
	s.stop()
	s.start()
	synctest.Wait()
}

// load publishes the file, after replacing it unless text is empty.
func (s *signingServer) load(text string) {
	s.mu.Lock()
	s.text = cmp.Or(text, s.text)
	text = s.text
	s.mu.Unlock()
	hash := fnv.New64()
	hash.Write([]byte(text))
	c := Change{Apex: example, Zone: zoneOf(s.t, "example.", text), FileHash: hash.Sum64()}
	c.Steering, _ = s.Programs.Compile(c.Zone, nil)
	s.Publish([]Change{c})
}

func (s *signingServer) zone() *zone.Zone { return s.Serving(example) }

// update adds a host.
func (s *signingServer) update(label string) error {
	return s.Edit(example, KindUpdate, func(cur *zone.Zone) []Version {
		z, c, _ := Advance(cur, &zone.Changeset{Add: []wire.RR{{Owner: []byte(zonefile.Apex(label + ".example.")), Type: wire.TypeA, TTL: 60, Data: []byte{192, 0, 2, 1}}}})
		return []Version{{Zone: z, Changes: c}}
	})
}

// expect checks that the served zone validates, is stored, and has exactly these one-letter names.
func (s *signingServer) expect(signed bool, letters string) *zone.Zone {
	s.t.Helper()
	synctest.Wait()
	s.Storage.Flush()
	z, have := s.zone(), ""
	for c := byte('a'); c <= 'z'; c++ {
		if _, ok := z.Find(append([]byte{1, c}, example...)); ok {
			have += string(c)
		}
	}
	if have != letters || dnssec.Intact(z) != signed || !signed && !dnssec.Unsign(z).Empty() {
		s.t.Fatalf("serial %d has the names %q, signed=%t; want %q, signed=%t", z.Serial(), have, z.Signed(), letters, signed)
	}
	if signed {
		if err := dnssectest.Validate(z, time.Now()); err != nil {
			s.t.Fatal(err)
		}
	}
	if r := zonemd.Verify(z); (r.Status == zonemd.OK) != s.settings.Sealed {
		s.t.Fatalf("verifying the ZONEMD gave %q; want a valid one: %t", r.Text, s.settings.Sealed)
	}
	if stored, err := s.store.LoadZone(example); err != nil || !zone.Diff(stored, z).Empty() {
		s.t.Fatalf("the store does not have serial %d: %v", z.Serial(), err)
	}
	return z
}

func (s *signingServer) rollBack(serial uint32) {
	s.t.Helper()
	var net zone.Net
	_ = s.store.Journal(example, serial, func(c *zonestore.Change) error {
		net.Add(&zone.Changeset{Del: c.Del, Add: c.Add})
		return nil
	})
	if err := s.Edit(example, KindRollback, func(cur *zone.Zone) []Version {
		z, c, err := Rollback(cur, net.Undo())
		if err != nil {
			s.t.Fatal(err)
		}
		return []Version{{Zone: z, Changes: c}}
	}); err != nil {
		s.t.Fatal(err)
	}
}

func hostsNamed(letters string) (text string) {
	for _, c := range letters {
		text += string(c) + " A 192.0.2.1\n"
	}
	return text
}

func testKeys(seed byte) *dnssec.Keys { return dnssectest.Keys(dnssec.Ed25519, seed) }

// Files, updates, rollbacks and restarts keep a zone valid while signing is turned on and off.
func TestSignedVersions(t *testing.T) {
	for name, settings := range map[string]ZoneSettings{"file": {}, "digest": {Sealed: true}, "updates": {Updates: true}, "both": {Updates: true, Sealed: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSigningServer(t, settings, nil, hostsNamed("a"))
				s.load(hostsNamed("ab"))
				unsigned := s.expect(false, "ab")
				s.setKeys(testKeys(1), nil)
				s.Signer.Refresh()
				first := s.expect(true, "ab")

				time.Sleep(time.Hour)
				s.restart()
				s.load("; a comment\n" + hostsNamed("ab"))
				if !zone.Diff(first, s.expect(true, "ab")).Empty() {
					t.Fatal("a restart or a comment made a new version")
				}
				s.load(hostsNamed("abc"))
				for _, rr := range zone.Diff(first, s.expect(true, "abc")).Add {
					if strings.HasPrefix(string(rr.Owner), "\x01a") {
						t.Fatal("an unchanged name was signed again")
					}
				}
				want := "ac"
				if settings.Updates {
					if err := s.update("u"); err != nil {
						t.Fatal(err)
					}
					s.expect(true, "abcu")
					want = "acu"
				}
				s.stop()
				s.text = hostsNamed("ac") + "a RRSIG A 13 2 300 20300101000000 20200101000000 1 example. AAAA\n"
				s.start()
				signed := s.expect(true, want)

				s.rollBack(unsigned.Serial())
				last := s.expect(true, "ab")
				if s.restart(); s.expect(true, "ab").Serial() != last.Serial() {
					t.Fatal("a restart after a rollback made a new version")
				}
				s.setKeys(nil, nil)
				if err := s.Signer.Sync(example); err != nil {
					t.Fatal(err)
				}
				s.expect(false, "ab")
				s.rollBack(signed.Serial())
				s.expect(false, want)
				s.setKeys(testKeys(2), nil)
				s.restart()
				s.expect(true, want)
			})
		})
	}
}

// With serial: strict, signing raises the serial by itself, and edits still need a newer one.
func TestSignedStrict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSigningServer(t, ZoneSettings{Strict: true}, nil, hostsNamed("a"))
		s.setKeys(testKeys(1), nil)
		s.restart()
		time.Sleep(11 * day)
		s.restart()
		s.load(hostsNamed("ab"))
		if z := s.expect(true, "a"); z.Serial() != 3 {
			t.Errorf("serial %d, want 3", z.Serial())
		}
		s.setKeys(nil, nil)
		s.load(hostsNamed("a"))
		s.expect(false, "a")
	})
}

func TestAYearOfRenewals(t *testing.T) {
	suite.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		s := newSigningServer(t, ZoneSettings{}, testKeys(1), hostsNamed("abcdef")+twoSites)
		for range 365 / 2 {
			synctest.Sleep(2 * day)
			if st := s.Signer.Status(example); st.Err != nil || time.Until(st.Expires) < 7*day-time.Hour {
				t.Fatalf("on %v: %+v", time.Now(), st)
			}
		}
		if n := s.expect(true, "abcdef").Serial(); n < 365/10 || n > 365/7+1 {
			t.Errorf("%d versions in a year", n)
		}
	})
}

// While a zone can't be signed, its last version stays in service, also across a restart. The file is
// loaded once the cause has gone.
func TestSigningGates(t *testing.T) {
	wrong := testKeys(1)
	wrong.Data.Signer = testKeys(2).Data.Signer
	for want, spoil := range map[string]func(s *signingServer){
		"unreadable":         func(s *signingServer) { s.setKeys(nil, errors.New("unreadable")) },
		"does not belong":    func(s *signingServer) { s.setKeys(wrong, nil) },
		"jumped by 48 hours": (*signingServer).jumpClock,
		"geodns dnssec resign": func(s *signingServer) {
			s.stop()
			time.Sleep(31 * day)
			s.start()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSigningServer(t, ZoneSettings{Updates: true}, testKeys(1), hostsNamed("a"))
			good := s.expect(true, "a")
			spoil(s)
			s.load(hostsNamed("ab"))
			for range 2 {
				err, st := s.update("u"), s.Signer.Status(example)
				if !strings.Contains(fmt.Sprint(err), want) || !strings.Contains(fmt.Sprint(st.Err), want) || !zone.Diff(good, s.zone()).Empty() {
					t.Fatalf("want %q and the old version; the update got %v, the status has %v", want, err, st.Err)
				}
				if !strings.Contains(want, "jumped") { // only a running server can notice that
					s.restart()
				}
			}
			s.setKeys(testKeys(1), nil)
			if err := s.Signer.Resign(example); err != nil {
				t.Fatal(err)
			}
			if s.expect(true, "ab"); s.Signer.Status(example).Err != nil {
				t.Errorf("the signer reports %v after the repair, want no error", s.Signer.Status(example).Err)
			}
		})
	}
}

// Regression: if an update or a command was the first to find the keys again, the refused file waited for the next retry.
func TestFoundKeysReleaseRefusedFile(t *testing.T) {
	for want, find := range map[string]func(s *signingServer) error{
		"abu": func(s *signingServer) error { return s.update("u") },
		"ab":  func(s *signingServer) error { return s.Signer.Ready(s.zone()) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSigningServer(t, ZoneSettings{Updates: true}, testKeys(1), hostsNamed("a"))
			s.expect(true, "a")
			s.setKeys(nil, errors.New("missing"))
			s.load(hostsNamed("ab"))
			s.expect(true, "a")
			s.setKeys(testKeys(1), nil)
			if err := find(s); err != nil {
				t.Fatal(err)
			}
			s.expect(true, want)
		})
	}
}

// A new zone whose keys are unreadable has no data, because a DS may exist.
func TestNoKeysNoVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSigningServer(t, ZoneSettings{}, &dnssec.Keys{}, hostsNamed("a"))
		if served := s.conditions.Snapshot().Zones.Named(example); served == nil || served.Zone != nil {
			t.Fatalf("the zone without usable keys is served as %v, want SERVFAIL", served)
		}
		s.setKeys(testKeys(1), nil)
		time.Sleep(2 * retryInterval)
		s.expect(true, "a")
	})
}

// The keys can keep an unsigned file from replacing one signed elsewhere, also while the server is stopped.
func TestSignedElsewhereStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSigningServer(t, ZoneSettings{}, nil, "@ NSEC @ NS SOA\n@ RRSIG SOA 13 1 300 20300101000000 20200101000000 1 @ AAAA\n")
		s.stop()
		s.text, s.standby = hostsNamed("a"), true
		s.start()
		if !s.zone().Signed() {
			t.Error("the zone is served unsigned")
		}
	})
}

func manyHosts(n int) string { return fmt.Sprintf("$GENERATE 1-%d host$ A 192.0.2.1\n", n) }

// A large zone is served and updated while it is first signed, and no update is lost.
func TestFirstSigningInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := testKeys(1)
		keys.New = true
		slow := &heldSigner{Signer: keys.Data.Signer, release: make(chan struct{})}
		keys.Data.Signer = slow
		// Glue makes the zone large without costing signatures.
		s := newSigningServer(t, ZoneSettings{Updates: true}, keys, fmt.Sprintf("d NS ns1\n$GENERATE 1-%d h$.d A 192.0.2.1\n", largeZone)+twoSites)
		if err := s.update("u"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := s.update("v"); err != nil || !slow.called.Load() {
			t.Fatalf("%v; signing has begun: %v", err, slow.called.Load())
		}
		s.expect(false, "duv")
		close(slow.release)
		s.expect(true, "duv")
		s.expectTables()
	})
}

type heldSigner struct {
	crypto.Signer
	called  atomic.Bool
	release chan struct{}
}

func (h *heldSigner) Sign(r io.Reader, digest []byte, o crypto.SignerOpts) ([]byte, error) {
	h.called.Store(true)
	<-h.release
	return h.Signer.Sign(r, digest, o)
}

// expectTables checks that every rule has tables for its IPv4 addresses or aliases.
func (s *signingServer) expectTables() {
	s.t.Helper()
	p := s.conditions.Snapshot().Zones.Named(example).Program()
	for _, r := range p.Rules() {
		if p.Signatures == nil || p.Signatures.Own(r, steer.V4, uint32(time.Now().Unix())) == nil {
			s.t.Fatalf("%s has no table", r.SteerName)
		}
	}
}

// A change in the zone that with= names can change the answers, so it leads to new tables.
func TestTablesFollowAnotherZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSigningServer(t, ZoneSettings{}, testKeys(1), hostsNamed("a"))
		lend := func(text string, with ...Change) {
			c := Change{Apex: wire.Domain("\x04dict\x00")}
			c.Zone, _, _ = WithSerial(zoneOf(t, "dict.", text), 1+9*uint32(len(with)))
			c.Steering, _ = s.Programs.Compile(c.Zone, nil)
			s.Publish(append(with, c))
		}
		const node = "cdn._node TXT \"v=node2; target=%s.cdn.test.\"\n"
		lend(fmt.Sprintf(node, "one"))
		s.load("a CNAME other.test.\na._steer TXT \"v=steer2; pool=cdn; with=dict.; check=none\"\n")
		first := s.expect(true, "a")
		lend(fmt.Sprintf(node, "one") + "b A 192.0.2.1\n")
		if s.expect(true, "a") != first {
			t.Error("a change without effect made a new version")
		}
		lend(fmt.Sprintf(node, "two"))
		if s.expect(true, "a").Serial() != first.Serial()+1 {
			t.Error("the new alias did not make one new version")
		}
		s.expectTables()
		lend(fmt.Sprintf(node, "three"), Change{Apex: example, Zone: zoneOf(t, "example.", s.text)})
		s.expect(true, "a")
		s.expectTables()
	})
}

// BenchmarkSign reports the CPU time of a first signing, and measures one-record updates afterwards.
// GEODNS_TEST_SIZE sets the size of the zone.
func BenchmarkSign(b *testing.B) {
	names := suite.Size(b, 20_000)
	s := newSigningServer(b, ZoneSettings{Updates: true}, nil, manyHosts(names)+twoSites)
	if err := s.update("first"); err != nil {
		b.Fatal(err)
	}
	cpu := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	keys, before := dnssectest.Keys(dnssec.ECDSAP256, 1), cpu()
	keys.New = true
	s.setKeys(keys, nil)
	for s.Signer.Refresh(); !s.zone().Signed(); time.Sleep(10 * time.Millisecond) {
	}
	s.Storage.Flush()
	signing := cpu() - before
	s.Storage.compacting.Wait()
	if err := s.update("second"); err != nil { // compiles all steering once more
		b.Fatal(err)
	}
	for i := 0; b.Loop(); i++ {
		if i == 0 {
			before = cpu()
		}
		if err := s.update(fmt.Sprint("host", i, "x")); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(cpu()-before)/float64(b.N), "cpu-ns/op")
	b.ReportMetric(signing.Seconds(), "cpu-s/signing")
}
