package daemon

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	"geodns/internal/change/publish"
	"geodns/internal/change/transfer"
	"geodns/internal/change/transfer/notify"
	"geodns/internal/change/update"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
)

// rules holds the configured permissions and zone settings.
type rules struct {
	all   *zoneRules            // default for zones without a matching entry
	zones map[string]*zoneRules // by apex
	below map[string]*zoneRules // wildcards, by their parent name
	// primaries lists the primaries of each secondary zone, by apex.
	primaries map[string][]config.Primary
	notify    []notify.Peer
	// notifyNS is true if a zone's own name servers are also notified.
	notifyNS bool
	// listed holds the configured secondary zones and the produced catalog, which files can't
	// override. It excludes catalog members.
	listed map[string]bool
	// shares is true if transfers are allowed, so drains and failover decisions must be published
	// as _state records.
	shares bool
}

// zoneRules holds the settings of one or more zones.
type zoneRules struct {
	transfer.Zone
	strict bool // the serial comes from the file
	sealed bool // generate a ZONEMD record
}

// zone returns the settings for apex, falling back to the closest wildcard entry. It does not
// allocate.
func (r *rules) zone(apex []byte) *zoneRules {
	z := r.zones[string(apex)]
	for z == nil && len(apex) > 1 {
		apex = apex[1+int(apex[0]):]
		z = r.below[string(apex)]
	}
	return cmp.Or(z, r.all)
}

// secondary reports whether apex is a secondary zone.
func (r *rules) secondary(apex []byte) bool { return len(r.zone(apex).Primaries) > 0 }

// primary returns the first primary of a zone, or zero for a local zone.
func (r *rules) primary(apex string) netip.AddrPort {
	if list := r.primaries[apex]; len(list) > 0 {
		return list[0].Addr
	}
	return netip.AddrPort{}
}

// lends reports whether policies in one zone (to) may use names from another (apex). Answers reveal
// the contents of apex, so a secondary zone may only do so if apex is shared, or if one of its
// primaries also serves apex or is allowed to transfer it.
func (r *rules) lends(apex, to []byte) bool {
	from, own := r.primaries[string(to)], r.primaries[string(apex)]
	return len(from) == 0 || r.zone(apex).Shared || slices.ContainsFunc(from, func(p config.Primary) bool {
		allowed, strip := r.all.Allows(p.Addr.Addr(), p.Key)
		return allowed && !strip || slices.ContainsFunc(own, func(o config.Primary) bool {
			return o.Addr.Addr() == p.Addr.Addr() || o.Key != "" && o.Key == p.Key
		})
	})
}

// lists reports whether apex is in r.listed. r is nil when reading files without a server.
func (r *rules) lists(apex string) bool { return r != nil && r.listed[apex] }

func (r *rules) treatment(apex []byte) publish.ZoneSettings {
	z := r.zone(apex)
	return publish.ZoneSettings{Copy: r.secondary(apex), Primary: r.primary(string(apex)), Updates: z.Updates != nil, Strict: z.strict, Sealed: z.sealed}
}

func rulesOf(cfg *config.Config, secondaries []config.Secondary) (*rules, error) {
	r := &rules{zones: map[string]*zoneRules{}, below: map[string]*zoneRules{}, listed: map[string]bool{}, primaries: map[string][]config.Primary{}}
	var allow []transfer.Peer
	for _, p := range cfg.Transfer.Allow {
		allow = append(allow, transfer.Peer{Prefix: p.Prefix, Key: p.Key, Strip: p.Strip})
	}
	r.all = &zoneRules{Zone: transfer.Zone{Allow: allow, Deciders: cfg.Transfer.Decisions}}
	r.shares, r.notifyNS = len(allow) > 0, cfg.Transfer.NotifyNS
	for _, t := range cfg.Transfer.Notify {
		r.notify = append(r.notify, notify.Peer{Addr: netip.AddrPortFrom(t.Addr.Addr().Unmap(), t.Addr.Port()), Key: t.Key})
	}
	for _, s := range slices.Concat(cfg.Secondary, cfg.Catalog.Consume) {
		r.listed[apexOf(s.Zone)] = true
	}
	if cfg.Catalog.Produce != "" {
		r.listed[apexOf(cfg.Catalog.Produce)] = true
		r.zones[apexOf(cfg.Catalog.Produce)] = r.all // exempt the generated catalog from wildcard entries
	}
	for i := range cfg.ZoneList {
		if err := r.addEntry(&cfg.ZoneList[i]); err != nil {
			return nil, err
		}
	}
	r.addSecondaries(secondaries)
	return r, nil
}

// addEntry adds an entry from the "zone" section.
func (r *rules) addEntry(z *config.Zone) (err error) {
	t := &zoneRules{Zone: transfer.Zone{Allow: r.all.Allow, Deciders: r.all.Deciders, Shared: z.Shared}, strict: z.Serial == config.SerialStrict, sealed: z.ZONEMD}
	switch name, wildcard := z.Wildcard(); {
	case !wildcard:
		r.zones[apexOf(name)] = t
	case name == ".":
		r.all = t
	default:
		r.below[apexOf(name)] = t
	}
	if len(z.Updates) > 0 && !r.listed[apexOf(z.Name)] {
		t.Updates, err = grantsOf(z, []byte(apexOf(z.Name)))
	}
	return err
}

// addSecondaries overrides the settings of secondary zones, which accept neither updates nor
// failover decisions. Consecutive zones with the same settings, such as catalog members, share one
// zoneRules.
func (r *rules) addSecondaries(list []config.Secondary) {
	var z *zoneRules
	for i, s := range list {
		apex := apexOf(s.Zone)
		if shared := r.zone([]byte(apex)).Shared; i == 0 || shared != z.Shared || !slices.Equal(s.Primaries, list[i-1].Primaries) {
			z = &zoneRules{Zone: transfer.Zone{Allow: r.all.Allow, Shared: shared}}
			for _, p := range s.Primaries {
				z.Primaries = append(z.Primaries, p.Addr.Addr())
				z.PrimaryKeys = append(z.PrimaryKeys, p.Key)
			}
		}
		r.zones[apex], r.primaries[apex] = z, s.Primaries
	}
}

// apexOf returns the wire form of a validated name.
func apexOf(name string) string {
	apex, err := zonefile.ParseNameLower(name, []byte{0})
	if err != nil {
		return ""
	}
	return string(apex)
}

// grantsOf returns a zone's update permissions by key.
func grantsOf(z *config.Zone, apex []byte) (map[string]update.Grants, error) {
	all := map[string]update.Grants{}
	for _, u := range z.Updates {
		g := update.Grant{Steering: u.Steering}
		for _, text := range u.Names {
			p, err := update.ParsePattern(text, apex, zonefile.ParseNameLower)
			if err != nil {
				return nil, errors.New("zone." + z.Name + "updates.names: " + err.Error())
			}
			g.Names = append(g.Names, p)
		}
		for _, text := range u.Types {
			t, err := zonefile.ParseType(text)
			if err != nil {
				return nil, errors.New("zone." + z.Name + "updates.types: " + err.Error())
			}
			g.Types = append(g.Types, t)
		}
		all[u.Key] = append(all[u.Key], g)
	}
	return all, nil
}
