package keymgr

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/miekg/dns"

	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

const (
	day     = 24 * time.Hour
	example = "example.org."
	// The TTLs differ, so that a wait for the wrong one is noticed.
	exampleFile = `$TTL 3600
@    SOA ns1 hostmaster 1 3600 600 604800 300
     NS  ns1
     NS  ns2.example.net.
ns1  A   192.0.2.1
www  43200 A 198.51.100.1
`
	on, off = "zone: {example.org: {dnssec: on}}\n", ""
	dsTTL   = 36 * time.Hour
)

// internet is a zone's surroundings: its parent, a resolver, a secondary, and the caches of all
// validators. Every answer counts as cached until its TTL has passed, in any combination with others.
// Signatures are verified by miekg/dns.
type internet struct {
	t       *testing.T
	primary *machine
	skew    time.Duration // how far the primary's clock is ahead
	// registry makes the parent follow CDS records. stalled keeps the secondary on its version.
	registry, stalled bool
	// recursive makes the resolver answer with the secondary's records. cutOff hides the primary from validators.
	recursive, cutOff bool

	held chan struct{} // if not nil, answers wait until it is closed

	mu        sync.Mutex
	ds        []dns.RR
	secondary *zone.Zone
	expired   bool            // makes the secondary answer SERVFAIL, as BIND does without a valid copy
	silent    map[string]bool // by address
	asked     []string
	dsQueries int

	caches map[uint16]map[string]*cached // by type and content
	parsed map[*zone.Zone][]*cached
	// bogus is the first combination of answers that a validator would reject. insecure is when one last
	// could have found no DS.
	bogus    string
	insecure time.Time
}

type cached struct {
	typ      uint16
	records  []dns.RR
	sigs     []*dns.RRSIG
	until    time.Time
	verified map[string]bool
}

func newInternet(t *testing.T) *internet {
	return &internet{
		t: t, registry: true, silent: map[string]bool{}, parsed: map[*zone.Zone][]*cached{},
		caches: map[uint16]map[string]*cached{dns.TypeDS: {}, dns.TypeDNSKEY: {}, dns.TypeA: {}, dns.TypeSOA: {}},
	}
}

// simulate runs f on a simulated clock, and fails if the zone was bogus at any time.
func simulate(t *testing.T, f func(*testing.T, *internet)) {
	synctest.Test(t, func(t *testing.T) {
		n := newInternet(t)
		if f(t, n); n.bogus != "" {
			t.Errorf("the validator rejected the zone: %s", n.bogus)
		}
	})
}

func (n *internet) now() time.Time { return time.Now().Add(-n.skew) }

// records returns an RRset of z, followed by its signatures.
func records(z *zone.Zone, name string, t uint16) (list []dns.RR) {
	node, ok := z.Find([]byte(zonefile.Apex(name)))
	if !ok {
		return nil
	}
	set, _ := node.Set(t)
	sigs, _ := node.Signatures(t)
	for _, s := range []zone.RRset{set, sigs} {
		for data := range wire.Records(s.Records) {
			rr, _, err := dns.UnpackRRWithHeader(dns.RR_Header{Name: name, Rrtype: s.Type, Class: dns.ClassINET, Ttl: s.TTL, Rdlength: uint16(len(data))}, data, 0)
			if err != nil {
				panic(err)
			}
			list = append(list, rr)
		}
	}
	return list
}

