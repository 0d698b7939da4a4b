package cacheexpiry

import (
	"testing"
	"time"

	"geodns/internal/dns/wire"
)

func TestLossLastsAsLongAsItsGap(t *testing.T) {
	const (
		policies = `www._steer TXT "v=steer2; answers=1; check=none"` + "\n" + `new._steer TXT "v=steer2; empty=10.0.3.1; check=none"` + "\n"
		mail     = "mail A 10.0.1.2\n" + `mail._steer TXT "v=steer2; type=A,MX; check=none"` + "\n"
	)
	www := Gap{"a.example.", "www.a.example.", wire.TypeA}
	s := newStage(t)
	s.serve("a.example.", policies+mail+"mail A 10.0.1.3\nwww A 10.0.1.1\n")
	s.serve("a.example.", policies+mail)
	gaps := GapsOf(s.keeper.Snapshot().Zones.Get([]byte("\x01a\x07example\x00")))
	lostAfterAWeek := func() map[Gap]Loss {
		s.cacheTracker.Update()
		s.cacheTracker.follow(time.Now().Add(7 * 24 * time.Hour))
		return s.cacheTracker.Losses(gaps)
	}
	if got := lostAfterAWeek(); len(gaps) != 3 || len(got) != 1 || got[www].At.IsZero() {
		t.Errorf("got the losses %v among the gaps %v, want only www among three", got, gaps)
	}
	s.serve("a.example.", mail)
	s.cacheTracker.forgot = time.Time{}
	if got := lostAfterAWeek(); len(got) > 0 {
		t.Errorf("after the policy's removal: got the losses %v, want none", got)
	}
}

func TestLastResortIsNoLoss(t *testing.T) {
	policy := func(tags string) string {
		return "sorry A 10.0.3.9\n" + `new._steer TXT "v=steer2; ` + tags + "; check=none\"\n"
	}
	gaps := map[Gap]bool{{"a.example.", "new.a.example.", wire.TypeA}: true}
	s := newStage(t)
	for _, tags := range []string{"empty=10.0.3.1; ttl=60", "empty=10.0.3.1; ttl=30", "empty=10.0.3.2", "empty=sorry.a.example.", "answers=1"} {
		s.serve("a.example.", policy(tags))
		if got := s.cacheTracker.Losses(gaps); len(got) > 0 {
			t.Fatalf("with %s: got the losses %v, want none", tags, got)
		}
	}

	s.serve("a.example.", policy("empty=10.0.3.1"))
	const ofRelease120 = `{"Since":"2026-01-01T00:00:00Z",` +
		`"Offers":[{"Addr":"10.0.3.1","Zone":"a.example.","Name":"new.a.example.","Type":1,"TTL":5}]}`
	upgraded := New([]byte(ofRelease120), inSync)
	upgraded.Serve(s.keeper.Snapshot())
	if got := upgraded.Losses(gaps); len(got) > 0 {
		t.Errorf("after an upgrade: got the losses %v, want none", got)
	}

	s.serve("a.example.", policy("empty=10.0.3.1")+"new A 10.0.3.1\n")
	s.serve("a.example.", policy("empty=10.0.3.1"))
	if got := s.cacheTracker.Losses(gaps); len(got) != 1 {
		t.Errorf("after a record with the last resort's address has gone: got the losses %v, want one", got)
	}
}
