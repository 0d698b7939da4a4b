package offline

import (
	"strings"

	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
	"geodns/internal/dns/zonefile"
)

// describeErrors returns a line for each of the first errors. An error that many zones have gets one line.
func (v *Version) describeErrors(list []zonefile.Finding) string {
	groups := fold.ByDomain(list, func(f zonefile.Finding) (string, string) { return f.Zone, f.Pos.File + ": " + f.Text() })
	var lines []string
	for _, g := range groups[:min(len(groups), humanize.MaxListed)] {
		lines = append(lines, humanize.Text(g.Annotate(v.Display(g.First().String()))))
	}
	return strings.Join(lines, "\n")
}