func (n *internet) Exchange(ctx context.Context, _ dnsclient.Client, to netip.AddrPort, q *dns.Msg) (*dns.Msg, error) {
	if n.held != nil {
		select {
		case <-n.held:
		case <-ctx.Done():
			return nil, dnsclient.ErrTimeout
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	r, ask, at := new(dns.Msg).SetReply(q), q.Question[0], to.Addr().String()
	if ask.Qtype == dns.TypeDS {
		n.dsQueries++
	}
	if !slices.Contains(n.asked, at) {
		n.asked = append(n.asked, at)
	}
	switch r.RecursionAvailable = at == "192.0.2.53"; {
	case n.silent[at]:
		return nil, dnsclient.ErrTimeout
	case !r.RecursionAvailable && n.expired:
		r.Rcode = dns.RcodeServerFailure
	case !r.RecursionAvailable && n.secondary == nil:
		r.Rcode = dns.RcodeRefused
	case !r.RecursionAvailable:
		r.Authoritative, r.Answer = true, records(n.secondary, ask.Name, ask.Qtype)
	case ask.Qtype == dns.TypeDS && ask.Name == example:
		for _, rr := range n.ds {
			r.Answer = append(r.Answer, dns.Copy(rr))
			r.Answer[len(r.Answer)-1].Header().Ttl = 60 // what is left in the resolver's cache
		}
	case n.recursive && ask.Name == example && n.secondary != nil:
		r.Answer = records(n.secondary, ask.Name, ask.Qtype)
	case ask.Qtype == dns.TypeA:
		r.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: ask.Name, Rrtype: dns.TypeA}, A: net.IPv4(192, 0, 2, 2)}}
	}
	return r, nil
}

// remember returns the cache entry for an answer.
func (n *internet) remember(t uint16, answer []dns.RR) *cached {
	text := fmt.Sprint(answer)
	if n.caches[t][text] == nil {
		c := &cached{typ: t, verified: map[string]bool{}}
		for _, rr := range answer {
			if sig, ok := rr.(*dns.RRSIG); ok {
				c.sigs = append(c.sigs, sig)
			} else {
				c.records = append(c.records, rr)
			}
		}
		n.caches[t][text] = c
	}
	return n.caches[t][text]
}

// serve notes that validators may have fetched a version just now.
func (n *internet) serve(z *zone.Zone) {
	if z == nil {
		return
	}
	if n.parsed[z] == nil {
		for t, name := range map[uint16]string{dns.TypeDNSKEY: example, dns.TypeSOA: example, dns.TypeA: "www." + example} {
			n.parsed[z] = append(n.parsed[z], n.remember(t, records(z, name, t)))
		}
	}
	for _, c := range n.parsed[z] {
		if c.until = n.now().Add(5 * time.Minute); len(c.records) > 0 {
			c.until = n.now().Add(seconds(c.records[0].Header().Ttl))
		}
	}
}

func (c *cached) signedBy(k *dns.DNSKEY, now time.Time) bool {
	return slices.ContainsFunc(c.sigs, func(sig *dns.RRSIG) bool {
		ok, known := c.verified[k.PublicKey+sig.Signature]
		if !known {
			ok = sig.Verify(k, c.records) == nil
			c.verified[k.PublicKey+sig.Signature] = ok
		}
		return ok && sig.ValidityPeriod(now)
	})
}

func (n *internet) live(types ...uint16) (list []*cached) {
	for _, t := range types {
		for _, c := range n.caches[t] {
			if c.until.After(n.now()) {
				list = append(list, c)
			}
		}
	}
	return list
}

// validate returns why some validator would reject the zone (RFC 4035 5), or "".
func (n *internet) validate() string {
	now := n.now()
	for _, parent := range n.live(dns.TypeDS) {
		if len(parent.records) == 0 {
			n.insecure = now
			continue
		}
		for _, keys := range n.live(dns.TypeDNSKEY) {
			if !slices.ContainsFunc(keys.records, func(rr dns.RR) bool {
				k := rr.(*dns.DNSKEY)
				return keys.signedBy(k, now) && slices.ContainsFunc(parent.records, func(ds dns.RR) bool { return strings.EqualFold(ds.(*dns.DS).Digest, k.ToDS(dns.SHA256).Digest) })
			}) {
				return fmt.Sprintf("%v: no key of %v signs %v", now, parent.records, keys.records)
			}
			for _, data := range n.live(dns.TypeA, dns.TypeSOA) {
				if !slices.ContainsFunc(keys.records, func(k dns.RR) bool { return data.signedBy(k.(*dns.DNSKEY), now) }) {
					return fmt.Sprintf("%v: no key of %v signs %v", now, keys.records, data.records)
				}
			}
		}
	}
	return ""
}

