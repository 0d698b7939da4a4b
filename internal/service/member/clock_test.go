package member

import (
	"errors"
	"testing"
	"time"

	"geodns/internal/change/publish"
	"geodns/internal/cluster/fleet"
)

// countingCarrier hears one value about clocks, and counts the values that it is given to send.
type countingCarrier struct {
	heard string
	sent  int
}

func (c *countingCarrier) Share(_ string, values map[string][]byte) { c.sent += len(values) }

func (c *countingCarrier) Shared(string) map[string][]fleet.Shared {
	return map[string][]fleet.Shared{topicClock.Key: {{Server: "ns2", Value: []byte(c.heard), At: time.Now()}}}
}

func TestOnlyTrustedClocksAnswerQuestions(t *testing.T) {
	for _, test := range []struct {
		heard string
		err   error
		want  int
	}{
		{"", nil, 0},
		{`{"time":1}`, nil, 0}, // or two members would answer each other for ever
		{`{"asks":true}`, nil, 1},
		{`{"asks":true}`, errors.New("the clock may be wrong"), 0},
	} {
		c := &countingCarrier{heard: test.heard}
		exchangeClocks(c, publish.Clock{Now: time.Now(), Err: test.err})
		if c.sent != test.want {
			t.Errorf("a clock with the error %v heard %q and sent %d values, want %d", test.err, test.heard, c.sent, test.want)
		}
	}
}
