package chaos

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const (
	sites        = 3
	firstPrimary = 0
	key          = "chaos."
	secret       = "bm90aGluZyB0aGF0IGFueWJvZHkgc2hvdWxkIGtub3c="
)

// network is that of the running test's fleet. The tests run one at a time.
var network int

// addressAt returns the address of a host. Sites count from 0 here, and from 1 in addresses.
func addressAt(site, host int) string { return fmt.Sprintf("10.%d.%d.%d", network, site+1, host) }
func serverAddress(site int) string   { return addressAt(site, 10) }
func nodeAddress(site int) string     { return addressAt(site, 11) }
func isNode(s string) bool            { return slices.Contains(strings.Fields(nodesBut(-1)), s) }

func nodesBut(omitted int) string {
	var list []string
	for site := range sites {
		if site != omitted {
			list = append(list, nodeAddress(site))
		}
	}
	return sorted(list)
}

func sorted(list []string) string { return strings.Join(slices.Sorted(slices.Values(list)), " ") }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// server is a name server with a disk of its own, and the node at its site.
type server struct {
	*harness.Machine
	t       *testing.T
	id      int
	control *http.Client

	logPipe      *harness.LogPipe
	roundStart   int // where the current round begins in the log
	frozen, full bool
	samples      map[string][]float64 // metrics of the process sampledPid
	sampledPid   int

	node     net.Listener
	response atomic.Value // the node's HTTP status, or "" if it hangs
}

func newServer(t *testing.T, id int, m *harness.Machine) *server {
	s := &server{Machine: m, t: t, id: id, logPipe: m.AttachLogPipe()}
	must(t, syscall.Mount("none", s.Path("state"), "tmpfs", 0, "size=1g"))
	t.Cleanup(func() {
		s.Kill() // it would report the loss of its disk
		_ = syscall.Unmount(s.Path("state"), syscall.MNT_DETACH)
	})
	s.control = &http.Client{Timeout: patience, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", s.Socket) },
	}}
	return s
}

// configure changes the files of geodns init for the checker, which knows only its own unsigned zones.
func (r *run) configure() {
	clone := r.fleet.Clone
	clone.Remove("zones")
	for _, zone := range []string{updateZone, fileZone} {
		clone.Write(zoneFile(zone), zoneText(zone, 0))
	}
	clone.Write("fleet.key", fleetKeys(0))
	for id, site := range []string{"lon", "nyc", "fra"} {
		clone.Replace("geodns.yaml", "site: "+site, fmt.Sprint("site: s", id))
	}
	if r.setUp != builtInEtcd {
		clone.Replace("geodns.yaml", "etcd: {built-in: true}", "")
	}
	clone.Set("workers:", "risky-changes: warn", "start-wait: 1s", "probe-allow: [10.0.0.0/8]",
		fmt.Sprintf("keys: [{name: chaos., algorithm: hmac-sha256, secret: %q}]", secret),
		"zone: {update.example: {updates: [{key: chaos.}]}}", `transfer: {allow: ["key:chaos."]}`)
	r.fleet.Copy(r.fleet.Members...)
	for _, s := range r.servers {
		s.Set("http: " + s.Addr + ":8053")
		if r.setUp == fixedRoles {
			s.fixRole()
		}
	}
}

// fixRole replaces fleet.servers by the settings of a primary or a secondary.
func (s *server) fixRole() {
	first, second, third := serverAddress(0), serverAddress(1), serverAddress(2)
	s.Set("zone-files:", `listen: ["`+s.address()+`"]`, "identity: {id-server: "+s.Name+"}", fmt.Sprint("site: s", s.id),
		fmt.Sprintf(`fleet: {listen: "%s:7946", join: ["%s:7946", "%s:7946"], key-file: fleet.key}`, s.Addr, first, second))
	if s.id == firstPrimary {
		s.Set(fmt.Sprintf(`transfer:
  allow: ["key:chaos."]
  notify: [{to: "%s:53", key: chaos.}, {to: "%s:53", key: chaos.}]
  decisions: [chaos.]`, second, third))
		return
	}
	s.Remove(zoneFile(updateZone))
	s.Remove(zoneFile(fileZone))
	s.Set("zone:", fmt.Sprintf(`secondary:
  - {zone: file.example, primaries: ["%[1]s:53"], key: chaos.}
  - {zone: update.example, primaries: ["%[1]s:53"], key: chaos.}`, first))
}

