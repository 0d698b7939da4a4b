package primarybyhand

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/tests/harness"
)

// This file has the changes that TestOneHistory makes, and its comparison with a lone server.

var (
	dynamicZones = []string{origin, "dynamic.example."} // only the first is signed
	firstZones   = append([]string{"static.example."}, dynamicZones...)
)

// Commits and updates share a few names and addresses, so that they often change the same record.
const (
	hosts     = 4
	addresses = 3
)

// zoneContent is what commits change about a zone.
type zoneContent struct {
	hosts [hosts]struct {
		longTTL bool
		has     [addresses]bool
	}
	granted bool // geodns.yaml lets it take updates
	signed  bool // geodns.yaml has it signed
	// inService gives it "alias: in-service". Its ALIAS then lacks the standby of its target.
	inService bool
	returns   int  // how often it has been removed and restored
	byHand    bool // the file has the name handLabel, which no commit has
}

const handLabel = "by-hand"

// commit is the content of the repository, by zone.
type commit map[string]zoneContent

func (c commit) zones() []string { return slices.Sorted(maps.Keys(c)) }

func hostRecord(host, address int, longTTL bool) string {
	return fmt.Sprintf("h%d %d A 192.0.2.%d", host, map[bool]int{false: 60, true: 300}[longTTL], address+1)
}

func (z zoneContent) records() (list []string) {
	for host, set := range z.hosts {
		for address, has := range set.has {
			if has {
				list = append(list, hostRecord(host, address, set.longTTL))
			}
		}
	}
	if z.returns > 0 {
		list = append(list, fmt.Sprintf("returns 60 TXT %d", z.returns))
	}
	if z.byHand {
		list = append(list, handLabel+" 60 A "+added)
	}
	return list
}

// file returns the zone file. Its constant records keep every commit within the shrink limit.
func (z zoneContent) file() string {
	return plainZone + "$GENERATE 1-12 constant 60 TXT $\n" + aliasRecords + strings.Join(z.records(), "\n") + "\n"
}

// aliasLine matches an ALIAS in an export, which is a type that miekg/dns does not know.
var aliasLine = regexp.MustCompile(`(?m)^front\b.*\sALIAS\s.*$`)

const aliasRecords = `front._alias._steer 60 TXT "v=alias1; target=back"
back 60 A 198.51.100.1
back 60 A 198.51.100.2
back._steer 60 TXT "v=steer2; check=none; policy=failover; order=198.51.100.1,198.51.100.2"
`

// edited returns the next commit, with up to three edits in each zone.
func (c commit) edited(r *rand.Rand) commit {
	next := maps.Clone(c)
	for _, zone := range c.zones() {
		z := next[zone]
		for range r.IntN(4) {
			switch set, address := &z.hosts[r.IntN(hosts)], r.IntN(addresses); r.IntN(4) {
			case 0:
				set.longTTL = !set.longTTL
			case 1:
				set.has = [addresses]bool{}
				set.has[address] = true
			default:
				set.has[address] = !set.has[address]
			}
		}
		next[zone] = z
	}
	return next
}

// writeZones makes the zone files in a directory those of the commit.
func (c commit) writeZones(s *server) {
	for _, path := range s.files("zones/*.zone") {
		if _, stays := c[strings.TrimSuffix(filepath.Base(path), "zone")]; !stays {
			s.c.must(os.Remove(path))
		}
	}
	for zone, z := range c {
		name := "zones/" + zone + "zone"
		if text, _ := os.ReadFile(s.Path(name)); string(text) != z.file() { // like git, leave the others untouched
			s.Write(name, z.file())
		}
	}
}

// config returns the commit's geodns.yaml, without what only the members or the lone server have.
func (c commit) config(of *cluster) string {
	var entries string
	for _, zone := range without(c.zones(), []string{origin}) {
		var settings []string
		if c[zone].granted {
			settings = append(settings, fmt.Sprintf("updates: [{key: %s}]", keyName))
		}
		if c[zone].signed {
			settings = append(settings, "dnssec: on")
		}
		if c[zone].inService {
			settings = append(settings, "alias: in-service")
		}
		if settings != nil {
			entries += fmt.Sprintf("%s: {%s}, ", zone, strings.Join(settings, ", "))
		}
	}
	return strings.Replace(of.common(), "zone: {", "zone: {"+entries, 1) + fmt.Sprintf("transfer: {allow: [\"key:%s\"]}\n", keyName)
}

// giveToLone writes a commit's files for the lone server.
func (c commit) giveToLone(s *server) {
	s.Write("geodns.yaml", c.config(s.c)+fmt.Sprintf("listen: [\"%s:53\"]\nwatch: off\n", s.Addr))
	c.writeZones(s)
}

func (c *cluster) parse(zone, text string) (list []dns.RR) {
	parser := dns.NewZoneParser(strings.NewReader(text), zone, "")
	for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
		list = append(list, rr)
	}
	c.must(parser.Err())
	return list
}

// randomUpdate returns an update with two operations.
func (c *cluster) randomUpdate(r *rand.Rand, zone string) *dns.Msg {
	m := new(dns.Msg).SetUpdate(zone)
	for range 2 {
		text := hostRecord(r.IntN(hosts), r.IntN(addresses), r.IntN(4) == 0)
		operation := []string{"add", "replace with", "delete", "delete the name of"}[r.IntN(4)]
		c.Logf("  update of %s: %s %s", zone, operation, text)
		switch record := c.parse(zone, text); operation {
		case "add":
			m.Insert(record)
		case "replace with":
			m.RemoveRRset(record)
			m.Insert(record)
		case "delete":
			m.Remove(record)
		default:
			m.RemoveName(record)
		}
	}
	return m
}

