package status

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
)

func TestAwaitSafe(t *testing.T) {
	type status = control.Status
	always := func(edit func(*status)) func(*status, time.Duration) error {
		return func(s *status, _ time.Duration) error { edit(s); return nil }
	}
	pushed := func(s *status) *control.RoleServer {
		s.Role.Takeover = &control.Takeover{Protected: true}
		primary, member := &s.Role.Servers[0], &s.Role.Servers[1]
		primary.Ready, primary.Commit = control.ReadyPrimary, "bbbbbbbbbb"
		member.Ready, member.Commit, member.Checkout = control.ReadyNo, "aaaaaaaaaa", control.MatchDiffers
		return member
	}
	for _, c := range []struct {
		name string
		edit func(s *status, elapsed time.Duration) error
		want string
	}{
		{"well", always(func(*status) {}), "<nil> after 6s"},
		{"no fleet.servers", always(func(s *status) { s.Role = nil }), "requires fleet.servers, which this server does not have after 0s"},
		{"stopping", always(func(s *status) { s.Fleet.Stopped = []control.FleetStop{{Name: "ns2"}} }), "ns2 was stopped, and is not back yet after 1m0s"},
		{"waiting primary", always(func(s *status) { s.Role.Servers[0].Phase = "gathering" }), "the primary ns1 does not accept changes"},
		{"other term", always(func(s *status) { s.Role.Servers[1].Phase = "" }), "ns2 does not follow the primary ns1"},
		{"behind", always(func(s *status) { s.Role.Servers[1].InSync = false }), "ns2 is not in sync"},
		{"uncopied keys", always(func(s *status) { s.Role.Servers[0].SendsKeys = true }), "ns1 has DNSSEC keys or states"},
		{"unprotected", always(func(s *status) { s.Role.Takeover = &control.Takeover{WhyNot: "no standby"} }), "not protected: no standby"},
		{
			"not pulled", always(func(s *status) { pushed(s) }),
			"ns1 could not hand over its role yet: ns2 has commit aaaaaaaa, but ns1 has bbbbbbbb; wait for the next pull",
		},
		{"pulls later", func(s *status, elapsed time.Duration) error {
			if pushed(s); elapsed >= 40*time.Second {
				s.Role.Servers[1].Ready = control.ReadyYes
			}
			return nil
		}, "<nil> after 40s"},
		{"other configuration", always(func(s *status) {
			pushed(s).Standby = control.Standby{Checkout: control.MatchSame, Config: control.MatchDiffers}
			s.Role.Servers[1].Why = "its configuration differs in api"
		}), "<nil> after 6s"},
		{"not pulled, without fleet.etcd", always(func(s *status) { pushed(s); s.Role.Takeover = nil }), "<nil> after 6s"},
		{"has just crashed", func(s *status, elapsed time.Duration) error {
			s.Role.Servers[1].Heard = elapsed <= 3*time.Second
			return nil
		}, "ns2 is not heard"},
		{"often changed", func(s *status, elapsed time.Duration) error {
			s.Role.Servers[1].InSync = elapsed%(2*time.Second) != 0
			return nil
		}, "<nil> after 6.5s"},
		{"starts at the last moment", func(_ *status, elapsed time.Duration) error {
			if elapsed < time.Minute {
				return errors.New("no socket")
			}
			return nil
		}, "<nil> after 1m6s"},
		{"wrong token", func(*status, time.Duration) error { return &control.Refusal{Status: 401, Text: "wrong token"} }, "after 0s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			_, err := awaitSafe(t.Context(), time.Minute, func(context.Context) (status, error) {
				s := status{Fleet: &control.Fleet{}, Role: &control.Role{Self: "ns1", Primary: "ns1", Term: 1, Servers: []control.RoleServer{
					{Name: "ns1", Heard: true, Phase: "writing", InSync: true}, {Name: "ns2", Heard: true, Phase: "following", InSync: true},
				}}}
				err := c.edit(&s, time.Since(start))
				return s, err
			}, func(error) {})
			if got := fmt.Sprint(err, " after ", time.Since(start)); !strings.Contains(got, c.want) {
				t.Errorf("%s: got %q, want %q", c.name, got, c.want)
			}
		})
	}
}
