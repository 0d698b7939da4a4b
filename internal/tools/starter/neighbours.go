package starter

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/dns/spf"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// This file finds what a new zone takes from the others: their shared include, or the main domain's mail records.

// Include is a file that gives several zones their web servers.
type Include struct {
	// Path starts at the zones directory.
	Path                  string
	HasSOA, HasMX, HasTXT bool
	// NameServers has the hosts of the file's NS records, as the new zone will read them.
	NameServers []Server
	// web has "@" and "www", if the file gives them web servers.
	web map[string]bool
	// neighbour is a zone that includes the file. So is usual, which has the name servers of most such zones, or is nil.
	neighbour, usual *zone.Zone
}

// findInclude returns the file with web servers that most customers include, or nil. One zone alone is no pattern, and
// a file that only a few zones include may be one customer's own.
func (s *Setup) findInclude(served []*zone.Zone) *Include {
	customers := countCustomers(served)
	byUse := func(a, b string) int { return cmp.Or(len(s.includers[b])-len(s.includers[a]), strings.Compare(a, b)) }
	for _, file := range slices.SortedFunc(maps.Keys(s.includers), byUse) {
		zones := s.includers[file]
		if len(zones) < 2 || 2*len(zones) <= customers {
			break
		}
		if in := s.readInclude(file, zones); in != nil && len(in.web) > 0 {
			return in
		}
	}
	return nil
}

// countCustomers counts the zones that have a web site, and are not below another zone.
func countCustomers(served []*zone.Zone) (count int) {
	isServed := map[string]bool{}
	for _, z := range served {
		isServed[string(z.Apex())] = true
	}
	for _, z := range served {
		isSubzone := false
		for name := z.Apex(); len(name) > 1 && !isSubzone; {
			name = wire.Parent(name)
			isSubzone = isServed[string(name)]
		}
		if !isSubzone && (leadsToAddress(z, z.Apex()) || leadsToAddress(z, nameIn(z, "www"))) {
			count++
		}
	}
	return count
}

// readInclude returns nil unless the zones include the file at their apex.
func (s *Setup) readInclude(file string, zones []*zone.Zone) *Include {
	path, err := filepath.Rel(s.zones, file)
	data, readErr := os.ReadFile(file)
	if err != nil || readErr != nil {
		return nil
	}
	in := &Include{Path: filepath.ToSlash(path), web: map[string]bool{}}
	in.usual = findUsual(zones)
	in.neighbour = cmp.Or(in.usual, zones[0])
	neighbour := in.neighbour
	open := func(name string) (io.ReadCloser, error) { return os.Open(name) } // the scan has confined these files
	o := zonefile.Options{File: file, Origin: neighbour.Apex(), SearchAbove: true, Open: open}
	isAtApex := true
	note := func(rr *wire.RR, _ zonefile.Pos) error {
		owner := wire.AppendLower(nil, rr.Owner)
		isAtApex = isAtApex && has(neighbour, owner, rr.Type)
		if isAtApex {
			in.note(strings.TrimSuffix(hostName(owner), hostName(neighbour.Apex())), rr.Type)
		}
		if isAtApex && rr.Type == wire.TypeNS && len(owner) == len(neighbour.Apex()) {
			host := wire.AppendLower(nil, rr.Data)
			name := hostName(host)
			if in.usual == nil && neighbour.Contains(host) { // the name is relative
				name = relativeName(neighbour, host) + "." + s.Zone
			}
			in.NameServers = append(in.NameServers, Server{Name: name})
		}
		return nil
	}
	if stats, err := zonefile.Parse(strings.NewReader("$TTL 3600\n"+string(data)), o, note, func(zonefile.Finding) {}); err != nil || stats.Errors > 0 || !isAtApex {
		return nil
	}
	return in
}

// note takes a record whose owner is the zone's name after a prefix.
func (in *Include) note(prefix string, t wire.Type) {
	host, isAlias := strings.CutSuffix(prefix, "_alias._steer.")
	isWeb := isAlias || t == wire.TypeA || t == wire.TypeAAAA || t == wire.TypeCNAME
	switch {
	case isWeb && host == "":
		in.web["@"] = true
	case isWeb && host == "www.":
		in.web["www"] = true
	}
	if prefix == "" {
		in.HasSOA = in.HasSOA || t == wire.TypeSOA
		in.HasMX = in.HasMX || t == wire.TypeMX
		in.HasTXT = in.HasTXT || t == wire.TypeTXT
	}
}

// Quoted returns Path as an $INCLUDE needs it.
func (in *Include) Quoted() string {
	if strings.ContainsAny(in.Path, " \t;()") {
		return `"` + in.Path + `"`
	}
	return in.Path
}

// shareMail copies a zone's MX records with their policy, and refers to its SPF record. It copies nothing unless the fleet
// serves all the hosts, because an outside mail provider would not know the new domain.
func (s *Setup) shareMail(main *zone.Zone, served []*zone.Zone) {
	apex := main.Apex()
	zones := indexOf(served)
	var records []string
	var lenders []*zone.Zone
	for data := range wire.Records(main.Set(apex, wire.TypeMX).Records) {
		host := wire.AppendLower(nil, data[2:])
		lenders = lists.AppendNew(lenders, zones.findZone(host))
		records = append(records, fmt.Sprintf("MX  %d %s", binary.BigEndian.Uint16(data), wire.NameString(host)))
	}
	if records == nil || slices.Contains(lenders, nil) {
		return
	}
	if len(records) > 1 && len(lenders) == 1 {
		s.MailPolicy = copyMailPolicy(main, lenders[0])
	}
	for data := range wire.Records(main.Set(apex, wire.TypeTXT).Records) {
		if text, _ := wire.JoinText(data); spf.Is([]byte(text)) {
			records = append(records, fmt.Sprintf(`TXT "v=spf1 include:%s %s"`, hostName(apex), findAllTerm(data)))
		}
	}
	s.Mail = records
	s.Expected = append(s.Expected, Expectation{"@", "MX"})
}

// copyMailPolicy returns the policy for the MX records of main in another zone. lender has their hosts.
func copyMailPolicy(main, lender *zone.Zone) string {
	with := "; with=" + hostName(lender.Apex())
	policy, found := findPolicy(main, main.Apex(), wire.TypeMX)
	text := policy.String()
	switch {
	case !found || policy.Steers(wire.TypeA) || policy.Steers(wire.TypeAAAA):
		text = "v=steer2; type=MX; check=smtp" + with
	case !policy.Tags.Has("with"):
		text += with
	}
	return formatText("_steer", text)
}

// findAllTerm returns how an SPF record treats the senders that it does not list.
func findAllTerm(data []byte) string {
	record, _ := spf.Parse(data)
	for _, term := range record.Terms {
		if term.Kind == spf.All {
			return term.Text
		}
	}
	return "~all"
}
