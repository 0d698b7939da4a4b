package check

import (
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
)

// fileName warns if a file defines a different zone from the one that its name or the configuration
// implies. A single-label name such as customers.zone implies no particular zone.
func (c *checker) fileName() {
	_, name := c.o.locate(c.z.file)
	apex := c.z.apex
	wanted, _ := c.o.Layout.Origin(name)
	if c.o.Origin != nil || wanted == nil || c.z.soa == 0 || c.o.Layout.Implies(name, apex) {
		return
	}
	if c.o.Layout.Names[name] != "" || wire.Labels(wanted) > 1 || wire.Labels(apex) == 1 || wire.Below(apex, wanted) {
		c.at(zonedir.RuleOtherZone, c.z.soa, "the file is named after the zone "+text(wanted)+", but defines "+text(apex),
			zonedir.OtherZoneRemedy(name, wanted, apex))
	}
}
