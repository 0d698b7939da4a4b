// Package releases checks that what earlier releases stored and accepted still works. The fixtures in
// testdata were written by those releases' own binaries: see record_test.go.
//
// A store from before its format's release is in the part "extra". "make freeze" adds a release, and the comment of
// TestStores shows how to add a format.
package releases

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

var target harness.Target

// The fixtures' nodes have fixed addresses and ports, so two runs need separate namespaces.
func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

const (
	keyName = "fixture."
	secret  = "YSBwdWJsaXNoZWQga2V5IGZvciB0aGUgZml4dHVyZXM="
)

var secrets = map[string]string{keyName: secret}

// server is one geodns. Its configuration is template.yaml, with addresses filled in.
type server struct {
	*harness.Machine
	t  *testing.T
	at netip.AddrPort
}

// pair is a primary and its secondary.
type pair struct {
	dir                string
	primary, secondary *server
	settings           string // added to both templates
}

func newPair(t *testing.T, binary string) *pair {
	must(t, harness.NoteSources())
	dir, err := os.MkdirTemp("", "gr") // t.TempDir is too long for a Unix socket
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	one := func(role string) *server {
		s := &server{Machine: harness.NewMachine(t, role, binary), t: t, at: harness.FreePort(t)}
		s.Dir = filepath.Join(dir, role) // a fixture has both directories
		s.Config = "geodns.yaml"
		s.Socket = s.Path("control.sock")
		must(t, os.MkdirAll(s.Path("zones"), 0o755))
		return s
	}
	return &pair{dir: dir, primary: one("primary"), secondary: one("secondary")}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (p *pair) start(s *server) {
	s.t.Helper()
	template, err := os.ReadFile(filepath.Join(s.Dir, "template.yaml"))
	must(s.t, err)
	s.Write("geodns.yaml", strings.NewReplacer("PRIMARY", p.primary.at.String(), "SECONDARY", p.secondary.at.String()).Replace(string(template))+p.settings)
	s.Launch()
	s.until("the server answers", func() bool {
		_, err := s.exchange(new(dns.Msg).SetQuestion("invalid.", dns.TypeSOA))
		return err == nil
	})
}

func (s *server) until(what string, is func() bool) {
	s.t.Helper()
	if !harness.Within(3*harness.Patience, 100*time.Millisecond, is) {
		s.t.Fatalf("%s: timed out waiting until %s", s.Name, what)
	}
}

func (s *server) command(line string) {
	s.t.Helper()
	harness.MustRun(s.t, s.Binary, append(strings.Fields(line), "--config", filepath.Join(s.Dir, "geodns.yaml"))...)
}

// get returns the response of the control socket, or "" if it is an error.
func (s *server) get(path string) string {
	s.t.Helper()
	body, err := s.Get(path)
	if _, broken := errors.AsType[net.Error](err); broken {
		s.t.Fatal(err)
	}
	return string(body)
}

// decode returns a JSON response of the control socket, or the zero value if it is an error.
func decode[T any](s *server, path string) (v T) {
	s.t.Helper()
	if text := s.get(path); text != "" {
		must(s.t, json.Unmarshal([]byte(text), &v))
	}
	return v
}

func (s *server) exchange(m *dns.Msg) (*dns.Msg, error) {
	client := dns.Client{Net: "tcp", Timeout: harness.Patience, TsigSecret: secrets}
	res, _, err := client.Exchange(m, s.at.String())
	return res, err
}

// addresses returns the sorted answer to an A query.
func (s *server) addresses(name string) string {
	s.t.Helper()
	res, err := s.exchange(new(dns.Msg).SetQuestion(name, dns.TypeA))
	must(s.t, err)
	var list []string
	for _, rr := range res.Answer {
		list = append(list, dns.Field(rr, 1))
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// update adds a record to dyn.example.
func (s *server) update(record string) {
	s.t.Helper()
	rr, err := dns.NewRR(record)
	must(s.t, err)
	m := new(dns.Msg).SetUpdate("dyn.example.")
	m.Insert([]dns.RR{rr})
	res, err := s.exchange(m.SetTsig(keyName, dns.HmacSHA256, 300, time.Now().Unix()))
	if err != nil || res.Rcode != dns.RcodeSuccess {
		s.t.Fatalf("update %s: %v %v", record, res, err)
	}
}

// transfer returns the records of an AXFR, or of an IXFR if from is not 0.
func (s *server) transfer(zone string, from uint32) (list []string) {
	s.t.Helper()
	m := new(dns.Msg).SetAxfr(zone)
	if from != 0 {
		m.SetIxfr(zone, from, ".", ".")
	}
	if zone != "signed.example." { // release 1.8.0 sent the hidden records of the other zones unasked
		m.SetEdns0(1232, false).IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: 65300}}
	}
	tr := dns.Transfer{TsigSecret: secrets, ReadTimeout: harness.Patience}
	envelopes, err := tr.In(m.SetTsig(keyName, dns.HmacSHA256, 300, time.Now().Unix()), s.at.String())
	must(s.t, err)
	for e := range envelopes {
		if e.Error != nil {
			s.t.Errorf("%s: transfer of %s: %v", s.Name, zone, e.Error)
		}
		for _, rr := range e.RR {
			list = append(list, strings.Join(strings.Fields(rr.String()), " "))
		}
	}
	return list
}

// nodePort is in the fixtures' zone, so it is fixed. It lies below the ports that the kernel and
// harness.FreePort hand out.
const nodePort = 4028

// listen starts a node that accepts connections, and returns the function that stops it.
func listen(t *testing.T, addr string) (stop func()) {
	l, err := net.Listen("tcp", fmt.Sprintf("%s:%d", addr, nodePort))
	must(t, err)
	harness.AcceptProbes(t, l)
	return func() { _ = l.Close() }
}
