package dnstree

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

// Server is an authoritative BIND, which refuses transfers as most providers do.
type Server struct {
	host
	// Host is the server's name for NS records, with the final dot.
	Host string

	serials map[string]uint32 // by zone
}

// Serve adds or replaces a zone, and returns when it is served. It starts a stopped server. The records are lines of a
// zone file, with a default TTL of an hour. The server adds the SOA record and its own NS record.
func (s *Server) Serve(zone string, records ...string) {
	s.t.Helper()
	s.writeDraft(zone, records)
	s.publishDraft(zone)
}

// ServeSigned is like Serve, but signs the zone, always with the same key. It returns the DS record for the parent.
func (s *Server) ServeSigned(zone string, records ...string) (ds string) {
	s.t.Helper()
	s.writeDraft(zone, records)
	ds = s.machine.MustShell("zone=" + dns.Fqdn(zone) + `
test -e K$zone+*.key || dnssec-keygen -q -a 13 -f KSK $zone > /dev/null
dnssec-signzone -q -S -z -n 1 -o $zone -f draft draft > /dev/null 2> errors || { cat errors; false; }
dnssec-dsfromkey -2 K$zone+*.key`)
	s.publishDraft(zone)
	return strings.TrimSpace(ds)
}

// KeyFiles returns the paths of the .key and .private files with which ServeSigned has signed a zone.
func (s *Server) KeyFiles(zone string) []string {
	s.t.Helper()
	return strings.Fields(s.machine.MustShell(`ls "$PWD"/K` + dns.Fqdn(zone) + "+*"))
}

// ServeCopy is like Serve for the text of a zone transfer, which it serves unchanged.
func (s *Server) ServeCopy(zone, text string) {
	s.t.Helper()
	first, err := dns.NewRR(text)
	soa, ok := first.(*dns.SOA)
	if !ok {
		s.t.Fatalf("the copy of %s begins with %v (error: %v), want a SOA record", zone, first, err)
	}
	s.serials[zone] = soa.Serial
	s.machine.Write("draft", text)
	s.publishDraft(zone)
}

func (s *Server) writeDraft(zone string, records []string) {
	s.serials[zone]++
	s.machine.Write("draft", fmt.Sprintf("$TTL 3600\n@ SOA %s hostmaster %d 3600 600 604800 3600\n@ NS %[1]s\n", s.Host, s.serials[zone]))
	s.machine.Append("draft", records...)
}

func (s *Server) configureBIND() thirdparty.BIND {
	bind := thirdparty.BIND{Dir: s.machine.Dir, Listen: []string{s.Addr}, Options: "notify no; allow-transfer { none; }; automatic-interface-scan no;"}
	for name := range s.serials {
		bind.Config += fmt.Sprintf("zone %q { type primary; file %q; };\n", name, "db."+name)
	}
	return bind
}

func (s *Server) publishDraft(zone string) {
	s.t.Helper()
	s.machine.Write("db."+zone, s.machine.Read("draft"))
	// BIND skips a file unless it is newer than the last load, and the clock of files is coarse.
	later := time.Now().Add(time.Second)
	if err := os.Chtimes(s.machine.Path("db."+zone), later, later); err != nil {
		s.t.Fatal(err)
	}
	if s.machine.Group == 0 {
		s.Start()
		return
	}
	thirdparty.MustPrepare(s.t, s.configureBIND())
	loads := s.countLoads()
	s.machine.Signal(syscall.SIGHUP)
	s.awaitLoad(loads + 1)
}

// Start starts a stopped server, and returns when it serves all its zones.
func (s *Server) Start() {
	s.t.Helper()
	s.machine.LaunchServer(s.configureBIND())
	s.awaitLoad(1)
}

func (s *Server) countLoads() int { return strings.Count(s.machine.Log(), " running\n") }

// awaitLoad waits for the log too, because the next signal must not meet a load in progress.
func (s *Server) awaitLoad(number int) {
	s.t.Helper()
	harness.Await(s.t, s.Host+" has loaded its zones", func() bool { return s.countLoads() >= number })
	for zone, serial := range s.serials {
		harness.Await(s.t, fmt.Sprintf("%s serves %s with serial %d", s.Host, zone, serial), func() bool {
			response, err := s.Query(zone, dns.TypeSOA)
			return err == nil && len(response.Answer) == 1 && response.Answer[0].(*dns.SOA).Serial == serial
		})
	}
}
