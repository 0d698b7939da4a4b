package snapshot

import (
	"fmt"
	"slices"
	"strings"
)

// SiteLabel returns the label of the site that has a display name (name=), limited to a zone unless
// that is empty. Labels take precedence, and anything else is returned unchanged.
func (snap *Snapshot) SiteLabel(zone, name string) (string, error) {
	var labels []string
	in := func(declaring string) bool {
		return zone == "" || strings.EqualFold(strings.TrimSuffix(zone, ".")+".", declaring)
	}
	for z := range snap.Zones.Each {
		if z.Steering == nil {
			continue
		}
		for _, n := range z.Steering.Nodes {
			if in(n.Zone) && strings.EqualFold(n.Name, name) {
				return name, nil
			}
		}
		for _, s := range z.Steering.Sites {
			switch {
			case !in(s.Zone) || name == "":
			case strings.EqualFold(s.Name, name):
				return name, nil
			case strings.EqualFold(s.DisplayName, name) && !slices.Contains(labels, s.Name):
				labels = append(labels, s.Name)
			}
		}
	}
	slices.Sort(labels)
	switch len(labels) {
	case 0:
		return name, nil
	case 1:
		return labels[0], nil
	}
	return "", fmt.Errorf("several sites are named %q; use one of their labels: %s", name, strings.Join(labels[:min(len(labels), 8)], ", "))
}
