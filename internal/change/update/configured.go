package update

import (
	"errors"

	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// GrantsOf returns a zone's update permissions by key.
func GrantsOf(z *config.Zone, apex wire.Domain) (map[string]Grants, error) {
	all := map[string]Grants{}
	for _, u := range z.Updates {
		g := Grant{Steering: u.Steering, ACME: u.ACME}
		if u.ACME {
			g.Types = []wire.Type{wire.TypeTXT}
		}
		for _, text := range u.Names {
			p, err := ParsePattern(text, []byte(apex), zonefile.ParseNameLower)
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
