package bind

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
	"geodns/internal/tools/migrate"
)

// zone is a primary or secondary zone in one view.
type zone struct {
	*statement
	apex  string // in lower-case wire form
	scope scope
	// view serves it, and home defines it. They differ for in-view.
	view, home *view
	secondary  bool
	// steered is set if its views became a map.
	steered bool
	// queryACL is nil unless the zone gets query-allow.
	queryACL *queryACL
	// others holds the zone in the server's other views, if this one is served.
	others []*zone
	// renumbered is the zone's text, if its serial must be raised for any secondaries.
	renumbered *migrate.Zone
}

func (z *zone) name() string { return migrate.ZoneName([]byte(z.apex)) }

// source identifies a secondary zone's primaries and keys.
func (z *zone) source() string {
	text := z.get("primaries", "masters").text()
	for _, server := range z.home.all("server") {
		text += server.word(1) + server.text()
	}
	return text
}

var stockName = regexp.MustCompile(`^(localhost(\.localdomain)?|(0|127|255|(1\.)?0\.0\.127)\.in-addr\.arpa|[01]?(\.?0){31}\.ip6\.arpa)$`)

// stock reports whether the zone is one that distributions ship. Their permissions do not matter.
func (z *zone) stock() bool { return isStock(z.name(), z.statement) }

func isStock(name string, z *statement) bool {
	file := filepath.Base(z.get("file").word(1))
	return stockName.MatchString(name) || file == "db.empty" || file == "named.empty"
}

// zoneReader imports the zones.
type zoneReader struct {
	*config
	views     *views
	queryACLs map[string]*queryACL // by the lists that decide
	nobody    acl
	common    *commonRecords // nil without Options.Share
}

// readZones imports each zone of a server from one view, and returns those that are served.
func readZones(c *config, vs *views) (served []*zone) {
	r := &zoneReader{config: c, views: vs, queryACLs: map[string]*queryACL{}}
	r.common = r.readModel()
	widened := map[*statement][]string{}
	seen := map[string]bool{}
	for _, v := range vs.list {
		for _, apex := range v.apexes {
			if seen[apex] {
				continue
			}
			seen[apex] = true
			z := r.base(apex)
			if !r.read(z) {
				continue
			}
			served = append(served, z)
			if z.queryACL == nil && !z.stock() {
				for _, s := range r.restrictions(apex) {
					widened[s] = append(widened[s], z.name())
				}
			}
		}
	}
	r.common.include(c.im)
	r.restrict(served)
	for s, names := range widened {
		c.im.Differs(s.at, "some clients cannot query %s here, but geodns answers everybody; "+
			"it is public, so do nothing, or block only those clients in a firewall", humanize.List(names, 5))
	}
	return served
}

// read imports a zone, and reports whether it is served.
func (r *zoneReader) read(z *zone) (kept bool) {
	if z.view != r.views.fallback || !r.answers(z, stranger()) {
		z.queryACL = r.queryACLOf(z)
	}
	if z.secondary {
		r.compare(z, nil)
	}
	kept = z.secondary || r.primary(z)
	for _, v := range r.views.list {
		if other := v.zones[z.apex]; other != nil && (other != z || !kept) {
			other.ignoreSettings("allow-update", "update-policy", "allow-transfer", "also-notify") // only what peers lose is worth reporting
			z.others = append(z.others, other)
		}
	}
	return kept
}

// ignoreSettings keeps a zone's settings out of the report, apart from the named ones.
func (z *zone) ignoreSettings(apartFrom ...string) {
	for _, s := range z.block {
		s.used = s.used || !slices.Contains(apartFrom, s.word(0))
	}
}

// base returns the version of a zone that is imported: that of a stranger, or else that of the last view.
func (r *zoneReader) base(apex string) (z *zone) {
	for _, v := range r.views.list {
		if v.zones[apex] != nil && (z == nil || z.view != r.views.fallback) {
			z = v.zones[apex]
		}
	}
	return z
}

