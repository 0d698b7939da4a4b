package overview

import (
	"cmp"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
)

func expiryOf(c *control.TransferStatus) control.Expiry {
	return control.Expiry{Zone: c.Zone, At: c.Expires, Lifetime: c.Expires.Sub(cmp.Or(c.Confirmed, c.FailingSince))}
}

// unrefreshedCopies returns the served secondary zones that need attention, with the most urgent first.
func unrefreshedCopies(s *survey) []*control.TransferStatus {
	if s.problems.listed(staleCodes()...) == nil {
		return nil // listing the copies takes long if there are many
	}
	copies := where(s.Copies(), func(c *control.TransferStatus) bool { return c.Error != "" && c.Expires.After(s.Now) })
	// One zone's brief failure must not worsen the incident of another.
	copies = prefer(copies, func(c *control.TransferStatus) bool {
		return !s.isYoung(kindRefresh, c.FailingSince) || s.clock.isNear(expiryOf(c))
	})
	// No user has made the fleet's catalog.
	copies = prefer(copies, func(c *control.TransferStatus) bool { return c.Zone != s.Catalog })
	slices.SortFunc(copies, func(a, b *control.TransferStatus) int {
		return cmp.Or(expiryOf(a).CriticalFrom().Compare(expiryOf(b).CriticalFrom()), cmp.Compare(a.Zone, b.Zone))
	})
	return copies
}

// findUnrefreshed reports the secondary zones that will expire unless a primary responds. A primary outside
// the fleet sends no message.
func findUnrefreshed(s *survey) []finding {
	copies := unrefreshedCopies(s)
	if len(copies) == 0 {
		return nil
	}
	next := copies[0]
	f := newFinding(kindRefresh, next.FailingSince)
	f.Failed = lists.Map(copies, func(c *control.TransferStatus) string { return short(c.Zone) })
	f.Deadline = next.Expires
	f.deadlineIsNear = s.clock.isNear(expiryOf(next))
	f.describe = func(x *control.Incident) { describeUnrefreshed(s, x, next) }
	return []finding{f}
}

func describeUnrefreshed(s *survey, x *control.Incident, next *control.TransferStatus) {
	zone := short(next.Zone)
	x.Headline = s.Server + " cannot refresh " + join(x.Failed) + ". Its copy of " + zone + " expires" + onDate(next.Expires)
	x.Detail = sentence("The last error for " + zone + ": " + next.Error)
	x.Advice = []control.Advice{
		users("Not yet, but they miss recent changes.",
			zone+" expires in "+plain.Span(next.Expires.Sub(s.Now))+", and this server then returns SERVFAIL."),
		done("It serves its copy, and keeps trying.", ""),
		todo("Repair the primary, the link or the TSIG key.", "Then run this on "+s.Server+":", s.CLI.CommandOn("zone retransfer", zone)),
	}
}

// failingPrimaries returns the servers that the unrefreshed zones come from, or "" for one outside the fleet.
func failingPrimaries(s *survey) (names []string) {
	for _, c := range unrefreshedCopies(s) {
		name := s.fleet.silentServer(c.Primary)
		if name == "" && s.PrimaryOf != nil {
			name = s.PrimaryOf([]byte(zonefile.Apex(c.Zone)))
		}
		names = lists.AppendNew(names, name)
	}
	return names
}
