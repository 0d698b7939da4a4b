package geography

import (
	"fmt"
	"sync"
	"time"
	"weak"

	"geodns/internal/geo"
	"geodns/internal/geo/builtin"
)

// identity caches the text for one table.
type identity struct {
	mu   sync.Mutex
	of   weak.Pointer[geo.Table]
	text string
}

// Identity returns a short text that is the same on servers with the same data: the date of the
// database, and with files also a digest. It does not load the built-in data.
func (g *Data) Identity() string {
	t := g.Loaded()
	if t == nil || !g.Config().Geo.HasFiles() {
		about, _ := builtin.Metadata() // the embedded data is valid
		return "built-in " + about.Date.UTC().Format(time.DateOnly)
	}
	g.identity.mu.Lock()
	defer g.identity.mu.Unlock()
	if g.identity.of.Value() != t {
		base := "files"
		for _, s := range t.Describe() {
			if s.Source == geo.BuiltIn {
				s.Type = "built-in"
			} else if !s.Source.IsDatabase() {
				continue // the date of a text file differs between servers
			}
			base = fmt.Sprintf("%.40s %s", s.Type, s.Built.UTC().Format(time.DateOnly))
			break
		}
		g.identity.of, g.identity.text = weak.Make(t), fmt.Sprintf("%s (%08x)", base, t.Digest())
	}
	return g.identity.text
}
