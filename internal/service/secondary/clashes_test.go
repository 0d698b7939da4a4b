package secondary

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/service"
)

// Regression: the limit was skipped if the first zone beyond it had clashed before.
func TestClashesKeepTheLogLimit(t *testing.T) {
	var log strings.Builder
	sec := &Secondary{Parts: &service.Parts{Log: slog.New(slog.NewTextHandler(&log, nil))}}
	var now catalog.Ownership
	for range 2 {
		for range humanize.MaxListed + 1 {
			now.Clashes = append(now.Clashes, wire.Domain(fmt.Sprintf("\x04%04d\x00", len(now.Clashes))))
		}
		sec.logClashes(now)
		if got := strings.Count(log.String(), "\n"); got != humanize.MaxListed {
			t.Errorf("%d zones in two catalogs gave %d log lines, want %d", len(now.Clashes), got, humanize.MaxListed)
		}
	}
}
