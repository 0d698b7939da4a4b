package publish

import (
	"errors"
	"math"
	"strings"
	"testing"
)

func TestAdmit(t *testing.T) {
	kinds := strings.Fields("update rollback revert file restore export state signatures serial full-transfer")
	for _, tt := range []struct {
		name    string
		in      situation
		refused string
	}{
		{"a writing primary", situation{}, ""},
		{"a starting primary", situation{Standing: Standing{NoEdits: true}}, "update rollback revert file restore export"},
		{"a switchover", situation{Standing: Standing{NoEdits: true, NoVersions: true}}, strings.Join(kinds, " ")},
		{"a diverged zone", situation{diverged: errors.New("diverged")}, "update rollback revert file"},
		{"a held file", situation{held: true}, "file export"},
		{"a secondary with the next serial", situation{ceiling: Ceiling{Reached: true}}, "state signatures full-transfer"},
		{"a member far ahead", situation{ceiling: Ceiling{MemberAhead: true}}, "state"},
	} {
		var refused []string
		for k := range KindFullTransfer + 1 {
			if admit(k, tt.in) != nil {
				refused = append(refused, kinds[k])
			}
		}
		if got := strings.Join(refused, " "); got != tt.refused {
			t.Errorf("%s: admit refuses %q, want %q", tt.name, got, tt.refused)
		}
	}
}

func TestFloor(t *testing.T) {
	n := func(serial uint32) *uint32 { return &serial }
	for _, tt := range []struct {
		name string
		used serials
		want uint32
	}{
		{"the last version", serials{last: n(10)}, 11},
		{"a secondary", serials{last: n(10), secondary: n(20), retired: n(15)}, 21},
		{"a serial that was never stored", serials{retired: n(30)}, 31},
		{"a takeover", serials{last: n(10), secondary: n(12), takeovers: 1}, 100_012},
		{"very many takeovers", serials{last: n(10), takeovers: 50_000}, 100_000_010},
		{"the end of the range", serials{last: n(math.MaxUint32), secondary: n(2)}, 3},
	} {
		if got := tt.used.floor(); got != tt.want {
			t.Errorf("%s: floor() = %d, want %d", tt.name, got, tt.want)
		}
	}
}