// restrictions returns the statements that keep some clients from querying a public zone.
func (r *zoneReader) restrictions(apex string) (list []*statement) {
	all := r.config.views
	if r.refuses {
		list = append(list, all[len(all)-1].statement)
	}
	for _, v := range all {
		if z := v.zones[apex]; v.sample != nil && z == nil {
			// A view that resolves reaches a public zone like any other.
			if (scope{v.statement, r.options}).get("recursion").value() == "no" {
				list = append(list, v.statement)
			}
		} else if v.public {
			for _, name := range [...]string{"allow-query", "allow-query-on"} {
				s := z.scope.get(name)
				if l := r.acls.compile(s); !r.acls.open(l) && (v == r.views.fallback || !r.acls.allows(l, v.sample)) {
					list = append(list, s)
				}
			}
		}
	}
	return slices.Compact(list)
}

// signing lists the types that a signer adds to a zone.
var signing = []string{"RRSIG", "NSEC", "NSEC3", "NSEC3PARAM", "DNSKEY", "CDS", "CDNSKEY", "TYPE65534"}

// dialect rewrites a zone file of BIND.
type dialect struct {
	*loader
	// unsign removes the records of DNSSEC. signed is set if there are signatures.
	unsign, signed bool
	steered        map[string]*migrate.Steered
	lines          map[string]migrate.Pos // where each owner first appears
	// serial is the file's. If BIND has served the zone with other signatures, served is its last serial.
	serial uint32
	served *uint32
	// nameServers is nil for a version of the zone that is only compared.
	nameServers *nameServers
	hasDigest   bool
	// If apex is set, shared collects the web and mail records. omits, if it is not nil, chooses those to remove.
	apex   []byte
	shared []sharedRecord
	omits  func(sharedRecord) bool
}

// isSealed reports whether the file has signatures or a digest that any edit would break.
func (d *dialect) isSealed() bool { return d.hasDigest || (d.signed && !d.unsign) }

func (d *dialect) Include(name string, at migrate.Pos) string { return d.locate(name, at) }
func (d *dialect) Name(text string, _ []byte) string          { return migrate.Unquote(text) }

func (d *dialect) Record(r *migrate.Record) {
	owner := string(r.Owner)
	if _, ok := d.lines[owner]; !ok && d.lines != nil {
		d.lines[owner] = r.Pos
	}
	if d.nameServers != nil {
		d.nameServers.note(r)
	}
	d.signed = d.signed || r.Type == "RRSIG"
	d.hasDigest = d.hasDigest || r.Type == "ZONEMD"
	if d.apex != nil {
		switch s, ok := parseShared(r, d.apex); {
		case !ok:
		case d.omits == nil:
			d.shared = append(d.shared, s)
		case d.omits(s):
			r.Remove()
		}
	}
	if r.Type == "SOA" && len(r.Data) == 7 {
		d.renumber(&r.Data[2])
	}
	if s := d.steered[owner]; s != nil && (r.Type == "A" || r.Type == "AAAA" || r.Type == "CNAME") {
		r.Steer(s.Policies...)
		s.Policies = nil
	} else if d.unsign && slices.Contains(signing, r.Type) {
		r.Remove()
	}
}

func (c *config) file(z *zone) string {
	return c.locate(z.get("file").word(1), z.at)
}

// sameSource reports whether two versions of a zone come from the same file, or from the same primaries.
func (c *config) sameSource(a, b *zone) bool {
	if a.secondary || b.secondary {
		return a.source() == b.source()
	}
	return c.file(a) == c.file(b)
}

// primary imports a primary zone, and reports whether it could be read.
func (r *zoneReader) primary(z *zone) bool {
	if z.get("file") == nil {
		r.im.Differs(z.at, "zone %s has no file, and was not imported", z.name())
		return false
	}
	d := &dialect{loader: r.loader, unsign: isSignedByBIND(z.statement, z.scope), nameServers: r.nameServers}
	if r.common != nil {
		d.apex = []byte(z.apex)
	}
	r.compare(z, d)
	z.steered = len(d.steered) > 0
	if d.unsign {
		d.served = r.signedSerial(z)
	}
	out, err := r.im.Rewrite([]byte(z.apex), r.file(z), d, 0)
	if err == nil {
		out, err = r.shareRecords(z, out, d)
	}
	if err != nil {
		r.im.Skipped(z.at, []byte(z.apex), err)
		return false
	}
	for _, owner := range slices.Sorted(maps.Keys(d.steered)) {
		if s := d.steered[owner]; s.Policies != nil { // from $GENERATE
			fmt.Fprintf(out, "$ORIGIN %s\n", wire.NameString(out.Apex))
			out.Steer(*s)
		}
	}
	if !d.unsign && !d.isSealed() && !z.stock() {
		z.renumbered = out
	}
	out.Source = r.file(z)
	out.Comment = z.comment
	if z.view.name != "" {
		out.Comment = strings.TrimSpace("From the view " + z.view.name + ".\n" + z.comment)
	}
	r.im.Add(out)
	r.journal(z, d.serial)
	if d.unsign {
		r.reportSerial(z, d)
		r.sign(z)
	} else if d.signed {
		r.im.Note(z.at,
			"zone %s is served with the signatures in its file; "+
				"make your signer write the new file before they expire, or see docs/dnssec.md", z.name())
	}
	return true
}

