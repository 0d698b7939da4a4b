package traffic

import (
	"bytes"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
)

func TestFailbackUsage(t *testing.T) {
	for _, args := range [][]string{{"failback"}, {"failback", "a", "b"}} {
		var stdout, stderr bytes.Buffer
		if code := geodns(args, &stdout, &stderr); code != cli.ExitUsage ||
			!strings.Contains(stderr.String(), "specify one name with a failover policy, such as www.example.org") {
			t.Errorf("geodns %q: code %d, %q", args, code, &stderr)
		}
	}
}