// observe transfers the zone, lets the registry read CDS records, and validates.
func (n *internet) observe() {
	synctest.Wait()
	z := n.primary.serving(example)
	transfer := z != nil && !n.stalled && (n.secondary == nil || wire.NewerSerial(z.Serial(), n.secondary.Serial())) &&
		n.primary.MayTransfer(z.Domain(), netip.MustParseAddr("192.0.2.2"), "", n.secondary != nil) == nil
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.serve(n.secondary); transfer {
		n.secondary = z
	}
	if n.cutOff {
		z = nil
	}
	n.serve(z)
	n.remember(dns.TypeDS, n.ds).until = n.now().Add(dsTTL)
	if z != nil && n.registry {
		if cds := n.remember(dns.TypeSOA, records(z, example, dns.TypeCDS)).records; len(cds) > 0 {
			n.ds = nil
			for _, rr := range cds {
				if ds := rr.(*dns.CDS).DS; ds.Algorithm != 0 {
					ds.Hdr.Rrtype = dns.TypeDS
					n.ds = append(n.ds, &ds)
				}
			}
		}
	}
	n.remember(dns.TypeDS, n.ds).until = n.now().Add(dsTTL)
	if n.bogus == "" {
		n.bogus = n.validate()
	}
}

func (n *internet) locked(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// pass lets time pass, in steps that grow with the duration.
func (n *internet) pass(d time.Duration) {
	step := min(max(d/24, 10*time.Minute), 12*time.Hour)
	for n.observe(); d > 0; d -= step {
		time.Sleep(min(d, step))
		n.observe()
	}
}

// reach lets time pass until the zone is in a phase, and returns how long that took.
func (n *internet) reach(p control.KeyPhase) time.Duration {
	n.t.Helper()
	for begin := time.Now(); time.Since(begin) < 10*day; time.Sleep(20 * time.Minute) {
		if n.observe(); n.primary.state(example).Phase == p {
			return time.Since(begin)
		}
	}
	n.t.Fatalf("the zone never became %s: %+v", p, n.primary.status(example))
	return 0
}

// secure starts a primary, and takes its zone to the point where every validator has its DS.
func (n *internet) secure() *machine {
	m := n.newMachine(on)
	m.start()
	n.reach(control.KeysSecure)
	n.pass(2 * day)
	n.insecure = time.Time{}
	return m
}

// machine is a primary: the real KeyKeeper, Publisher and store, without sockets.
type machine struct {
	*KeyKeeper
	conditions *conditions.SnapshotKeeper
	n          *internet
	home       string
	text       string            // the part of the configuration that varies
	zoneFiles  map[string]string // by zone
	store      *zonestore.Store
	stop       func()
	log        syncBuffer
}

type syncBuffer struct {
	sync.Mutex
	bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.Lock()
	defer b.Unlock()
	return b.Buffer.Write(p)
}

func (n *internet) newMachine(text string) *machine {
	m := &machine{n: n, home: tempDir(n.t), text: text, zoneFiles: map[string]string{example: exampleFile}}
	n.primary = m
	return m
}

// tempDir prefers memory, since a simulated day has hundreds of synchronous writes.
func tempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "geodns-keys-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (m *machine) config() *config.Config {
	const common = "store: geodns.db\nlisten: [\"192.0.2.1:53\"]\ndnssec: {resolver: \"192.0.2.53:53\"}\n"
	text := common + m.text
	if !strings.Contains(text, "probe-allow") {
		text += "probe-allow: [192.0.2.2]\n"
	}
	return must(config.Parse(filepath.Join(m.home, "geodns.yaml"), []byte(text)))
}

