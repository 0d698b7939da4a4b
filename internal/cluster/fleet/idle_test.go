package fleet

import (
	"testing"
	"time"
)

func TestValuesOfOneBeatShareAReport(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		h := n.fleet("ab")[1]
		reports := func() (count uint64) {
			h.locked(func() { count = h.sequence })
			return count
		}
		const beats = 20
		before := reports()
		for range beats {
			for _, topic := range []string{"one", "two", "three"} {
				h.Share(topic, map[string][]byte{"key": {1}})
				time.Sleep(time.Millisecond)
			}
			time.Sleep(reportEvery / 2)
		}
		if got := reports() - before; got < beats || got > beats+1 {
			t.Errorf("%d bursts of shared values caused %d reports, want one each", beats, got)
		}
	})
}

func TestChangedIgnoresRepetitions(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		changed := ns[1].Changed("role")
		for _, c := range []struct {
			what, topic string
			after       time.Duration
			value       byte
			want        bool
		}{
			{"the first value", "role", 0, 1, true},
			{"a repetition", "role", 0, 1, false},
			{"another topic", "other", 0, 2, false},
			{"a new value", "role", 0, 2, true},
			{"a repetition after a silence", "role", heardFor, 2, true},
		} {
			time.Sleep(c.after)
			ns[2].Share(c.topic, map[string][]byte{"key": {c.value}})
			time.Sleep(2 * reportGap)
			got := len(changed) > 0
			if got {
				<-changed
			}
			if got != c.want {
				t.Errorf("after %s, the signal is %t, want %t", c.what, got, c.want)
			}
		}
	})
}
