package bind

import (
	"cmp"
	"path/filepath"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

// Declaration is what a zone statement says, beyond the records of its file.
type Declaration struct {
	At   migrate.Pos
	Zone wire.Domain
	// File is the last part of the file's path. It is "" for a secondary zone.
	File        string
	IsSecondary bool
	// Limit is the place of the statement that keeps the zone from the public, or nil.
	Limit *migrate.Pos
	// IsInView is true if only some clients reach the zone's view. Another view may have a public version.
	IsInView bool
	// IsSigned is true if BIND adds the signatures.
	IsSigned bool
}

// ListDeclarations returns the primary and secondary zones, except for the stock ones.
// It reads the files as one configuration, because a repository may lack the file that includes them.
// It skips a file that BIND could not read either, such as a template.
func ListDeclarations(files []string) (list []Declaration) {
	top := new(statement)
	var im *migrate.Import
	for _, file := range files {
		im = migrate.New("bind", filepath.Clean(file))
		block, _ := (&loader{im: im}).load(file, 0, 0)
		top.block = append(top.block, block...)
	}
	lists := newACLs(im, top)
	findLimit := func(s *statement, admits func(*acl) bool) *migrate.Pos {
		if admits(lists.compile(s)) {
			return nil
		}
		return &s.at
	}

	for _, view := range append(top.all("view"), top) {
		viewLimit := cmp.Or(findLimit(view.get("match-clients"), lists.everyone), findLimit(view.get("match-destinations"), lists.public))
		for _, z := range view.all("zone") {
			apex, err := zonefile.ParseNameLower(z.word(1), []byte{0})
			if err != nil || isStock(migrate.ZoneName(apex), z) {
				continue
			}
			settings := scope{z, view, top.get("options")}
			d := Declaration{At: z.at, Zone: wire.Domain(apex), IsInView: viewLimit != nil, IsSigned: isSignedByBIND(z, settings)}
			d.Limit = cmp.Or(viewLimit, findLimit(settings.get("allow-query"), lists.everyone), findLimit(settings.get("allow-query-on"), lists.public))
			switch z.get("type").value() {
			case "primary", "master":
				d.File = filepath.Base(z.get("file").word(1))
			case "secondary", "slave":
				d.IsSecondary = true
			default:
				continue
			}
			list = append(list, d)
		}
	}
	return list
}

// isSignedByBIND reports whether BIND adds the signatures to a zone's file.
func isSignedByBIND(z *statement, settings scope) bool {
	policy := cmp.Or(settings.get("dnssec-policy").value(), "none")
	return (policy != "none" && policy != "insecure") ||
		cmp.Or(settings.get("auto-dnssec").value(), "off") != "off" ||
		(z.get("inline-signing").value() == "yes" && policy != "insecure")
}
