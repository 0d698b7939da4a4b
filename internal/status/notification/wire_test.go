package notification

import (
	"testing"

	"geodns/internal/cluster/fleet/fleettest"
	"geodns/internal/control"
)

// Servers of different releases exchange these bytes, so they must not change.
func TestClaimsOnTheWire(t *testing.T) {
	p := fleettest.NewPair(t)
	c := claim{
		Last: record{At: 1, By: "ns1", Open: true, Flaps: 2, Kind: "k", Level: control.LevelCritical, Headline: "a <b>", Worsened: true},
		Sees: true, Explains: true, Willing: true, Tries: 3, Sending: true, Failing: 4,
	}
	send := func() { New(Uses{Fleet: p.Sender}).shareClaims("pager", map[string]claim{"id": c}) }
	p.ExpectBytes("notified/pager", send, map[string]string{
		"id": `{"last":{"at":1,"by":"ns1","open":true,"flaps":2,"kind":"k","level":"critical","headline":"a <b>",` +
			`"extent":{"critical":0,"subjects":0},"worsened":true},` +
			`"sees":true,"explains":true,"willing":true,"tries":3,"sending":true,"failing":4}` + "\n",
	})
	receiver := New(Uses{Fleet: p.Receiver})
	whileHeard := func() claim { return receiver.peerClaims("pager", []string{"ns1"})["id"]["ns1"] }
	fleettest.ExpectRead(t, send, whileHeard, c)
	whileSilent := func() claim { return receiver.peerClaims("pager", nil)["id"]["ns1"] }
	fleettest.ExpectRead(t, send, whileSilent, claim{Last: c.Last})
}
