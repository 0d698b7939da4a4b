// Package route53 owns the import of Amazon Route 53 hosted zones, from the JSON that the AWS CLI
// prints for list-resource-record-sets and list-health-checks.
package route53

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

// Read imports the source. healthChecks is the path of a further file, or "".
func Read(im *migrate.Import, healthChecks string) error {
	l := &listing{im: im, checks: map[string]*healthCheck{}}
	for _, path := range slices.DeleteFunc([]string{im.Source.Path, healthChecks}, func(s string) bool { return s == "" }) {
		text, err := im.Source.Read(path)
		if err == nil {
			err = l.read(path, text)
		}
		if err != nil {
			return err
		}
	}
	return convert(l)
}

func convert(l *listing) error {
	if len(l.zones) == 0 {
		at := migrate.Pos{File: l.im.Source.Path}
		return at.Errorf("the file has no ResourceRecordSets; save the output of aws route53 list-resource-record-sets")
	}
	h, s := &health{im: l.im, source: l.checks, labels: map[string]string{}}, &sites{regions: map[string]string{}}
	// Of two zones with one name, the first is served.
	private := slices.DeleteFunc(slices.Clone(l.zones), func(records []*record) bool { return !isPrivate(records) })
	for _, records := range append(slices.DeleteFunc(l.zones, isPrivate), private...) {
		i := slices.IndexFunc(records, func(r *record) bool { return r.Type == "SOA" })
		if i < 0 || parseName(records[i].Name) == "" {
			return records[0].at.Errorf("the list has no SOA record, so the zone's name is unknown; list the whole hosted zone")
		}
		z := &zone{
			Import: l.im, health: h, sites: s, out: &migrate.Zone{Apex: []byte(parseName(records[i].Name))},
			sets: map[key][]*record{}, plans: map[key]*plan{},
		}
		z.write(append([]*record{records[i]}, slices.Delete(slices.Clone(records), i, i+1)...))
		l.im.Add(z.out)
		if isPrivate(records) {
			l.im.Differs(records[i].at,
				"%s looks like a private hosted zone, but geodns answers everyone; "+
					"listen only on internal addresses, or leave the zone out", z.out.Name())
		}
		l.im.Note(records[i].at,
			"the SOA and NS records of %s were copied; replace Amazon's name servers with yours, and set listen in geodns.yaml",
			z.out.Name())
	}
	s.rename()
	return nil
}

// isPrivate reports whether a zone has one of the name servers that Route 53 reserves for private zones.
func isPrivate(records []*record) bool {
	return slices.ContainsFunc(records, func(r *record) bool {
		return r.Type == "NS" && slices.Contains(r.ResourceRecords, struct{ Value string }{"ns-0.awsdns-00.com."})
	})
}

// key identifies the records of one type at a name, which is in lower-case wire form.
type key struct{ name, typ string }

func (k key) String() string { return wire.NameString([]byte(k.name)) + " " + k.typ }

// zone converts one hosted zone.
type zone struct {
	*migrate.Import
	health *health
	sites  *sites
	out    *migrate.Zone
	sets   map[key][]*record
	plans  map[key]*plan // nil while it is being made
	depth  int           // of aliases
}

func (z *zone) write(records []*record) {
	var names []string
	types := map[string][]string{}
	for _, r := range records {
		k := key{parseName(r.Name), r.Type}
		if k.name == "" || !wire.HasSuffix([]byte(k.name), z.out.Apex) {
			z.omit(r, "%q is not a name in the zone %s", r.Name, z.out.Name())
			continue
		}
		if types[k.name] == nil {
			names = append(names, k.name)
		}
		if z.sets[k] = append(z.sets[k], r); len(z.sets[k]) == 1 {
			types[k.name] = append(types[k.name], k.typ)
		}
	}
	for _, name := range names {
		var steerable, flattened []key
		needsAlias := z.needsAlias(name, types[name])
		for _, typ := range types[name] {
			k := key{name, typ}
			isAddress := typ == "A" || typ == "AAAA"
			if needsAlias && isAddress {
				flattened = append(flattened, k)
			} else if r := z.sets[k][0]; (isAddress || typ == "CNAME") && (r.AliasTarget != nil || routingOf(r) != simple) {
				steerable = append(steerable, k)
			} else {
				z.plain(k)
			}
		}
		z.steer(steerable)
		if needsAlias {
			z.flatten(flattened)
		}
	}
}

