package cached

import (
	"testing"
	"time"

	"geodns/internal/dns/wire"
)

func TestLossLastsAsLongAsItsGap(t *testing.T) {
	const (
		policies = `www._steer TXT "v=steer1; answers=1"` + "\n" + `new._steer TXT "v=steer1; empty=10.0.3.1"` + "\n"
		mail     = "mail A 10.0.1.2\n" + `mail._steer TXT "v=steer1; type=A,MX"` + "\n"
	)
	www := Gap{"a.example.", "www.a.example.", wire.TypeA}
	s := newStage(t)
	s.serve("a.example.", policies+mail+"mail A 10.0.1.3\nwww A 10.0.1.1\n")
	s.serve("a.example.", policies+mail)
	gaps := GapsOf(s.keeper.World().Zones.Get([]byte("\x01a\x07example\x00")))
	lostAfterAWeek := func() map[Gap]Loss {
		s.ledger.Update()
		s.ledger.follow(time.Now().Add(7 * 24 * time.Hour))
		return s.ledger.Losses(gaps)
	}
	if got := lostAfterAWeek(); len(gaps) != 3 || len(got) != 1 || got[www].At.IsZero() {
		t.Errorf("got the losses %v among the gaps %v, want only www among three", got, gaps)
	}
	s.serve("a.example.", mail)
	s.ledger.forgot = time.Time{}
	if got := lostAfterAWeek(); len(got) > 0 {
		t.Errorf("after the policy's removal: got the losses %v, want none", got)
	}
}