func (s *server) address() string { return serverAddress(s.id) + ":53" }

// body reads an HTTP response. Any status but 200 is an error.
func body(r *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", r.Request.URL, r.Status, text)
	}
	return string(text), err
}

// get reads a page of the metrics and health endpoint.
func (s *server) get(path string) (string, error) {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	return body(client.Get("http://" + serverAddress(s.id) + ":8053" + path))
}

// measure samples the process's resources, and fails the test if they have grown.
func (s *server) measure() {
	text, err := s.get("/metrics")
	must(s.t, err)
	if s.sampledPid != s.Pid() {
		s.sampledPid = s.Pid()
		s.samples = map[string][]float64{}
	}
	for metric := range slack {
		_, rest, _ := strings.Cut(text, "\n"+metric+" ")
		number, _, _ := strings.Cut(rest, "\n")
		value, err := strconv.ParseFloat(number, 64)
		must(s.t, err)
		s.samples[metric] = append(s.samples[metric], value)
		if _, _, leaks := growth(metric, s.samples[metric]); leaks {
			s.t.Fatalf("%s of %s grows: %.0f", metric, s, s.samples[metric])
		}
	}
}

// watch queries the server until the test ends. Silence is left to run.progress.
func (s *server) watch(c *checker) {
	for subject := 0; pause(s.t.Context(), 40*time.Millisecond); subject = (subject + 1) % subjects {
		name, _ := question(subject)
		m := new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(1232, false)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: dns.EDNS0ZONEVERSION}}
		before, client := c.view(s.id), dns.Client{Timeout: time.Second}
		if before.answers%16 == 15 {
			client.Net = "tcp"
		}
		if r, _, err := client.Exchange(m, s.address()); err == nil {
			c.judge(s.id, subject, before, summarise(r), time.Now())
		} else if r != nil && r.Response { // malformed
			c.judge(s.id, subject, before, answer{value: err.Error()}, time.Now())
		}
	}
}

func summarise(r *dns.Msg) answer {
	var list []string
	for _, rr := range r.Answer {
		list = append(list, dns.Field(rr, 1))
	}
	a := answer{rcode: r.Rcode, authoritative: r.Authoritative, value: sorted(list)}
	if opt := r.IsEdns0(); opt != nil {
		for _, o := range opt.Option {
			if v, ok := o.(*dns.EDNS0_ZONEVERSION); ok && len(v.Version) == 4 {
				a.serial = binary.BigEndian.Uint32([]byte(v.Version))
			}
		}
	}
	return a
}

// startNode starts the site's web server, which reports the probes that it passes to the checker.
func (s *server) startNode(c *checker) {
	s.response.Store("200 OK")
	s.node = s.Site.Listen(nodeAddress(s.id) + ":80")
	l := s.node
	s.t.Cleanup(func() { _ = l.Close() })
	go func() {
		running, stop := context.WithCancel(context.Background())
		defer stop()
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go s.answerProbe(running, c, conn)
		}
	}()
}

func (s *server) answerProbe(running context.Context, c *checker, conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	request := make([]byte, 512)
	n, _ := conn.Read(request)
	status := s.response.Load()
	if status == "" || !bytes.HasSuffix(request[:n], []byte("\r\n\r\n")) {
		// A restarted web server drops its connections. Otherwise probes of version 2 would keep waiting for a
		// late reply after the repair, and their descriptors would look like a leak.
		defer context.AfterFunc(running, func() { _ = conn.Close() })()
		_, _ = io.Copy(io.Discard, conn)
		return
	}
	_, err := fmt.Fprintf(conn, "HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", status)
	if err == nil && status == "200 OK" {
		c.probe(int(conn.RemoteAddr().(*net.TCPAddr).IP.To4()[2])-1, s.id, time.Now())
	}
}
