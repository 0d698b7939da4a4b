package advice

import (
	"slices"
	"testing"

	"geodns/internal/dns/steertxt"
	"geodns/internal/steer"
)

func TestDefaultsOfVersion2AreNoNewerFeatures(t *testing.T) {
	for _, tt := range []struct {
		check, node  string
		want         []string
		wantVersion2 bool
	}{
		{"v=check1; type=http; flaky=out", "v=node1; addr=192.0.2.1; probe=192.0.2.2; probe-addr=yes", []string{"flaky=", "probe-addr=yes"}, false},
		{"v=check2; type=http", "v=node2; addr=192.0.2.1; probe=192.0.2.2", nil, true},
	} {
		check, _ := steertxt.ParseCheck([]byte(tt.check), steertxt.Origin{})
		node, _ := steertxt.ParseNode([]byte(tt.node), steertxt.Origin{})
		p := &steer.Program{Checks: []steer.Check{{Check: check}}, Nodes: []steer.Node{{Node: node}}}
		if got := NewerFeatures(p); !slices.Equal(got, tt.want) {
			t.Errorf("NewerFeatures with %q = %q, want %q", tt.check, got, tt.want)
		}
		if got := NeedsVersion2(p); got != tt.wantVersion2 {
			t.Errorf("NeedsVersion2 with %q = %t, want %t", tt.check, got, tt.wantVersion2)
		}
	}
}
