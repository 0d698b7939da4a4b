package report

import (
	"bytes"
	"net/netip"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// Offer is something that a rule can send clients to: an address, a host, or a site's CNAME.
type Offer struct {
	Addr netip.Addr
	Host []byte // wire form
	Site string // the label of the site that Host stands for, if any
	// Out is set if no answer includes it at the moment. Checked is set if it passes health checks.
	Out, Checked bool
}

// Offers returns what a rule's answers of one type can point to, for any client. In doubt, it counts
// a record as offered.
func Offers(c *steer.Chooser, m *steer.Inputs, r *steer.Rule, census *Census) (list []Offer) {
	checked := func(x *steer.Member) bool {
		isOnlyDrained := census.Stage == steer.AsIfUndrained && x.Health() != steer.Down
		return len(r.Spec.Check) > 0 && (census.Stage.IsLive() || census.Spread || isOnlyDrained)
	}
	switch r.Kind() {
	case steer.Aliases:
		return aliasOffers(c, m, r, census, checked)
	case steer.Addresses:
		return addressOffers(c, m, r, census, checked)
	}
	for _, x := range m.Members(r, census.Type) {
		out := census.Stage == steer.Nothing || !census.offers(&x)
		list = append(list, Offer{Host: x.WireHost(), Out: out, Checked: checked(&x) && !x.Foreign})
	}
	return list
}

// offers reports whether a record's health and drains allow it in answers.
func (c *Census) offers(x *steer.Member) bool {
	return x.At(c.offered) == steer.Eligible || x.Standing(steer.Normal).Widens()
}

func addressOffers(c *steer.Chooser, m *steer.Inputs, r *steer.Rule, census *Census, checked func(*steer.Member) bool) (list []Offer) {
	f, _ := steer.FamilyOf(census.Type)
	members := m.Members(r, census.Type)
	dead, someStranded := strandedOffers(r, members)
	var active []netip.Addr
	if r.FailsOver() {
		_, active = Answers(m.LiveProgram, r, f, m.Verdicts, c)
	}
	for i := range members {
		x := &members[i]
		in := census.Stage.HasOwnRecords() && census.offers(x)
		if r.FailsOver() {
			// A standby gets clients only if the active step can shed some.
			getsShedClients := in && r.Spreads() && census.Stage.IsLive()
			in = slices.Contains(active, x.Addr) || getsShedClients
		}
		list = append(list, Offer{Addr: x.Addr, Out: !in && !slices.Contains(dead, x), Checked: checked(x) && in})
	}
	if census.Stage == steer.LastResort || someStranded {
		records, host := r.Last(f)
		for data := range wire.Records(records) {
			a, _ := netip.AddrFromSlice(data)
			list = append(list, Offer{Addr: a})
		}
		if host != nil {
			list = append(list, Offer{Host: host})
		}
	}
	return list
}

// aliasOffers returns the hosts of a steered CNAME: its members, its last resort, and the zone's ordinary CNAME.
func aliasOffers(c *steer.Chooser, m *steer.Inputs, r *steer.Rule, census *Census, checked func(*steer.Member) bool) (list []Offer) {
	var t steer.Trace
	all := *m
	all.NoClient = true
	active, res := c.Alias(&all, r, &t)
	members := m.Members(r, wire.TypeCNAME)
	dead, someStranded := strandedOffers(r, members)
	last, _ := r.Last(steer.V4)
	if host, _, ok := wire.NextRecord(last); ok && someStranded {
		list = append(list, Offer{Host: host})
	}
	// Clients of unknown location get the ordinary CNAME, unless something gives them a site.
	hasDefault := r.Default() != steer.NoSite || (r.Map() != nil && r.Map().Fallback != 0)
	unplaced := len(r.Spec.CNAMEs) > 0 && r.Ranks() && !hasDefault
	var fallback []byte
	if res.Stage == steer.LastResort {
		fallback, _, _ = wire.NextRecord(active)
	} else if (res.Stage.HasOwnRecords() && active == nil) || unplaced {
		fallback = m.Zone().Set(slices.Concat(r.Owner, m.Zone().Apex()), wire.TypeCNAME).First()
	}
	if fallback != nil {
		list = append(list, Offer{Host: fallback})
	}
	for i := range members {
		x := &members[i]
		choosesHost := active != nil && res.Stage.HasOwnRecords()
		standby := r.FailsOver() && !slices.Contains(t.Candidates, uint16(i))
		in := choosesHost && !standby && census.offers(x)
		// Some clients still get a host that was not chosen, if it is also the fallback, or only=yes keeps them there.
		getsClientsAnyway := bytes.Equal(x.WireHost(), fallback) || slices.Contains(dead, x)
		out := !in && !getsClientsAnyway
		list = append(list, Offer{Host: x.WireHost(), Site: m.SiteName(r, x.SiteID), Out: out, Checked: checked(x) && in})
	}
	return list
}

// strandedOffers returns the records that stranded clients may get although they are not eligible,
// and whether there are such clients.
func strandedOffers(r *steer.Rule, members []steer.Member) (list []*steer.Member, some bool) {
	groups := stranded(r, members)
	for _, group := range groups {
		undrained := slices.DeleteFunc(slices.Clone(group), func(x *steer.Member) bool { return x.At(steer.AsIfLive) != steer.Eligible })
		if len(undrained) > 0 {
			group = undrained
		}
		if r.Spec.Empty.KeepsRecords() {
			list = append(list, group...)
		}
	}
	return list, groups != nil
}
