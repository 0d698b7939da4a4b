package member

import (
	"maps"
	"slices"
	"testing"
	"time"

	"geodns/internal/cluster/fleet"
	"geodns/internal/service/changeguard"
)

// racingCarrier receives the packet next right after the first read.
type racingCarrier struct {
	values map[string][]fleet.Shared
	next   map[string]string
}

func (c *racingCarrier) Share(string, map[string][]byte) {}

func (c *racingCarrier) Shared(string) map[string][]fleet.Shared {
	before := maps.Clone(c.values)
	c.receive(c.next)
	return before
}

func (c *racingCarrier) receive(packet map[string]string) {
	for key, value := range packet {
		c.values[key] = []fleet.Shared{{Server: "ns1", Value: []byte(value), At: time.Now()}}
	}
}

func TestPacketDuringCollectDoesNotMixLists(t *testing.T) {
	const a, b = `{"text":"a"}`, `{"text":"b"}`
	for _, tt := range []struct {
		first, next map[string]string
		want        []string
	}{
		{map[string]string{"count": "2", "0": a, "1": b}, map[string]string{"count": "1", "0": b}, []string{"a", "b"}},
		{map[string]string{"count": "1", "0": b}, map[string]string{"count": "2", "0": a, "1": b}, []string{"b"}},
	} {
		c := &racingCarrier{values: map[string][]fleet.Shared{}, next: tt.next}
		c.receive(tt.first)
		n := &notices{last: map[string][]changeguard.Notice{}}
		n.collect(c)
		var got []string
		for _, notice := range n.last["ns1"] {
			got = append(got, notice.Text)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("with %v followed by %v, the notices are %q, want %q", tt.first, tt.next, got, tt.want)
		}
	}
}
