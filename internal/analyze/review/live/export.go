package live

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/analyze/check"
	"geodns/internal/base/humanize"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// exports holds the contents of all exports, by name in lower-case wire form.
type exports struct {
	questions questions
	records   map[string][]wire.RR
	aliases   map[string][]wire.Domain
	// existing has the owners, and all names above them.
	existing, proxied map[string]bool
}

func newExports() *exports {
	return &exports{questions{}, map[string][]wire.RR{}, map[string][]wire.Domain{}, map[string]bool{}, map[string]bool{}}
}

func (e *exports) addRecord(z *zone.Zone, rr *wire.RR, proxied bool) {
	name := string(alias.NameOf(z, rr))
	if _, isAlias := alias.Declaration(z, rr); isAlias {
		e.questions.add(name, wire.TypeA)
		if target, problems := steertxt.ParseAlias(rr.Data, z.Apex()); problems == nil {
			e.aliases[name] = append(e.aliases[name], target)
		}
	} else if isCompared(z, rr) {
		e.questions.add(name, rr.Type)
		kept := wire.RR{Owner: []byte(name), Type: rr.Type, TTL: rr.TTL, Data: bytes.Clone(rr.Data)}
		e.records[name] = append(e.records[name], without([]wire.RR{kept}, e.records[name])...)
	}
	if proxied {
		e.proxied[name] = true
	}
	for ; len(name) > 1; name = parentOf(name) {
		e.existing[name] = true
	}
}

// readLimited returns the text of an export, which may come from a pipe.
func readLimited(path string, limit int64) (text []byte, isRegular bool, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, false, err
	}
	if info.Size() <= limit {
		text, err = io.ReadAll(io.LimitReader(f, limit+1))
	}
	if max(info.Size(), int64(len(text))) > limit {
		return nil, false, fmt.Errorf(`%s exceeds %d MiB; check that it is a zone file, or raise "limits.zone-file"`, path, limit>>20)
	}
	return text, info.Mode().IsRegular(), err
}

// readFile adds the records of a zone file. The file need not be a valid zone, since providers
// omit the SOA, or put a CNAME at the apex. o.Zones has parents before their children.
func (e *exports) readFile(path string, o *Options, d *Diff) error {
	text, isRegular, err := readLimited(path, o.MaxSize)
	if err != nil {
		return fmt.Errorf("cannot read the export: %w", err)
	}
	zones := o.Zones
	origin := exportOrigin(path, text, zones)
	parsing := zonefile.Options{File: path, Origin: origin, MaxSize: o.MaxSize, Entry: new(zonefile.Entry)}
	used := 0
	addRecord := func(rr *wire.RR, pos zonefile.Pos) error {
		i := slices.IndexFunc(zones, func(z *zone.Zone) bool { return z.Contains(rr.Owner) })
		if i < 0 {
			// If only a subdomain moves, the rest of the export stays where it is.
			if origin == nil || !wire.HasSuffix(rr.Owner, origin) {
				d.Gaps.Add(humanize.Skipped, "%s: %s is in none of the zones; correct the name, or add its zone", pos, wire.NameString(rr.Owner))
			}
			return nil
		}
		used++
		e.addRecord(zones[i], rr, parsing.Entry.IsProxied())
		return nil
	}
	var findings []zonefile.Finding
	_, err = zonefile.Parse(bytes.NewReader(text), parsing, addRecord, func(f zonefile.Finding) { findings = append(findings, f) })
	for _, f := range findings {
		if f.Rule == zonefile.RuleSize {
			return fmt.Errorf("cannot read the export: %w", f)
		}
		if f.Severity == zonefile.Error {
			d.Gaps.Add(humanize.Skipped, "%s", f)
		}
	}
	if isRegular && origin != nil { // a pipe cannot be read again, so it gets only the parser's warnings
		findings = check.Files([]string{path}, check.Options{Origin: origin, MaxSize: o.MaxSize}).Findings
	}
	d.addWarnings(findings)
	if err == nil && used == 0 {
		return fmt.Errorf("%s has no record of these zones; export the zone in BIND's format, and begin the file with a line such as $ORIGIN %s",
			path, wire.NameString(zones[0].Apex()))
	}
	return err
}

func (d *Diff) addWarnings(findings []zonefile.Finding) {
	warns := map[string]bool{} // some of these rules give an error for a typo, which changes what the export says
	for _, r := range check.Rules() {
		warns[r.ID] = r.Severity == zonefile.Warning
	}
	for _, f := range findings {
		if f.Severity == zonefile.Warning || warns[f.Rule] {
			d.Server.Warnings = append(d.Server.Warnings, f.String())
		}
	}
}

// exportOrigin returns the zone that the relative names of an export belong to, or nil if that is unknown.
func exportOrigin(path string, text []byte, zones []*zone.Zone) []byte {
	if stated := zonefile.ReadOutline(bytes.NewReader(text)).Zone; stated != "" {
		return []byte(stated)
	}
	file := strings.ToLower(filepath.Base(path))
	for _, z := range zones {
		name := strings.TrimSuffix(wire.NameString(z.Apex()), ".")
		if name == file || name+filepath.Ext(file) == file {
			return z.Apex()
		}
	}
	if top := zones[0]; top.Contains(zones[len(zones)-1].Apex()) {
		return top.Apex()
	}
	return nil
}