// apply repeats an update until each server has acknowledged it.
func (c *cluster) apply(m *dns.Msg, servers ...*server) {
	c.Helper()
	c.await("an update of "+m.Question[0].Name+" is acknowledged", func(s *server) error {
		m.Id = dns.Id() // otherwise it is a replay
		return s.send(m.Copy())
	}, servers...)
}

// startLone starts a server without a fleet. The members cannot reach it, because its other keys would stop their transfers.
func (c *cluster) startLone(files commit) *server {
	s := c.newServer("lone", fmt.Sprintf("127.0.%d.1", c.fleet.Network))
	files.giveToLone(s)
	s.Launch()
	return s
}

// transfer returns a zone's records, beginning with the SOA.
func (s *server) transfer(zone string) (list []dns.RR, err error) {
	client := dns.Transfer{ReadTimeout: harness.Patience, TsigSecret: map[string]string{keyName: secret(-1)}}
	m := new(dns.Msg).SetAxfr(zone).SetEdns0(1232, false)
	m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: 65300}} // asks for the steering records
	parts, err := client.In(m.SetTsig(keyName, dns.HmacSHA256, 300, time.Now().Unix()), s.Addr+":53")
	if err != nil {
		return nil, err
	}
	for part := range parts {
		list, err = append(list, part.RR...), cmp.Or(err, part.Error)
	}
	if err != nil {
		return nil, fmt.Errorf("AXFR of %s from %s: %w", zone, s.Name, err)
	}
	return list[:len(list)-1], nil
}

// authored returns the records that come from files and updates, without the SOA.
func authored(records []dns.RR) (list []string) {
	for _, rr := range records {
		// history.checkAlias judges these.
		isOfAlias := strings.HasPrefix(rr.Header().Name, "front.")
		isGenerated := strings.Contains(rr.Header().Name, "._state.") || strings.Contains(rr.Header().Name, "._sigs.")
		if t := rr.Header().Rrtype; !isOfAlias && !isGenerated && (t == dns.TypeA || t == dns.TypeTXT || t == dns.TypeNS) {
			list = append(list, strings.Join(strings.Fields(rr.String()), " "))
		}
	}
	return list
}

func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(others, s) })
}

func sameRecords(got, want []dns.RR) error {
	missing, extra := without(authored(want), authored(got)), without(authored(got), authored(want))
	return unless(len(missing)+len(extra) == 0, fmt.Sprintf("missing %q, extra %q", missing, extra))
}

// checkAlias returns an error unless the ALIAS has the addresses that the primary's geodns.yaml asks for. Unlike a zone
// file, that applies even if it is older than the last commit that was loaded.
func (h *history) checkAlias(zone string, records []dns.RR) error {
	var got []string
	for _, rr := range records {
		if a, ok := rr.(*dns.A); ok && a.Hdr.Name == "front."+zone {
			got = append(got, a.A.String())
		}
	}
	slices.Sort(got)
	want := []string{"198.51.100.1", "198.51.100.2"}
	if zone != origin && h.commits[h.checkouts[h.primary]][zone].inService {
		want = want[:1]
	}
	return unless(slices.Equal(got, want), fmt.Sprintf("front.%s has %q, want %q", zone, got, want))
}

// signedBy returns an error unless key has signed all addresses.
func signedBy(key *dns.DNSKEY, records []dns.RR) error {
	sets := map[string][]dns.RR{}
	for _, rr := range records {
		if a, ok := rr.(*dns.A); ok {
			sets[a.Hdr.Name] = append(sets[a.Hdr.Name], a)
		}
	}
	for _, rr := range records {
		if sig, ok := rr.(*dns.RRSIG); ok && sig.Verify(key, sets[sig.Hdr.Name]) == nil {
			delete(sets, sig.Hdr.Name)
		}
	}
	return unless(len(sets) == 0, fmt.Sprintf("not signed by the first key: %v", sets))
}

// problems returns the server's problems that have one of the codes.
func (s *server) problems(codes ...problem.Code) []problem.Problem {
	status, err := s.status()
	s.c.must(err)
	return slices.DeleteFunc(status.Problems, func(p problem.Problem) bool { return !slices.Contains(codes, p.Code) })
}

// awaitNamed waits until the primary's status names a missing record's owner, and an export that has the given records.
func (c *cluster) awaitNamed(primary *server, zone, owner string, records []dns.RR) {
	c.Helper()
	c.await("the status names the missing update of "+owner, func(*server) error {
		problems := primary.problems(problem.MemberExported, problem.Exported)
		var files []string
		for _, s := range c.servers {
			for _, path := range s.files("state/exported/" + zone + "*.zone") {
				text, err := os.ReadFile(path)
				c.must(err)
				if sameRecords(c.parse(zone, aliasLine.ReplaceAllString(string(text), "")), records) != nil {
					continue
				}
				files = append(files, path)
				if slices.ContainsFunc(problems, func(p problem.Problem) bool {
					has := func(part string) bool { return strings.Contains(p.String(), part) }
					return has(filepath.Base(path)) && (s == primary || has(s.Name) && has(strings.TrimSuffix(owner, "."+zone)))
				}) {
					return nil
				}
			}
		}
		return fmt.Errorf("the exports with the update are %q, and the status has %q", files, problems)
	}, primary)
}
