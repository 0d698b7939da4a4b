package offline

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"geodns/internal/change/update"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
)

// noteUselessGrants returns a note for each grant that can match no name, in any of the zones that have it.
func noteUselessGrants(cfg *config.Config, served iter.Seq[wire.Domain]) (notes []string) {
	useful := map[string]bool{} // by the note that the grant would get
	for apex := range served {
		entry := cfg.SettingsOf(apex.String())
		for _, u := range entry.Updates {
			byKey, _ := update.GrantsOf(&config.Zone{Updates: []config.Updates{u}}, apex) // the configuration has been validated
			for _, g := range byKey[u.Key] {
				note := describeUselessGrant(&u)
				useful[note] = useful[note] || !g.CoversNoName([]byte(apex))
			}
		}
	}
	for note, isUseful := range useful {
		if !isUseful {
			notes = append(notes, note)
		}
	}
	slices.Sort(notes)
	return notes
}

func describeUselessGrant(u *config.Updates) string {
	remedy := `steering records also need "steering: true"`
	if u.ACME {
		remedy = `with "acme: true", list the names of the challenges, such as _acme-challenge.www or "*.www"`
	}
	return fmt.Sprintf("the grant of the names [%s] to the key %s allows no update; %s", strings.Join(u.Names, ", "), u.Key, remedy)
}

// noteReplacedGrants returns a note for each entry whose own grants leave out a wildcard's key for ACME challenges.
// That shows only weeks later, when a certificate is renewed.
func noteReplacedGrants(cfg *config.Config) (notes []string) {
	for _, entry := range cfg.ZoneList {
		for _, lost := range cfg.SettingsAbove(entry.Name).Updates {
			sameKey := func(u config.Updates) bool { return u.Key == lost.Key }
			mayAddChallenges := lost.ACME || slices.ContainsFunc(lost.Names, func(n string) bool { return strings.Contains(n, "_acme-challenge") })
			if mayAddChallenges && len(entry.Updates) > 0 && !slices.ContainsFunc(entry.Updates, sameKey) {
				notes = append(notes, fmt.Sprintf("the key %s cannot renew the certificates of %s, whose own updates: list "+
					"replaces that of the wildcard; if it should, repeat its grant there", lost.Key, entry.Name))
			}
		}
	}
	return slices.Compact(notes)
}
