package keymgr

import (
	"context"
	"encoding/base64"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

func TestBINDSignsWithOurFiles(t *testing.T) {
	needs.Programs(t, "dnssec-signzone", "dnssec-dsfromkey")
	t.Parallel()
	for name, algorithm := range map[string]uint8{example: dns.ECDSAP256SHA256, "0/25.2.0.192.in-addr.arpa.": dns.ED25519, ".": dns.RSASHA256, "_a-b.example.": dns.ECDSAP384SHA384} {
		dir, p := t.TempDir(), must(generate(name, algorithm, nil))
		p.times.created = time.Now().Add(-time.Hour)
		must(0, directory(dir).write(&state{Zone: name}, p))
		must(0, os.WriteFile(filepath.Join(dir, "zone"), []byte(exampleFile+"ns2.example.net A 192.0.2.2\n"), 0o600))
		cmd := exec.Command("dnssec-signzone", "-S", "-z", "-o", name, "zone")
		if cmd.Dir = dir; cmd.Run() != nil {
			t.Errorf("%v fails with %s", cmd, p.fileName(name))
		}
		ds := must(exec.Command("dnssec-dsfromkey", "-2", filepath.Join(dir, p.fileName(name)+".key")).Output())
		var out control.Signing
		addRecords(&out, &state{Zone: name, Keys: []key{{public: p.public, Offered: true}}}, &observation{})
		if strings.TrimSpace(string(ds)) != out.DS[0] {
			t.Errorf("BIND makes %s, not %s", ds, out.DS[0])
		}
	}
}

func TestFilesAsPeopleCopyThem(t *testing.T) {
	t.Parallel()
	p := must(generate(example, dns.ECDSAP256SHA256, nil))
	for name, edit := range map[string]func(string) string{
		"CRLF and BOM":     func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"no final newline": strings.TrimSpace,
		"blanks":           func(s string) string { return "\n" + strings.ReplaceAll(s, "\n", " \t\n\n") },
		"capitals and TTL": strings.NewReplacer("example.org. IN", "EXAMPLE.Org. 600 IN", "v1.3", "v1.2").Replace,
	} {
		files := p.files()
		for i := range files {
			files[i].Text = edit(files[i].Text)
		}
		if got, err := parsePairs(files); err != nil || len(got) != 1 || got[0].public != p.public || got[0].zone != example {
			t.Errorf("%s: parsePairs did not return the original key (error %v)", name, err)
		}
	}
}

func TestWrongPrivateHalf(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	var all [][]control.KeyFile
	for _, algorithm := range []uint8{dns.RSASHA256, dns.ECDSAP256SHA256, dns.ECDSAP384SHA384, dns.ED25519} {
		all = append(all, must(generate(example, algorithm, nil)).files(), must(generate(example, algorithm, nil)).files())
	}
	for i, a := range all {
		for j, b := range all {
			if _, err := parsePair(a[1].Text, b[0].Text); (err == nil) != (i == j) {
				t.Errorf("%s with %s: %v", a[1].Name, b[0].Name, err)
			}
		}
	}
	contains(t, errorOf(parsePairs(all[0][:1])), ".key is missing")
	contains(t, errorOf(parsePair(strings.Replace(all[0][1].Text, " 3 8 ", " 3 5 ", 1), all[0][0].Text)), "rsasha1 is not supported")
	contains(t, errorOf(parsePair(all[0][1].Text, "Private-key-format: v1.3\nAlgorithm: 8\nLabel: eA==\n")), "HSM")
}

func FuzzParsePair(f *testing.F) {
	for _, algorithm := range []uint8{dns.RSASHA256, dns.ECDSAP256SHA256, dns.ED25519} {
		files := must(generate(example, algorithm, nil)).files()
		f.Add(files[1].Text, files[0].Text)
	}
	f.Fuzz(func(t *testing.T, public, private string) {
		if p, err := parsePair(public, private); err == nil && p.private != nil {
			if again, err := parsePairs(p.files()); err != nil || again[0].public != p.public {
				t.Errorf("the files that we write differ: %v", err)
			}
		}
	})
}

// withTag returns a made-up key that has a tag, or the next one.
func withTag(tag uint16) public {
	p := public{Flags: 257, Algorithm: dns.ED25519}
	rest := tag - p.tag()
	p.Key = base64.StdEncoding.EncodeToString([]byte{byte(rest >> 8), byte(rest)})
	return p
}

func TestTagsAreUnique(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	a := withTag(5000)
	if !a.collides(withTag(5000)) || !a.collides(withTag(5128)) || !withTag(5128).collides(a) || a.collides(withTag(5001)) {
		t.Error("the revoked form of a key has a tag that is 128 higher")
	}
	// Retired keys block all tags from 10,000 to 49,999.
	var retiredKeys []key
	for tag := uint16(10_000); tag < 50_000; tag++ {
		retiredKeys = append(retiredKeys, key{public: withTag(tag), Role: retired})
	}
	for range 8 {
		if tag := must(generate(example, dns.ED25519, retiredKeys)).tag(); tag >= 10_000 && tag < 50_000 {
			t.Errorf("tag %d is taken", tag)
		}
	}
	twin := a
	twin.Key = base64.StdEncoding.EncodeToString(append(a.rdata()[4:], 0, 0))
	contains(t, errorOf(state{Zone: example}.adopt([]*pair{{public: a}, {public: twin}}, nil, nil, time.Now())), "two keys have the tag 5000")
	contains(t, errorOf(state{Zone: example}.adopt([]*pair{{public: a}, {public: public{256, 13, "AAAA"}}}, nil, nil, time.Now())), "two algorithms")
}

// TestParentOverSockets asks a resolver of its own.
func TestParentOverSockets(t *testing.T) {
	t.Parallel()
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		r, name := new(dns.Msg).SetReply(q), q.Question[0].Name
		r.RecursionAvailable = name != "referral."
		switch _, udp := w.RemoteAddr().(*net.UDPAddr); name {
		case "truncated.":
			if r.Truncated = udp; !udp {
				r.Answer = []dns.RR{must(dns.NewRR("TRUNCATED. DS 1 13 2 AB"))}
			}
		case "none.":
			r.Ns = []dns.RR{must(dns.NewRR(". SOA a. b. 1 1 1 1 1"))}
		case "forwarded.":
			r.Ns = []dns.RR{must(dns.NewRR("forwarded. SOA a. b. 1 1 1 1 1"))}
		case "failing.":
			r.Rcode = dns.RcodeServerFailure
		}
		_ = w.WriteMsg(r)
	})
	var l net.Listener
	var c net.PacketConn
	for c == nil {
		l = must(net.Listen("tcp", "127.0.0.1:0"))
		defer l.Close()
		c, _ = net.ListenPacket("udp", l.Addr().String())
	}
	defer c.Close()
	for _, s := range []*dns.Server{{Listener: l, Handler: handler}, {PacketConn: c, Handler: handler}} {
		go func() { _ = s.ActivateAndServe() }()
	}
	cfg := config.Default()
	cfg.DNSSEC.Resolver.Addr = netip.MustParseAddrPort(l.Addr().String())
	ob := newObserver(must(settings.New(cfg)), snapshot.NewCurrent())
	for name, want := range map[string]struct {
		ds  int
		why string
	}{"truncated.": {ds: 1}, "none.": {}, "forwarded.": {why: "forwards"}, "failing.": {why: "SERVFAIL"}, "referral.": {why: "does not offer recursion"}} {
		if p := ob.parent(context.Background(), name); len(p.ds) != want.ds || p.known != (want.why == "") || !strings.Contains(p.why, want.why) {
			t.Errorf("parent(%s) = %+v, want %+v", name, p, want)
		}
	}
}
