package admin

import (
	"cmp"
	"fmt"
	"sync"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/files"
	"geodns/internal/service/primary"
	"geodns/internal/service/secondary"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// ZoneReader describes the zones, wherever they come from.
type ZoneReader struct {
	Settings  *settings.Current
	Snapshot  *snapshot.Current
	Publisher *publish.Publisher
	Primary   *primary.Primary
	Secondary *secondary.Secondary
	Files     *files.Loader

	mu      sync.Mutex
	records snapshot.Summaries[int]
}

// Zones returns the named zones, or all zones if names is empty. Zones with files come first.
func (zr *ZoneReader) Zones(names []string) ([]control.Zone, error) {
	if len(names) == 0 {
		return zr.zonesNamed(""), nil
	}
	out := []control.Zone{}
	for _, name := range names {
		apex, err := zonefile.ParseNameLower(name, []byte{0})
		if err != nil {
			return nil, fmt.Errorf("%q is not a valid zone name: %w", name, err)
		}
		zones := zr.zonesNamed(wire.Domain(apex))
		if len(zones) == 0 {
			return nil, &control.NotServedError{Zone: wire.NameString(apex)}
		}
		out = append(out, zones...)
	}
	return out, nil
}

// zonesNamed returns the zones at apex, or all zones if apex is "".
func (zr *ZoneReader) zonesNamed(apex wire.Domain) []control.Zone {
	shown := apex.String()
	want := func(other wire.Domain) bool { return apex == "" || apex == other }
	copied := zr.Settings.Zones().Lists(apex)
	list := zr.Files.ZoneList(func(s *zonedir.State) bool { return apex == "" || (s.Zone == shown && !copied) })
	list = append(list, zr.Secondary.Zones(want)...)
	if apex == "" || len(list) == 0 {
		list = append(list, zr.generatedZones(list, want)...)
	}
	return zr.withNotified(list)
}

// zonesIn returns the status of the named zones.
func (zr *ZoneReader) zonesIn(names map[string]bool) []control.Zone {
	apexes := map[wire.Domain]bool{}
	for name := range names {
		apexes[zonefile.Apex(name)] = true
	}
	want := func(apex wire.Domain) bool { return apexes[apex] }
	list := append(zr.Files.ZoneList(func(s *zonedir.State) bool { return names[s.Zone] }), zr.Secondary.Zones(want)...)
	return zr.withNotified(append(list, zr.generatedZones(list, want)...))
}

// withNotified adds the state of NOTIFY to the zones in list.
func (zr *ZoneReader) withNotified(list []control.Zone) []control.Zone {
	for i := range list {
		if list[i].Name != "" {
			list[i].Notified = zr.Primary.NotifyStatus(zonefile.Apex(list[i].Name))
		}
	}
	return list
}

// generatedZones returns the generated zones selected by want. These are the produced catalog,
// and zones that a promoted server has no file for.
func (zr *ZoneReader) generatedZones(known []control.Zone, want func(apex wire.Domain) bool) []control.Zone {
	names := make(map[string]bool, len(known))
	for i := range known {
		names[known[i].Name] = true
	}
	out := []control.Zone{}
	for s := range zr.Snapshot.Load().Zones.Each {
		apex, name := s.Domain(), wire.NameString(s.Apex())
		if names[name] || !want(apex) {
			continue
		}
		z := control.Zone{Name: name, State: control.StateServing, Findings: []control.Finding{}}
		if have := zr.Publisher.Serving(apex); have != nil {
			z.Serial, z.Records = have.Serial(), have.Records()
			out = append(out, z)
		}
	}
	return out
}

// Records counts the records of the served zones, except for the produced catalog.
func (zr *ZoneReader) Records() (sum int) {
	zr.mu.Lock()
	defer zr.mu.Unlock()
	add := func(n *int, s *snapshot.Served) {
		if s != nil && s.Zone != nil {
			*n += s.Zone.Records()
		}
	}
	zones, catalog := zr.Snapshot.Load().Zones, 0
	for n := range zr.records.Each(zones, add) {
		sum += *n
	}
	if name := cmp.Or(zr.Settings.Config().Catalog.Produce, zr.Settings.Config().Fleet.Catalog); name != "" {
		add(&catalog, zones.Named(zonefile.Apex(name)))
	}
	return sum - catalog
}
