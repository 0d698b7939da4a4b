package secondary

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer/refresh"
)

// Problems lists the zones that can't be served or fail to refresh, the catalogs whose newest version was
// refused, and skipped catalog members.
func (sec *Secondary) Problems(now time.Time) []problem.Problem {
	states := sec.states(func(s *refresh.State) bool { return copyState(s) != control.StateServing || s.LastError != "" })
	return slices.Concat(sec.unserved(states), sec.catalogProblems(), sec.unrefreshed(states, now, true), sec.unrefreshed(states, now, false))
}

// states returns the states that want selects. A former primary of fleet.servers serves its own version
// until it gets the first copy.
func (sec *Secondary) states(want func(*refresh.State) bool) []refresh.State {
	return sec.refresher.Status(func(s *refresh.State) bool {
		if !s.Held && !s.Expired && sec.Settings.FromMembers(s.Apex) && sec.Publisher.Serving(s.Apex) != nil {
			s.Held, s.LastError = true, "" // the role's problems say why there is no transfer
		}
		return want(s)
	})
}

// Count returns the number of served secondary zones, without the members' catalog.
func (sec *Secondary) Count() (zones int) {
	catalog := zonefile.Apex(sec.Settings.Config().Fleet.Catalog)
	sec.states(func(s *refresh.State) bool {
		if copyState(s) == control.StateServing && s.Apex != catalog {
			zones++
		}
		return false
	})
	return zones
}

// unserved describes the first zones that can't be served, and counts the others.
func (sec *Secondary) unserved(states []refresh.State) (list []problem.Problem) {
	more := 0
	for _, s := range states {
		if copyState(&s) == control.StateServing {
			continue
		}
		if len(list) == humanize.MaxListed {
			more++
			continue
		}
		name := s.Apex.String()
		if !s.Expired && sec.Settings.Config().Fleet.IsInternal(name) {
			list = append(list, sec.awaitedZones(name, s.LastError))
			continue
		}
		code, text := problem.ZoneExpired, "has expired: no successful refresh since "
		switch {
		case !s.Expired:
			code, text = problem.NotTransferred, "has not been transferred from its primaries yet"
		case s.LastOK.IsZero():
			text += "startup"
		default:
			text += s.LastOK.UTC().Format(time.RFC3339)
		}
		if s.LastError != "" {
			text += ": " + s.LastError
		}
		list = append(list, adviseRetransfer(problem.Problem{Code: code, Zone: name, Text: "zone " + name + " " + text}, name))
	}
	if more > 0 {
		text := fmt.Sprintf("%d more secondary zones have expired or have not been transferred yet", more)
		list = append(list, problem.Problem{Code: problem.MoreZonesUnserved, Text: text}.Advise("to list them, run", "geodns zone status"))
	}
	return list
}

// awaitedZones describes a new member that lacks the members' catalog. It does not name that zone, which no user has made.
func (sec *Secondary) awaitedZones(catalog, failure string) problem.Problem {
	p := problem.Problem{Code: problem.NotTransferred, Zone: catalog, Text: "this server has not received the fleet's zones"}
	switch {
	case sec.Settings.Role().Term == 0:
		p.Text += ", because there is no primary yet" // that problem has the remedy
	case failure == "":
		p.Text += " yet"
	default:
		p.Text += " yet: " + failure
		p.Remedy = "repair that; the server keeps trying"
	}
	return p
}

func (sec *Secondary) catalogProblems() (list []problem.Problem) {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	for apex, c := range sec.catalogs {
		name := apex.String()
		if c.held != nil {
			p := problem.Problem{Code: problem.CatalogApplyFailed, Zone: name, Text: "catalog " + name + " was not updated: "}
			p = p.Quote(c.held, sec.Settings.Config().Mistakes().ForceHere())
			p.Text += c.describeDropped()
			list = append(list, p)
		}
		list = append(list, c.skipped[:]...)
	}
	list = slices.DeleteFunc(list, func(p problem.Problem) bool { return p.Code == "" })
	slices.SortFunc(list, func(a, b problem.Problem) int { return strings.Compare(a.Text, b.Text) })
	return list
}

