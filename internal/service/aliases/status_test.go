package aliases

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/zonestore"
)

func (s *server) warns(texts ...string) {
	s.t.Helper()
	list := s.follower.Problems()
	for _, text := range texts {
		if len(list) != 1 || !strings.Contains(list[0].Text+"; "+list[0].Remedy, text) {
			s.t.Errorf("got %+v, want one problem with %q", list, text)
		}
	}
}

func TestGoneTargetListsItsNames(t *testing.T) {
	following(t, "old A 192.0.2.1\n", func(s *server) {
		s.vanishes()
		s.load("old ALIAS typo.cloud.example.\n")
		s.after(minInterval, "")
		s.warns("typo.cloud.example. of old.shop.test. is gone", "the last addresses stay until")
		if got := s.follower.Status(1).Targets[0].Addresses; len(got) != 1 || got[0] != "192.0.2.1" {
			s.t.Errorf("the status lists %v, but the name gets 192.0.2.1", got)
		}
		s.load("old A 192.0.2.1\nnew ALIAS other.cloud.example.\n")
		s.after(minInterval, "")
		s.warns("of new.shop.test. is gone", "no address of it is published")
	})
}

type allCopies struct{ publish.Rules }

func (allCopies) ZoneSettings(wire.Domain) publish.ZoneSettings {
	return publish.ZoneSettings{Copy: true}
}

func TestSecondaryReportsAGoneTarget(t *testing.T) {
	following(t, "www ALIAS lb.cloud.example.\n", func(primary *server) {
		s := startWith(primary.t, publish.Options{Rules: allCopies{}})
		transfer := func() {
			s.Install(primary.zone(), nil, zonestore.FromTransfer, "", nil)
			synctest.Wait()
		}
		primary.vanishes()
		primary.after(minInterval, "192.0.2.1")
		transfer()
		s.warns("lb.cloud.example. of shop.test., www.shop.test. is gone", "stay until", "on the primary")
		primary.resolves("192.0.2.2")
		primary.after(minInterval, "192.0.2.2")
		transfer()
		if list := s.follower.Problems(); list != nil || len(s.queries) > 0 {
			s.t.Errorf("problems %v, queries %v", list, s.queries)
		}
	})
}

// RFC 4074: some name servers ignore AAAA queries, and some answer them with NXDOMAIN.
func TestOneFamilyDeniesAndTheOtherFails(t *testing.T) {
	for name, c := range map[string]struct {
		failing uint16
		denial  Reply
		doubt   time.Duration
	}{
		"A NXDOMAIN":    {dns.TypeAAAA, Reply{NXDomain: true}, 0},
		"A NODATA":      {dns.TypeAAAA, Reply{}, 0},
		"AAAA NXDOMAIN": {dns.TypeA, Reply{NXDomain: true}, 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			following(t, "", func(s *server) {
				s.replies(func(t uint16) (Reply, error) {
					if t == c.failing {
						return Reply{}, errors.New("timeout")
					}
					return c.denial, nil
				})
				if s.after(c.doubt, "192.0.2.1"); c.doubt > 0 {
					s.reports(control.AliasFailing, "alias-lookup-failed")
				}
				s.after(minInterval, "192.0.2.1")
				s.reports(control.AliasGone, "alias-target-gone")
				s.after(Grace, "")
			})
		})
	}
}
