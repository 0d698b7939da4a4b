package publish

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Nothing announces that a key is readable again, so only the retry can load a file that was refused.
func TestRefusedFileIsRetried(t *testing.T) {
	for name, outage := range map[string]time.Duration{"first retry": 0, "later retry": 10 * retryInterval} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSigningServer(t, ZoneSettings{}, testKeys(1), hostsNamed("a"))
				s.expect(true, "a")
				s.setKeys(nil, errors.New("unreadable"))
				s.load(hostsNamed("ab"))
				time.Sleep(outage)
				s.expect(true, "a")

				s.setKeys(testKeys(1), nil)
				time.Sleep(retryInterval / 2)
				s.expect(true, "a") // an earlier retry would read the keys of a broken zone too often
				time.Sleep(retryInterval / 2)
				s.expect(true, "ab")
			})
		})
	}
}
