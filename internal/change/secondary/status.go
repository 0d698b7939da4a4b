package secondary

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/change/transfer/refresh"
	"geodns/internal/dns/wire"
	"geodns/internal/server/control"
)

// Reasons lists the secondary zones that can't be served.
func (sec *Secondary) Reasons() (reasons []string) {
	more := 0
	for _, s := range sec.refresher.Status() {
		state := copyState(&s)
		if state == control.StateServing {
			continue
		}
		if len(reasons) == plain.MaxListed {
			more++
			continue
		}
		text := "zone " + wire.NameString(s.Apex) + " has not been transferred from its primaries yet"
		if state == control.StateExpired {
			text = "zone " + wire.NameString(s.Apex) + " has expired: no successful refresh since " + s.LastOK.UTC().Format(time.RFC3339)
			if s.LastOK.IsZero() {
				text = "zone " + wire.NameString(s.Apex) + " has expired: no successful refresh since startup"
			}
		}
		if s.LastError != "" {
			text += ": " + s.LastError
		}
		reasons = append(reasons, text)
	}
	if more > 0 {
		reasons = append(reasons, fmt.Sprintf("%d more secondary zones have expired or have not been transferred yet", more))
	}
	return reasons
}

// RefreshWarning returns a warning about served secondary zones that are failing to refresh, or "" if
// there are none. If lost is true, it covers zones whose primary is considered lost; otherwise it
// covers the rest.
func (sec *Secondary) RefreshWarning(now time.Time, lost bool) string {
	n, since := 0, time.Time{}
	var first refresh.State // first to expire
	for _, s := range sec.refresher.Status() {
		if !s.Held || s.LastError == "" || s.Lost != lost {
			continue
		}
		at := s.LastOK
		if at.IsZero() {
			at = sec.Started
		}
		if n++; n == 1 || at.Before(since) {
			since = at
		}
		if n == 1 || s.Expires.Before(first.Expires) {
			first = s
		}
	}
	if n == 0 {
		return ""
	}
	means := ""
	if lost {
		means = ", so the primary is considered lost"
	}
	return fmt.Sprintf("%s not refreshed for %s%s; the first to expire is %s, in %s: %s",
		plain.Count(n, "zone"), plain.Age(now.Sub(since)), means, wire.NameString(first.Apex), plain.Age(first.Expires.Sub(now)), first.LastError)
}

// CatalogReasons lists the catalogs whose newest version was refused.
func (sec *Secondary) CatalogReasons() (reasons []string) {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	for apex, c := range sec.catalogs {
		if c.held != nil {
			reasons = append(reasons, "catalog "+wire.NameString([]byte(apex))+" was not updated: "+c.held.Error())
		}
	}
	slices.Sort(reasons)
	return reasons
}

// Warnings lists skipped catalog members, and zones that fail to refresh.
func (sec *Secondary) Warnings(now time.Time) (list []string) {
	sec.mu.Lock()
	for _, c := range sec.catalogs {
		list = append(list, c.skipped[:]...)
	}
	sec.mu.Unlock()
	slices.Sort(list)
	list = append(list, sec.RefreshWarning(now, true), sec.RefreshWarning(now, false))
	return slices.DeleteFunc(list, func(text string) bool { return text == "" })
}

// Zones returns the status of the secondary zones selected by want.
func (sec *Secondary) Zones(want func(apex []byte) bool) []control.Zone {
	out := []control.Zone{}
	for _, s := range sec.refresher.Status() {
		if !want(s.Apex) {
			continue
		}
		z := control.Zone{Name: wire.NameString(s.Apex), State: copyState(&s), Findings: []control.Finding{}, Serial: s.Serial, Copy: copyInfo(&s)}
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
		Kind: s.Kind, Confirmed: s.LastOK, LastAttempt: s.LastTry, Next: s.Next, Expires: s.Expires,
		Behind: s.Behind, Seen: s.SeenSerial, Lost: s.Lost, Error: s.LastError, Warning: s.Warning,
	}
	if s.Primary != (netip.AddrPort{}) {
		c.Primary = s.Primary.String()
	}
	return c
}
