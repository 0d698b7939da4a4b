package builtinetcd

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/cluster/etcd"
	"geodns/internal/config"
)

func at(server byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, server - '0'}), 7946)
}

// listOf returns a fleet with one site for each digit.
func listOf(servers string) *config.Fleet {
	f := &config.Fleet{}
	for _, s := range []byte(servers) {
		f.Servers = append(f.Servers, config.Member{Name: string(s), Site: string(s), Fleet: at(s)})
	}
	return f
}

func TestPlan(t *testing.T) {
	for _, tt := range []struct {
		name string
		// In members, "2" votes, "2l" is a learner, and "2n" is one that has never run.
		members, listed, heard string
		// These servers have another list, or no data.
		lagging, wiped string
		want           string
	}{
		{"at rest", "1 2 3", "123", "123", "", "", ""},
		{"a voter is down", "1 2 3", "123", "12", "", "", ""},
		{"after the founding", "1", "123", "123", "", "", "added 2, added 3"},
		{"a silent server is not added", "1", "123", "13", "", "", "added 3"},
		{"learners", "1 2l 3n", "123", "123", "", "", "promoted 2"},
		{"a lost disk comes first", "1 2l 3", "123", "123", "", "3", "removed 3, promoted 2"},
		{"not while the majority may need it", "1 2 3", "123", "23", "", "3", ""},
		{"a lost disk while a pull fails", "1 2", "123", "123", "2", "", "added 3"},
		{"a move begins with the new server", "1 2 3", "124", "124", "", "", "added 4"},
		{"the old server keeps its vote", "1 2 3 4l", "124", "124", "", "", "promoted 4"},
		{"the move ends", "1 2 3 4", "124", "124", "", "", "removed 3"},
		{"not while a voter is down", "1 2 3 4", "124", "14", "", "", ""},
		{"a primary with an older list adds nothing", "1 2 4", "123", "123", "2", "", ""},
		{"and removes nothing", "1 2 3 4", "123", "123", "2", "", ""},
		{"a learner that is no longer listed", "1 2 3 4n", "123", "12", "", "", "removed 4"},
		{"six sites", "1 2 3 4 5", "123456", "123456", "", "", ""},
	} {
		var members []etcd.Member
		for m := range strings.FieldsSeq(tt.members) {
			members = append(members, etcd.Member{ID: uint64(m[0]), PeerURL: peerURL(at(m[0])), Learner: len(m) > 1, Started: !strings.HasSuffix(m, "n")})
		}
		f, reports := listOf(tt.listed), map[string]report{}
		for _, s := range tt.heard {
			r := report{Token: "t", List: digest(f)}
			if strings.ContainsRune(tt.lagging, s) {
				r.List++
			}
			if strings.ContainsRune(tt.wiped, s) {
				r.Discards = uint64(s)
			}
			reports[string(s)] = r
		}
		var got []string
		for _, c := range plan(members, f, reports, "t") {
			got = append(got, fmt.Sprint(c.action, " ", c.at.Addr().As4()[3]))
		}
		if strings.Join(got, ", ") != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func keys(t *testing.T, lines ...string) []config.Secret {
	t.Helper()
	dir := t.TempDir()
	for file, text := range map[string]string{
		"k": strings.Join(lines, "\n"),
		"c": "zones: .\nstore: db\nfleet: {key-file: k, servers: [{name: a, address: 192.0.2.1, site: a}]}",
	} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err := config.Load(filepath.Join(dir, "c"))
	if err != nil {
		t.Fatal(err)
	}
	return c.Fleet.Keys
}

func TestCredentials(t *testing.T) {
	old, next := config.NewFleetKey(), config.NewFleetKey()
	client := newCredentials(keys(t, old, next), "ours").clientTLS()
	for name, tt := range map[string]struct {
		server *credentials
		want   bool
	}{
		"before a rotation":    {newCredentials(keys(t, old), "ours"), true},
		"during a rotation":    {newCredentials(keys(t, next, old), "ours"), true},
		"of another founding":  {newCredentials(keys(t, old), "other"), false},
		"of a fleet elsewhere": {newCredentials(keys(t, config.NewFleetKey()), "ours"), false},
	} {
		cert, err := x509.ParseCertificate(tt.server.own.Certificate[0])
		if err == nil {
			err = client.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}})
		}
		if (err == nil) != tt.want {
			t.Errorf("a server %s: got %v, want it accepted: %t", name, err, tt.want)
		}
	}
}

// Other releases depend on all of these.
func TestFormats(t *testing.T) {
	ca, _ := authority(keys(t, "MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE=")[0])
	r, _ := json.Marshal(report{Token: "abc", Reaches: true, List: digest(listOf("123")), Discards: 7})
	d := disk{dir: "/d"}
	got := strings.Join([]string{ca.Subject.CommonName, ServerName("abc"), string(r), d.dataDir("abc", at('1')), peerURL(at('1')), clientURL(at('1'))}, "\n")
	const want = `geodns fleet ed0e1c6827d2dd97
abc.etcd.geodns.invalid
{"token":"abc","reaches":true,"list":4068956334649443016,"discards":7}
/d/data-abc-192.0.2.1:7946
https://192.0.2.1:7947
https://192.0.2.1:7948`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// Only a signer makes a zone's first key.
func TestFirstPrimary(t *testing.T) {
	f := listOf("123")
	if got := firstPrimary(f); got != "1" {
		t.Errorf("without signers, got %s, want 1", got)
	}
	f.Servers[1].Signer, f.Servers[2].Signer = true, true
	if got := firstPrimary(f); got != "2" {
		t.Errorf("with the signers 2 and 3, got %s, want 2", got)
	}
}

// A restored disk has an old token, whichever role its server has.
func TestNewestClusterWins(t *testing.T) {
	for _, tt := range []struct{ own, heard, want string }{
		{"", "1-b", "1-b"},
		{"10-a", "9-z", "10-a"},
		{"9-z", "10-a", "10-a"},
		{"3-a", "3-b", "3-b"},
		{"3-b", "3-a", "3-b"},
		{"3-a", "", "3-a"},
		{"3-a", "4-../x", "3-a"},
	} {
		if got := newest(tt.own, map[string]report{"ns1": {Token: tt.heard}}); got != tt.want {
			t.Errorf("%q hears of %q and takes %q, want %q", tt.own, tt.heard, got, tt.want)
		}
	}
}

func TestTokenIsSafeInAPath(t *testing.T) {
	for token, want := range map[string]bool{"7-jeymtg4l7r5mn4disqff62dv5i": true, "": false, "1-a/../b": false, "1-a.b": false, "a": false} {
		if got := validToken(token); got != want {
			t.Errorf("validToken(%q) = %t, want %t", token, got, want)
		}
	}
}