// describeDropped returns the end of a message, which names the zones that the refused version no longer lists.
func (c *consumed) describeDropped() string {
	if len(c.dropped) == 0 {
		return ""
	}
	var names []string
	for apex := range c.dropped {
		names = append(names, apex.String())
	}
	slices.Sort(names)
	return " (no longer in the catalog, but still served here: " + humanize.List(names, humanize.MaxListed) + ")"
}

// unrefreshed returns one warning about the served zones that are failing to refresh, if any. If lost is
// true, it covers zones whose primary is considered lost; otherwise it covers the rest.
func (sec *Secondary) unrefreshed(states []refresh.State, now time.Time, lost bool) []problem.Problem {
	n, since := 0, time.Time{}
	var first refresh.State // first to expire
	for _, s := range states {
		if !s.Held || s.LastError == "" || s.Lost != lost {
			continue
		}
		if sec.Dropped(s.Apex) {
			continue // the primary has removed the zone, so no transfer helps
		}
		if sec.isRefusal(s.Apex, s.Cause) {
			continue // catalogProblems reports it, and another transfer would be refused again
		}
		at := cmp.Or(s.LastOK, sec.Started)
		if n++; n == 1 || at.Before(since) {
			since = at
		}
		if n == 1 || s.Expires.Before(first.Expires) {
			first = s
		}
	}
	if n == 0 {
		return nil
	}
	p, means := adviseRetransfer(problem.Problem{Code: problem.RefreshFailed}, first.Apex.String()), ""
	if lost { // a lost primary is polled
		p = problem.Problem{Code: problem.PrimaryLost, Remedy: "this server keeps trying, and catches up by itself once a primary responds"}
		means = ", so the primary is considered lost"
	}
	p.Text = fmt.Sprintf("%s not refreshed for %s%s; the first to expire is %s, in %s: %s",
		humanize.Count(n, "zone"), humanize.Age(now.Sub(since)), means, first.Apex.String(),
		humanize.Age(first.Expires.Sub(now)), first.LastError)
	return []problem.Problem{p}
}

// adviseRetransfer follows an error that has its own remedy. The next attempt may be a whole retry interval away.
func adviseRetransfer(p problem.Problem, zone string) problem.Problem {
	return p.Advise("once that is repaired, run", control.OnPrimary().CommandOn("zone retransfer", zone))
}

// Zones returns the status of the secondary zones selected by want.
func (sec *Secondary) Zones(want func(apex wire.Domain) bool) []control.Zone {
	out := []control.Zone{}
	for _, s := range sec.states(func(s *refresh.State) bool { return want(s.Apex) }) {
		z := control.Zone{
			Name: s.Apex.String(), State: copyState(&s), Findings: []control.Finding{}, Serial: s.Serial, Copy: copyInfo(&s),
		}
		if have := sec.Publisher.Serving(s.Apex); have != nil {
			z.Serial, z.Records = have.Serial(), have.Records()
		}
		out = append(out, z)
	}
	return out
}

func copyState(s *refresh.State) string {
	switch {
	case s.Expired:
		return control.StateExpired
	case !s.Held:
		return control.StateWaiting
	}
	return control.StateServing
}

func copyInfo(s *refresh.State) *control.TransferStatus {
	c := &control.TransferStatus{
		Zone: s.Apex.String(), Kind: s.Kind, Confirmed: s.LastOK, LastAttempt: s.LastTry, Next: s.Next, Expires: s.Expires,
		Behind: s.Behind, Seen: s.SeenSerial, Lost: s.Lost, Error: s.LastError, Warning: s.Warning, FailingSince: s.FailingSince,
	}
	if s.Primary != (netip.AddrPort{}) {
		c.Primary = s.Primary.String()
	}
	return c
}
