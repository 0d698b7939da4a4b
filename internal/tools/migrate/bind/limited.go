package bind

import (
	"cmp"
	"path/filepath"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

// Needs holds the zones that need more than their files, each with the place of the statement that says so.
type Needs struct {
	// Private has those that BIND does not serve to everyone, and Signed those that it signs.
	Private, Signed map[wire.Domain]migrate.Pos
}

// FindNeeds reads the files as one configuration, because a repository may lack the file that includes them.
// It skips a file that BIND could not read either, such as a template.
func FindNeeds(files []string) Needs {
	top := new(statement)
	var im *migrate.Import
	for _, file := range files {
		im = migrate.New("bind", filepath.Clean(file))
		block, _ := (&loader{im: im}).load(file, 0, 0)
		top.block = append(top.block, block...)
	}
	lists := newACLs(im, top)
	findLimit := func(s *statement, admits func(*acl) bool) *statement {
		if admits(lists.compile(s)) {
			return nil
		}
		return s
	}

	needs := Needs{Private: map[wire.Domain]migrate.Pos{}, Signed: map[wire.Domain]migrate.Pos{}}
	for _, view := range append(top.all("view"), top) {
		for _, z := range view.all("zone") {
			settings := scope{z, view, top.get("options")}
			limit := cmp.Or(
				findLimit(view.get("match-clients"), lists.everyone),
				findLimit(view.get("match-destinations"), lists.public),
				findLimit(settings.get("allow-query"), lists.everyone),
				findLimit(settings.get("allow-query-on"), lists.public),
			)
			apex, err := zonefile.ParseNameLower(z.word(1), []byte{0})
			if err != nil {
				continue
			}
			if limit != nil {
				needs.Private[wire.Domain(apex)] = limit.at
			}
			if isSignedByBIND(z, settings) {
				needs.Signed[wire.Domain(apex)] = z.at
			}
		}
	}
	return needs
}

// isSignedByBIND reports whether BIND adds the signatures to a zone's file.
func isSignedByBIND(z *statement, settings scope) bool {
	policy := cmp.Or(settings.get("dnssec-policy").value(), "none")
	return (policy != "none" && policy != "insecure") ||
		cmp.Or(settings.get("auto-dnssec").value(), "off") != "off" ||
		(z.get("inline-signing").value() == "yes" && policy != "insecure")
}