func (m *machine) start() {
	m.open()
	m.load()
	m.Start()
	m.run()
}

func (m *machine) open() {
	parts := Uses{Log: slog.New(slog.NewTextHandler(&m.log, nil)), Settings: must(settings.New(m.config())), Snapshot: snapshot.NewCurrent(), Paused: new(atomic.Bool)}
	m.store = must(zonestore.Open(parts.Settings.Start.Store, parts.Log))
	m.KeyKeeper = New(parts, true)
	m.observer.Network, m.Notify = m.n, func(*zone.Zone) error { return nil }
	m.Reread = func(apexes []wire.Domain) {
		for _, apex := range apexes {
			m.load(apex.String())
		}
	}
	m.conditions = conditions.New(parts.Snapshot, conditions.Options{})
	m.Publisher = publish.New(m.conditions, publish.Options{Store: m.store, Rules: parts.Settings, Keyring: m.KeyKeeper})
}

func (m *machine) run() {
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { m.Run(ctx) })
	work.Go(func() { m.Publisher.Signer.Run(ctx, func(apex wire.Domain) { m.load(apex.String()) }) })
	m.stop = sync.OnceFunc(func() {
		cancel()
		work.Wait()
		m.Publisher.Storage.Flush()
		if err := m.store.Close(); err != nil {
			panic(err)
		}
		m.KeyKeeper = nil
	})
	m.n.t.Cleanup(m.stop)
	synctest.Wait()
}

func (m *machine) restart() {
	m.stop()
	m.start()
}

// load publishes the named zone files, or all.
func (m *machine) load(names ...string) {
	var changes []publish.Change
	for name, text := range m.zoneFiles {
		if (len(names) == 0 || slices.Contains(names, name)) && !m.Settings.Secondary(zonefile.Apex(name)) {
			changes = append(changes, publish.Change{Apex: zonefile.Apex(name), Zone: parseZone(name, text), FileHash: xxhash.Sum64String(text)})
		}
	}
	m.Publisher.Check(changes, publish.Rest{})
	m.Publisher.Publish(changes)
}

func (m *machine) edit(from, to string) {
	synctest.Wait()
	m.zoneFiles[example] = strings.Replace(m.zoneFiles[example], from, to, 1)
	m.load(example)
}

// reload applies a new configuration, and returns the warnings.
func (m *machine) reload(text string) string {
	synctest.Wait()
	m.text = text
	before, cfg := m.Settings.Config(), m.config()
	m.Settings.Set(cfg, must(settings.NewZones(cfg, cfg.Secondaries())))
	m.Settings.Guard.Allow(cfg.ProbeAllow)
	defer synctest.Wait()
	m.NoteSwitches(before)
	m.Reconfigure()
	return strings.Join(append(m.Warnings(), m.Await()...), "\n")
}

// copy installs a version as a transfer would.
func (m *machine) copy(z *zone.Zone) {
	m.Publisher.Install(z, nil, zonestore.FromTransfer, "AXFR", nil)
}

func (m *machine) serving(name string) *zone.Zone {
	if m == nil || m.KeyKeeper == nil {
		return nil
	}
	return m.Publisher.Serving(zonefile.Apex(name))
}

func (m *machine) state(name string) state {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.zones.entry(zonefile.Apex(name)).state
}

func (m *machine) status(name string) control.Signing {
	synctest.Wait()
	return must(m.Signing(name))
}

func (m *machine) problems() string { return strings.Join(m.status(example).Problems, "\n") }

func (m *machine) keyFiles(pattern string) []string {
	return must(filepath.Glob(filepath.Join(m.home, "keys", pattern)))
}

func (m *machine) remove(paths ...string) {
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			panic(err)
		}
	}
}

func contains(t *testing.T, got any, want ...string) {
	t.Helper()
	for _, part := range want {
		if text := fmt.Sprint(got); !strings.Contains(text, part) {
			t.Errorf("%q lacks %q", text, part)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }
