package transfers

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// chain is a signed parent, and unbound in front of it and of signed.example. unbound keeps DS and DNSKEY
// records until forget is called, so that each step meets the keys of the one before.
type chain struct {
	*network
	parent, unbound, main *server
	delegated             atomic.Pointer[server]
}

const parentHost, unboundHost = 9, 7

func (c *chain) childText() string {
	return "$TTL 0\n@ 60 SOA ns1 hostmaster 1 3600 600 604800 0\n@ 60 NS ns1\nns1 60 A " + c.addr(1) +
		"\nwww A 192.0.2.1\nwww A 192.0.2.2\nwww A 192.0.2.3\n"
}

func (c *chain) parentText(ds string) string {
	return fmt.Sprintf("$TTL 3600\n@ SOA ns h 1 3600 600 604800 60\n@ NS ns\nns A %s\nsigned NS ns1.signed\nns1.signed A %s\n%s\n",
		c.addr(parentHost), c.addr(1), ds)
}

func newChain(t *testing.T, ds string) *chain {
	c := &chain{network: newNetwork(t)}
	c.parent = c.geodns(parentHost, setup{
		zones: map[string]string{"example": c.parentText(ds)}, more: "dnssec: {resolver: off}\nzone: {example: {dnssec: on}}\n",
	})
	reaches(t, c.parent, "example.", 1) // it has a key now
	relay(c.network, 3, func() string { return cmp.Or(c.delegated.Load(), c.parent).at() })
	anchor := strings.TrimSpace(c.parent.control("dnssec", "ds", "example", "--force"))
	c.unbound = c.startUnbound(unboundHost, fmt.Sprintf(`
  harden-algo-downgrade: yes
  infra-cache-min-rtt: 3000
  trust-anchor: %q
forward-zone:
  name: %s
  forward-addr: %s@%d
forward-zone:
  name: .
  forward-addr: %s@%[4]d
`, anchor, signedZone, c.addr(3), c.port, c.addr(parentHost)))
	return c
}

func (c *chain) setting(on string) string {
	return fmt.Sprintf("dnssec: {resolver: %q}\nzone: {signed.example: {dnssec: %s}}\n", c.at(unboundHost), on)
}

func (c *chain) start(on string) {
	text := c.childText() + `www._steer TXT "v=steer2; check=none; answers=2"` + "\n"
	c.main = c.geodns(1, setup{zones: map[string]string{"signed.example": text}, more: c.setting(on)})
}

func (c *chain) validates(step string) {
	c.t.Helper()
	for i := range 8 {
		m := new(dns.Msg).SetQuestion([]string{"www.", "www.", "ns1.", fmt.Sprint("no", i, ".")}[i%4]+signedZone,
			dns.TypeA).SetEdns0(1232, true)
		if r, _, err := (&dns.Client{Timeout: patience}).Exchange(m, c.unbound.at()); err != nil || !r.AuthenticatedData {
			c.t.Fatalf("%s: unbound gave no validated answer: %v\n%v\n%s", step, err, r, c.unbound.log())
		}
	}
}

// forget validates with what unbound has cached, and then with an empty cache.
func (c *chain) forget(step string) {
	c.t.Helper()
	c.validates(step)
	c.unbound.Kill()
	c.unbound.boot()
	c.validates(step + ", with an empty cache")
}

func (c *chain) submit(ds string) {
	write(c.t, c.parentText(ds), c.parent.Dir, "zones", "example.zone")
	c.parent.control("reload")
	c.forget("after the change of the DS")
}

func (c *chain) reach(state, line string) {
	c.t.Helper()
	var status string
	until(c.t, "the zone is in "+state, func() bool {
		status = c.main.control("dnssec", "status", signedZone)
		return strings.HasPrefix(status, signedZone+": "+state+"\n") && strings.Contains(status, line)
	}, func() string { return status }, c.main.log)
	reaches(c.t, c.main, signedZone, 1)
}

// awaitZone waits for the zone's records. A state is stored first, and only then is the zone signed that way.
func (c *chain) awaitZone(what string, ok func(records string) bool) {
	c.t.Helper()
	var records string
	until(c.t, what, func() bool {
		list, err := publicTransfer(c.main.at(), signedZone)
		records = fmt.Sprint(list)
		return err == nil && ok(records)
	}, func() string { return records }, c.main.log)
}

// skipWait ends the wait of a state once it has begun.
func (c *chain) skipWait(state string) {
	c.t.Helper()
	c.reach(state, "\n  until ")
	c.forget(state)
	c.main.stop()
	path := filepath.Join(c.main.Dir, "store", "keys", "K"+signedZone+"+state.json")
	text, _ := os.ReadFile(path)
	write(c.t, regexp.MustCompile(`"waited-ns": \d+`).ReplaceAllString(string(text), `"waited-ns": 1000000000000000`), path)
	c.main.boot()
}

func (c *chain) ds() string { return c.main.control("dnssec", "ds", signedZone) }

func TestAlgorithmRollOverValidates(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ksk := strings.TrimSpace(run(t, dir, "", "dnssec-keygen", "-q", "-a", "RSASHA256", "-f", "KSK", signedZone))
	run(t, dir, "", "dnssec-keygen", "-q", "-a", "RSASHA256", signedZone)
	c := newChain(t, run(t, dir, "", "dnssec-dsfromkey", "-2", ksk))
	run(t, dir, "", "mkdir", c.home(1)+"/store")
	run(t, dir, "", "cp", "-r", dir, c.home(1)+"/store/keys")
	c.start("on")
	c.delegated.Store(c.main)
	c.reach("secure", "rsasha256")
	c.unbound.Kill() // it has cached the time before the zone was served
	c.unbound.boot()
	c.validates("RSA")

	c.main.control("dnssec", "roll", signedZone, "--algorithm", "ecdsap256sha256")
	c.skipWait("roll-algorithm")
	c.skipWait("roll-publish")
	c.reach("roll-ds", "")
	c.submit(c.ds())
	c.skipWait("roll-ds")
	c.skipWait("roll-sign")
	c.reach("secure", "")
	rsa := regexp.MustCompile(`RRSIG\t\w+ 8 |DNSKEY\t\d+ 3 8 `)
	c.awaitZone("RSA is gone", func(records string) bool { return !rsa.MatchString(records) })
	c.forget("ECDSA")
}

// signedByKnot returns a chain whose zone Knot signs with keys of its own making, and Knot's DS.
func signedByKnot(t *testing.T) (c *chain, knot *server, ds string) {
	c = newChain(t, "")
	conf := c.knot(2, &role{zones: map[string]string{"signed.example": c.childText()}, tell: []int{1}})
	conf.Config += "    dnssec-signing: on\n"
	write(t, c.childText(), c.home(2), "signed.example.zone")
	knot = c.startPeer(harness.Knot, 2, conf)
	until(t, "Knot has signed", func() bool { return serialOf(knot.at(), signedZone) != 0 }, knot.log)
	ds, _, _ = strings.Cut(run(t, knot.Dir, "", "keymgr", "-c", "knot.conf", signedZone, "ds"), "\n")
	c.delegated.Store(knot)
	write(t, c.parentText(ds), c.parent.Dir, "zones", "example.zone")
	c.parent.control("reload")
	c.forget("at Knot")
	c.start("off")
	return c, knot, ds
}

func (c *chain) switchOn(state string) {
	c.configure(1, setup{more: c.setting("on")})
	c.main.control("reload")
	c.reach(state, "")
	c.awaitZone("the zone is signed", func(records string) bool { return strings.Contains(records, "RRSIG\tSOA") })
	c.delegated.Store(c.main)
	c.forget("after the change of the NS records")
}

func TestMoveFromKnotWithoutItsKey(t *testing.T) {
	t.Parallel()
	c, knot, theirs := signedByKnot(t)
	write(t, run(t, "", "", "dig", "@"+knot.addr(), "-p", fmt.Sprint(c.port), "+tcp", "+dnssec", "+multi", signedZone, "DNSKEY"),
		c.main.Dir, "theirs")
	var imported []struct{ DNSKEY []string }
	if err := json.Unmarshal([]byte(c.main.control("dnssec", "import", "--other-signer", "theirs", "-o", "json")), &imported); err != nil {
		t.Fatal(err)
	}
	c.submit(theirs + "\n" + c.ds())
	c.reach("move-ds", "the other signer to publish our key")

	write(t, imported[0].DNSKEY[0]+"\n", knot.Dir, "ours.key")
	run(t, knot.Dir, "", "keymgr", "-c", "knot.conf", signedZone, "import-pub", "ours.key")
	knot.Kill()
	knot.boot()
	until(t, "Knot publishes our key", func() bool { return len(asked(t, knot, "tcp", signedZone, dns.TypeDNSKEY, false).Answer) == 3 },
		knot.log)
	c.forget("with our key at Knot")
	c.skipWait("move-ds")
	c.reach("standby", "")

	c.switchOn("move-ns")
	c.delegated.Store(knot) // a resolver may have our keys, and still ask Knot
	c.validates("back at Knot")
	c.delegated.Store(c.main)
	c.submit(c.ds())
	c.skipWait("move-ns")
	c.reach("secure", "")
	c.awaitZone("one key is left", func(records string) bool { return strings.Count(records, "\tDNSKEY\t") == 1 })
	c.forget("without Knot's keys")
}

func TestMoveFromKnotWithItsKeys(t *testing.T) {
	t.Parallel()
	c, knot, _ := signedByKnot(t)
	if out := c.main.control("dnssec", "import", "--zone", signedZone, filepath.Join(knot.Dir, "keys", "keys")); !strings.Contains(out,
		", zsk") {
		t.Errorf("importing Knot's keys lists no ZSK:\n%s", out)
	}
	c.switchOn("secure")
}

// A server that has lost its disk makes no key for a zone with a DS, however many there are.
func TestLostDiskWithManyZones(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	zones := suite.Size(t, 100)
	socket := listenUDP(t, n.at(parentHost))
	go dns.ActivateAndServe(nil, socket, dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { //nolint:errcheck // It ends with the socket.
		time.Sleep(80 * time.Millisecond) // the resolver's latency
		r := new(dns.Msg).SetReply(q)
		if r.RecursionAvailable = true; q.Question[0].Qtype == dns.TypeDS {
			r.Answer = rrs(q.Question[0].Name + " DS 1 13 2 AB")
		}
		_ = w.WriteMsg(r)
	}))
	text := "$TTL 60\n@ SOA ns1 h 1 3600 600 604800 60\n@ NS ns1\nns1 A " + n.addr(1) + "\n"
	for i := range zones {
		write(t, text, n.home(1), "zones", fmt.Sprint("z", i, ".test.zone"))
	}
	s := n.geodns(1, setup{
		zones: map[string]string{"plain.example": text},
		more:  fmt.Sprintf("dnssec: {resolver: %q}\nzone: {\"*.test\": {dnssec: on}}\n", n.at(parentHost)),
	})
	until(t, "all zones are blocked", func() bool {
		return strings.Count(s.control("dnssec", "status"), "the parent's DS names key 1,") == zones
	}, s.log)
	if files, _ := filepath.Glob(filepath.Join(s.Dir, "store", "keys", "*")); len(files) > 0 || serialOf(s.at(), "z0.test.") != 0 {
		t.Errorf("found %d key files, want none, and z0.test not served", len(files))
	}
}