// compare finds the names that need steering because the public views differ. d is nil for a secondary zone.
func (r *zoneReader) compare(z *zone, d *dialect) {
	base := z.view
	files := map[*view]string{}
	for _, v := range r.views.list {
		switch other := v.zones[z.apex]; {
		case other == nil || r.sameSource(other, z):
		case z.queryACL != nil || !r.answers(other, v.sample):
			r.im.Differs(other.at, "zone %s of view %s was not imported: it differs from that of view %s, and one of the two is private",
				z.name(), v.name, base.name)
		case other.secondary || z.secondary:
			r.im.Differs(other.at, "zone %s has another source in view %s; its clients get the zone of view %s", z.name(), v.name, base.name)
		default:
			files[v] = r.file(other)
		}
	}
	if len(files) == 0 {
		return
	}
	files[base] = r.file(z)
	versions := map[*view]version{}
	byFile := map[string]version{}
	signed := false
	for _, v := range r.views.list {
		if file := files[v]; file != "" && byFile[file] == nil {
			reader := &dialect{loader: r.loader, lines: map[string]migrate.Pos{}}
			text, err := r.im.Rewrite([]byte(z.apex), file, reader, 0)
			if err != nil && v == base {
				return
			} else if err != nil {
				r.im.Differs(v.zones[z.apex].at, "the clients of view %s get zone %s from view %s: %v", v.name, z.name(), base.name, err)
				continue
			}
			byFile[file] = newVersion(text, reader.lines, file)
			signed = signed || reader.signed
		}
		if files[v] != "" {
			versions[v] = byFile[files[v]]
		}
	}
	d.steered = r.views.steer(base, versions)
	d.unsign = d.unsign || (signed && len(d.steered) > 0) // steering needs geodns's own signatures
}

// sign makes geodns sign a zone with BIND's keys.
func (r *zoneReader) sign(z *zone) {
	s := &r.im.Settings
	s.Set("on", "zone", z.name(), "dnssec")
	s.Set(keyFolder, "dnssec", "keys")
	dir := cmp.Or(z.scope.get("key-directory").word(1), ".")
	stem := "K" + strings.ReplaceAll(strings.TrimSuffix(z.name(), "."), "/", "%2F") + ".+"
	pattern := r.locate(dir+"/"+stem+"*.private", z.at)
	copied := 0
	for _, path := range migrate.Glob(pattern) {
		base := strings.TrimSuffix(path, ".private")
		private, err := r.im.Source.Read(path)
		public, other := r.im.Source.Read(base + ".key")
		if err = cmp.Or(err, other); err != nil {
			r.im.Differs(z.at, "a DNSSEC key of %s was not imported, and validation fails if it is in use: %v", z.name(), err)
			continue
		}
		r.im.Secret(keyFolder, filepath.Base(path), private)
		r.im.Secret(keyFolder, filepath.Base(base)+".key", public)
		copied++
	}
	if copied == 0 {
		r.im.Differs(z.at,
			"no DNSSEC key matches %s; copy the zone's .key and .private files into %s/ before the first start, "+
				"or geodns makes a new key and validation fails", pattern, keyFolder)
	} else {
		r.im.Note(z.at,
			"geodns signs %s with the keys that were copied to %s/, and with NSEC; "+
				"it does not roll keys on BIND's schedule: see docs/dnssec.md", z.name(), keyFolder)
	}
}

const keyFolder = "dnssec"
