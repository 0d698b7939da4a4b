package commandrelay

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTicketAdmitsOneCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Options{})
		check := func(what string, x exchange, number uint64, want bool) {
			t.Helper()
			if got := r.redeem(x, number); got != want {
				t.Errorf("%s: admitted is %t, want %t", what, got, want)
			}
		}
		x := exchange{"ns2", 1}
		check("no ticket", x, 0, false)
		number := r.issue(x)
		check("another server", exchange{"ns3", 1}, number, false)
		check("the command", x, number, true)
		r.issue(x)
		check("a replay of both letters", x, number, false)

		late := exchange{"ns2", 2}
		lateNumber := r.issue(late)
		time.Sleep(patience + time.Second)
		check("a delayed command", late, lateNumber, false)
		r.issue(x)
		check("a later replay of both letters", x, number, false)
	})
}