// omit reports a record that is left out, and keeps it as a comment.
func (z *zone) omit(r *record, format string, args ...any) {
	z.Differs(r.at, format+"; the record was left out", args...)
	text := r.Name + " " + r.Type
	if r.AliasTarget != nil {
		text += " alias of " + r.AliasTarget.DNSName
	}
	for _, v := range r.ResourceRecords {
		text += " " + v.Value
	}
	z.out.Text.Comment("not imported: " + text)
}

// plain writes records that are not steered.
func (z *zone) plain(k key) {
	for _, r := range z.unsteered(k, 0) {
		if len(r.ResourceRecords) == 0 {
			z.omit(r, "%s has no value", k)
		}
		for _, v := range r.ResourceRecords {
			if data, ok := z.value(r, v.Value); ok {
				fmt.Fprintf(z.out, "%-23s %d %s %s\n", migrate.Relative([]byte(k.name), z.out.Apex), r.TTL, r.Type, data)
			}
		}
	}
}

// maxAliases limits a chain of aliases, and so ends a loop.
const maxAliases = 10

// unsteered returns the records that stand for a set whose type geodns cannot steer.
func (z *zone) unsteered(k key, depth int) []*record {
	set := z.sets[k]
	switch routingOf(set[0]) {
	case simple, multivalue:
	default:
		r := preferred(set)
		if len(set) > 1 {
			z.Differs(r.at, "geodns cannot choose among the records of %s; all clients get %q, and the others were left out",
				k, r.SetIdentifier)
		}
		set = []*record{r}
	}
	r := set[0]
	if r.AliasTarget == nil {
		if len(set) > 1 && (len(set) > maxMultivalue || slices.ContainsFunc(set, func(r *record) bool { return r.HealthCheckID != "" })) {
			z.Differs(r.at, "all values of %s are always returned, without health checks", k)
		}
		return set
	}
	target := key{parseName(r.AliasTarget.DNSName), k.typ}
	if z.sets[target] == nil || depth == maxAliases {
		z.omit(r, "%s is an alias of %s, which leads to no such record in this zone", k, r.AliasTarget.DNSName)
		return nil
	}
	z.Note(r.at, copied, k, r.AliasTarget.DNSName)
	return z.unsteered(target, depth+1)
}

const copied = "%s is an alias of %s, whose records were copied; change both from now on"

// preferred returns the default, primary or heaviest record of a set.
func preferred(set []*record) *record {
	score := func(r *record) int {
		switch {
		case r.Weight != nil:
			return int(*r.Weight)
		case r.Failover == "PRIMARY", r.GeoLocation != nil && r.GeoLocation.CountryCode == "*",
			r.CidrRoutingConfig != nil && r.CidrRoutingConfig.LocationName == "*":
			return 1
		}
		return 0
	}
	return slices.MaxFunc(set, func(a, b *record) int { return cmp.Compare(score(a), score(b)) })
}

// value returns a record's data in zone file syntax. In Route 53, all names are absolute.
func (z *zone) value(r *record, text string) (data string, ok bool) {
	var lines []string
	problem := "it is not one record"
	stats, _ := zonefile.Parse(strings.NewReader(". 0 IN "+r.Type+" "+decimalEscapes(text)),
		zonefile.Options{Origin: []byte{0}, MaxSize: 1 << 20}, func(rr *wire.RR, _ zonefile.Pos) error {
			lines = append(lines, string(zonefile.AppendRR(nil, rr)))
			return nil
		}, func(f zonefile.Finding) { problem = f.Message })
	if len(lines) != 1 || stats.Errors+stats.Warnings > 0 || !strings.HasPrefix(lines[0], ".\t0\tIN\t"+r.Type+"\t") ||
		strings.Contains(text, "\n") {
		z.omit(r, "a value of %s %s is invalid: %s", r.Name, r.Type, problem)
		return "", false
	}
	return strings.SplitN(lines[0], "\t", 5)[4], true
}

var escape = regexp.MustCompile(`\\([0-3][0-7][0-7]|.)`)

// decimalEscapes converts Route 53's escapes, which are octal, to those of a zone file.
func decimalEscapes(text string) string {
	return escape.ReplaceAllStringFunc(text, func(s string) string {
		if n, err := strconv.ParseUint(s[1:], 8, 8); err == nil && len(s) == 4 {
			return fmt.Sprintf(`\%03d`, n)
		}
		return s
	})
}

// parseName returns a name in lower-case wire form, or "" if it is invalid.
func parseName(text string) string { return string(zonefile.Apex(decimalEscapes(text))) }
