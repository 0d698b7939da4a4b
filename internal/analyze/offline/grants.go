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
