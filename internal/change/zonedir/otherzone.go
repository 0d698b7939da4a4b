package zonedir

import (
	"bytes"
	"fmt"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// RuleOtherZone is the rule for files that define an unexpected zone.
const RuleOtherZone = zonefile.RuleOtherZone

// displacedZone returns a file's previous zone if the file now appears to define a different zone
// by mistake, and "" otherwise. A file may always switch to the zone implied by its name or the
// configuration. Files that are not named after their zones may also swap zones.
func (s *scan) displacedZone(name string, apex wire.Domain) wire.Domain {
	f := s.files[name]
	if f == nil || !f.loaded {
		return ""
	}
	layout := s.places.named()
	if apex == f.apex || layout.Implies(name, []byte(apex)) || f.successor() == apex {
		return ""
	}
	_, known := s.owners[apex]
	known = known || s.waiting[name] == apex
	if known && !layout.Implies(name, []byte(f.apex)) {
		return ""
	}
	return f.apex
}

// otherZone returns the error for a file that now defines a different zone.
func otherZone(soa zonefile.Pos, name string, had, now wire.Domain) zonefile.Finding {
	return zonefile.Finding{
		Pos: soa, Severity: zonefile.Error, Rule: RuleOtherZone,
		Message: fmt.Sprintf("the file previously defined zone %s, but now defines %s", had, now),
		Remedy:  OtherZoneRemedy(name, []byte(had), []byte(now)),
	}
}

// OtherZoneRemedy returns the remedy for a file that defines an unexpected zone.
func OtherZoneRemedy(name string, wanted, made []byte) string {
	if bytes.Equal(made, append(bytes.Clone(wanted[:len(wanted)-1]), wanted...)) {
		return "end $ORIGIN with a dot"
	}
	zone := strings.TrimSuffix(wire.NameString(made), ".")
	if zone == "" {
		return "correct $ORIGIN"
	}
	return fmt.Sprintf("correct $ORIGIN, or rename the file to %s, or add `zone: {%s: {file: %s}}` to the configuration",
		FileName(zone), zone, name)
}
