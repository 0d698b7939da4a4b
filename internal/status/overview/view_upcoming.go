package overview

import (
	"slices"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// upcoming lists what will happen without the operator.
func upcoming(s *survey) (list []control.Event) {
	list = s.expiries
	add := func(at time.Time, subject, text string) {
		e := control.Event{At: at, Subject: subject, Text: text}
		if at.After(s.Now) && len(list) < 10*maxEvents {
			list = lists.AppendNew(list, e)
		}
	}
	for _, x := range first(s.sites, maxSites) {
		if nodes := where(x.nodes, (*node).down); len(nodes) > 0 {
			subject := join(nodes)
			if x.down() {
				subject = x.Name
			}
			text := "will be live after " + humanize.Count(nodes[0].failure.Rise, "good probe")
			if nodes[0].failure.Own != "" {
				text = "will be live when the other sites reach it"
			}
			list = append(list, control.Event{When: "once up", Subject: subject, Text: text})
		}
	}
	n := &s.Status.Nodes
	for _, d := range s.drains.list {
		add(d.From, s.displayName(d.Name, d.Zone), because("will be drained"+d.For(), d.Reason))
		prolonged := slices.ContainsFunc(s.drains.list, func(other control.Drain) bool { return prolongs(&other, &d) })
		if !prolonged && !d.Unmatched {
			add(d.Until, s.displayName(d.Name, d.Zone), "returns from its drain"+d.For())
		}
	}
	for _, f := range n.Sides {
		add(f.Back, short(f.Name), "switches back from "+f.Step)
	}
	for _, r := range n.Ramps {
		add(r.Until, s.displayName(r.Site, r.Zone)+r.Address, "has all its clients back")
	}
	if n.Isolation != nil {
		add(n.Isolation.Until, "Unreachable nodes", "will be marked down")
	}
	return list
}

// prolongs reports whether other keeps everything drained that d drains, at the moment when d ends.
func prolongs(other, d *control.Drain) bool {
	// A drain without a zone applies to all zones, and a drain without an owner to all steered names.
	coversZone := other.Zone == "" || other.Zone == d.Zone
	coversOwner := other.Owner == "" || other.Owner == d.Owner
	if other.Name != d.Name || !coversZone || !coversOwner {
		return false
	}
	hasBegun := !other.From.After(d.Until)
	endsLater := other.Until.IsZero() || other.Until.After(d.Until)
	return hasBegun && endsLater
}

// noteExpiry notes when the old answers with a subject expire, if that is known.
func noteExpiry(s *survey, m *impact, subject string) {
	if m.endsWithCaches(s.Now) {
		s.expiries = append(s.expiries, control.Event{
			At: m.expires, When: s.clock.timeOfDay(s.clock.roundUp(m.expires)), Subject: "Old answers", Text: "with " + subject + " expire",
		})
	}
}
