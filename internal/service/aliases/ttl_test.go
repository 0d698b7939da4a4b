package aliases

import (
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/zonestore"
)

const longAlias = "@ 86400 ALIAS lb.cloud.example.\n"

// resolvesFor makes the host's address valid for as many seconds as a function returns at each look-up.
func (s *server) resolvesFor(seconds func() int64) {
	s.replies(func(t uint16) (Reply, error) {
		return replyOf(t, time.Duration(seconds())*time.Second, "192.0.2.1"), nil
	})
}

func (s *server) expectTTL(after time.Duration, want uint32) {
	s.t.Helper()
	s.after(after, "192.0.2.1")
	if got := s.zone().Set(s.zone().Apex(), wire.TypeA).TTL; got != want {
		s.t.Errorf("after %v: the apex has a TTL of %d, want %d", after, got, want)
	}
}

func fixed(ttl int64) func() int64 { return func() int64 { return ttl } }

// countdown is the TTL in a cache that other clients refill at once. It was filled age seconds before the test.
func countdown(ttl, age int64) func() int64 {
	begun := time.Now().Unix() - age
	return func() int64 { return ttl - (time.Now().Unix()-begun)%ttl }
}

func TestTTLIsAtMostTheHosts(t *testing.T) {
	for _, tt := range []struct {
		alias string
		host  int64
		want  uint32
	}{
		{longAlias, 0, 10},
		{longAlias, 20, 20},
		{longAlias, 60, 60},
		{longAlias, 299, 60},
		{longAlias, 86400, 3600},
		{"@ 45 ALIAS lb.cloud.example.\n", 300, 45},
		{"@ 5 ALIAS lb.cloud.example.\n", 0, 5},
		{"@ 86400 ALIAS www\nwww 86400 CNAME lb.cloud.example.\n", 60, 60},
		{longAlias + "@ 86400 ALIAS own\nown 86400 A 192.0.2.1\n", 60, 60},
		{"@ 30 ALIAS lb.cloud.example.\n@ 30 ALIAS own\nown 30 A 192.0.2.1\n", 20, 20},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := start(t, nil)
			s.resolvesFor(fixed(tt.host))
			s.load(tt.alias)
			s.expectTTL(0, tt.want)
			s.fails()
			s.expectTTL(24*time.Hour, tt.want)
		})
	}
}

func TestTTLFollowsTheHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t, nil)
		s.resolvesFor(fixed(3600))
		s.load(longAlias)
		s.expectTTL(time.Hour, 3600)
		s.resolvesFor(fixed(60))
		s.expectTTL(30*time.Minute, 60)
		s.resolvesFor(fixed(30))
		s.expectTTL(30*time.Minute, 30)
		s.resolvesFor(fixed(300))
		s.expectTTL(time.Minute, 300)
	})
}

// listCaches returns what resolvers report for a host. They must be created in the test's bubble.
func listCaches() map[string]func() func() int64 {
	anyOf := func(ttls ...int64) func() int64 {
		random := rand.New(rand.NewPCG(1, 2))
		return func() int64 {
			left := ttls[0]
			for _, ttl := range ttls {
				left = min(left, random.Int64N(ttl+1))
			}
			return left
		}
	}
	chain := func(a, b func() int64) func() int64 { return func() int64 { return min(a(), b()) } }
	return map[string]func() func() int64{
		"one cache":              func() func() int64 { return countdown(60, 53) },
		"long TTL":               func() func() int64 { return countdown(3600, 3590) },
		"very long TTL":          func() func() int64 { return countdown(86400, 0) },
		"never the full TTL":     func() func() int64 { return chain(countdown(60, 0), fixed(59)) },
		"CNAME out of step":      func() func() int64 { return chain(countdown(300, 150), countdown(300, 0)) },
		"CNAME with a long TTL":  func() func() int64 { return chain(countdown(3601, 0), countdown(60, 7)) },
		"many caches":            func() func() int64 { return anyOf(300) },
		"many caches and CNAMEs": func() func() int64 { return anyOf(60, 60, 60) },
	}
}

func TestCountdownRaisesNoSerial(t *testing.T) {
	for name, cache := range listCaches() {
		synctest.Test(t, func(t *testing.T) {
			s := start(t, nil)
			s.resolvesFor(cache())
			s.load(longAlias)
			s.after(0, "192.0.2.1")
			first := s.zone().Serial()
			s.after(48*time.Hour, "192.0.2.1")
			settled := s.zone().Serial()
			s.after(48*time.Hour, "192.0.2.1")
			if last := s.zone().Serial(); settled-first > 6 || last != settled {
				t.Errorf("%s: the serials are %d, %d after two days, and %d after four; want a few at first, and then none", name, first, settled, last)
			}
		})
	}
}

// A new primary knows no more than a restarted one.
func TestRestartKeepsTheTTL(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		store, err := zonestore.Open(filepath.Join(dir, "db"), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		const records = longAlias + "short 15 ALIAS lb.cloud.example.\n"
		s := start(t, store)
		s.resolvesFor(fixed(60))
		s.load(records)
		s.expectTTL(0, 60)
		serial := s.zone().Serial()
		for _, age := range []int64{57, 31, 1} {
			s.stop()
			s = start(t, store)
			left := countdown(60, age)
			s.resolvesFor(func() int64 { return min(left(), 59) })
			s.load(records)
			s.expectTTL(0, 60)
			s.expectTTL(3*time.Hour, 60)
		}
		if got := s.zone().Serial(); got != serial {
			t.Errorf("the serial is %d after three restarts, want %d", got, serial)
		}
	})
}
