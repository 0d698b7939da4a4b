package admin

import (
	"testing"

	"geodns/internal/control"
)

// The warning promises keys only if there is another signer.
func TestCanGetKeys(t *testing.T) {
	for _, c := range []struct{ self, other, want bool }{{true, true, true}, {true, false, false}, {false, true, false}} {
		r := &control.Role{Self: "ns1", Servers: []control.RoleServer{{Name: "ns1", Signer: c.self}, {Name: "ns2", Signer: c.other}}}
		if got := canGetKeys(r); got != c.want {
			t.Errorf("canGetKeys(%+v) = %t, want %t", c, got, c.want)
		}
	}
}
