package geography

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/config"
	"geodns/tests/harness/suite"
)

func TestIdentity(t *testing.T) {
	suite.Slow(t)
	identity := func(lines ...string) string {
		cfg := config.Default()
		if len(lines) > 0 {
			cfg.Geo.Networks = filepath.Join(t.TempDir(), "networks.csv")
			if err := os.WriteFile(cfg.Geo.Networks, []byte("prefix,country\n"+strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		g, err := Open(cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return g.Identity()
	}
	builtIn, own := identity(), identity("10.1.0.0/16,DE", "fd00::/48,FR")
	if !strings.HasPrefix(builtIn, "built-in 20") || !strings.HasPrefix(own, builtIn+" (") {
		t.Errorf("built-in data: %q; with own networks: %q", builtIn, own)
	}
	if got := identity("fd00::/48,FR\r", "# moved", "10.1.0.0/16,DE"); got != own {
		t.Errorf("the same networks in another file are %q and %q", own, got)
	}
	for _, lines := range [][]string{{"10.1.0.0/16,AT", "fd00::/48,FR"}, {"10.1.0.0/16,DE", "fd00::/49,FR"}} {
		if identity(lines...) == own {
			t.Errorf("%q has the same identity as other networks", lines)
		}
	}
}
