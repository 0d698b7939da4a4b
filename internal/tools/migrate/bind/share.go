package bind

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/spf"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

// This file implements Options.Share. A zone gets the include only if that changes none of its records.

// sharedFile is the name of the include, in zones/include.
const sharedFile = "customer.inc"

// sharedRecord is a record of the web or mail servers.
type sharedRecord struct {
	owner string // "@" or "www"
	kind  string
	data  string // without the host
	host  []byte // the target of a CNAME or MX, in lower-case wire form
	ttl   uint32
}

// parseShared returns a record of www, or an address, MX or SPF record of the apex.
func parseShared(r *migrate.Record, apex []byte) (s sharedRecord, ok bool) {
	s = sharedRecord{owner: migrate.Relative(r.Owner, apex), kind: r.Type, ttl: r.TTL}
	data := r.Data
	if len(data) == 0 {
		return s, false
	}
	if last := len(data) - 1; r.Type == "CNAME" || r.Type == "MX" {
		if host, err := zonefile.ParseNameLower(data[last], r.Origin); err == nil {
			s.host, data = host, data[:last]
		}
	}
	s.data = strings.Join(data, " ")
	isSPF := r.Type == "TXT" && spf.Is([]byte(migrate.Unescape(data[0])))
	return s, s.owner == "www" || (s.owner == "@" && (isSPF || slices.Contains([]string{"A", "AAAA", "MX"}, r.Type)))
}

// format returns the type and the data, with the host relative to apex.
func (s sharedRecord) format(apex []byte) string {
	data := s.data
	if s.host != nil {
		data = strings.TrimSpace(data + " " + migrate.Relative(s.host, apex))
	}
	return s.kind + " " + data
}

// commonRecords collects the zones that have the web and mail records of a model zone.
type commonRecords struct {
	at      migrate.Pos
	apex    []byte // of the model
	records []sharedRecord
	members []*migrate.Zone
	others  []string
}

// readModel reads the zone that Options.Share names. It returns nil without that option, or after an error.
func (r *zoneReader) readModel() *commonRecords {
	if r.share == "" || r.views.second {
		return nil
	}
	fail := func(text string) *commonRecords {
		_ = r.im.Source.Fail(r.top.at.Errorf("--share %s: %s", r.share, text)) // Read returns it
		return nil
	}
	apex, _ := zonefile.ParseNameLower(keyName(r.share), nil) // an invalid name finds no zone
	z := r.base(string(apex))
	if z == nil || z.secondary || z.get("file") == nil {
		return fail("primary zone not found; name one of your customers' zones")
	}
	d := &dialect{loader: r.loader, apex: apex}
	if _, err := r.im.Rewrite(apex, r.file(z), d, 0); err != nil {
		return fail(err.Error())
	} else if len(d.shared) == 0 {
		return fail("the zone has no web or mail records; name another zone")
	}
	return &commonRecords{at: z.at, apex: apex, records: d.shared}
}

// matches reports whether the include would give a zone exactly these records.
func (c *commonRecords) matches(apex []byte, records []sharedRecord) bool {
	var has, gets []string
	for _, s := range records {
		has = append(has, s.owner+" "+s.format(apex))
	}
	for _, s := range c.records {
		if s.host != nil {
			s.host, _ = zonefile.ParseNameLower(migrate.Relative(s.host, c.apex), apex) // a name that is too long matches nothing
		}
		gets = append(gets, s.owner+" "+s.format(apex))
	}
	slices.Sort(has)
	slices.Sort(gets)
	return slices.Equal(slices.Compact(has), slices.Compact(gets))
}

// shareRecords returns the zone without the model's records if it has them all, and otherwise unchanged.
func (r *zoneReader) shareRecords(z *zone, out *migrate.Zone, d *dialect) (*migrate.Zone, error) {
	c := r.common
	if c == nil || z.stock() {
		return out, nil
	}
	// A zone that keeps its signatures needs its TTLs too.
	if z.steered || d.isSealed() || !c.matches(out.Apex, d.shared) {
		c.others = append(c.others, z.name())
		return out, nil
	}
	for _, s := range d.shared {
		for i := range c.records {
			if own := &c.records[i]; own.owner == s.owner && own.kind == s.kind {
				own.ttl = min(own.ttl, s.ttl)
			}
		}
	}
	again := &dialect{loader: r.loader, apex: out.Apex, unsign: d.unsign, served: d.served, omitsShared: true}
	out, err := r.im.Rewrite(out.Apex, r.file(z), again, 0)
	if err == nil {
		c.members = append(c.members, out)
		if z.queryACL == nil {
			out.Expect = c.formatExpectations()
		}
	}
	return out, err
}

// formatExpectations returns the tests that guard the shared records. Each zone needs its own, because a failed test
// holds only that zone.
func (c *commonRecords) formatExpectations() string {
	var lines string
	for _, e := range [...][2]string{
		{"@", c.findAddressType("@")}, {"www", c.findAddressType("www")}, {"@", c.findType("@", "MX")}, {"@", c.findType("@", "TXT")},
	} {
		if e[1] != "" {
			lines += fmt.Sprintf("world  %s  %s  never NXDOMAIN NODATA\n", e[0], e[1])
		}
	}
	if lines == "" {
		return ""
	}
	return "# The servers refuse a change after which these names have no records. See docs/review.md.\n" + lines
}

// findAddressType returns A or AAAA, or "" if a name may have no address.
func (c *commonRecords) findAddressType(owner string) string {
	for _, s := range c.records {
		switch {
		case s.owner != owner || s.kind != "CNAME":
		case bytes.Equal(s.host, c.apex):
			return c.findAddressType("@")
		case !wire.HasSuffix(s.host, c.apex): // some zones may lack a host of their own
			return cmp.Or(c.findAddressType("@"), "A")
		}
	}
	return cmp.Or(c.findType(owner, "A"), c.findType(owner, "AAAA"))
}

// findType returns kind if a name has such a record, and otherwise "".
func (c *commonRecords) findType(owner, kind string) string {
	if slices.ContainsFunc(c.records, func(s sharedRecord) bool { return s.owner == owner && s.kind == kind }) {
		return kind
	}
	return ""
}

// include writes the shared file, once all zones are read.
func (c *commonRecords) include(im *migrate.Import) {
	if c == nil {
		return
	}
	text := new(migrate.Text)
	text.Comment("The web and mail records of every zone that includes this file.")
	for _, s := range c.records {
		ttl := fmt.Sprint(s.ttl)
		if s.kind == wire.TypeString(wire.TypeTXT) {
			ttl = "" // it must match that of each zone's other TXT records
		}
		fmt.Fprintf(text, "%-4s %s %s\n", s.owner, ttl, s.format(c.apex))
	}
	for _, z := range c.members {
		z.Include(sharedFile, text)
	}
	im.Note(c.at, "zones/include/%s has the web and mail records of %s, with the lowest of their TTLs; the SPF record has each zone's $TTL",
		sharedFile, humanize.Count(len(c.members), "zone"))
	if len(c.others) > 0 {
		im.Note(c.at, "these zones have other web or mail records, or fixed signatures, and keep their own: %s", strings.Join(c.others, ", "))
	}
}
