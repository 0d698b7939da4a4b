package member

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/dns/dnssec"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// A server cannot tell whether a jump has corrected its clock or spoiled it. So it asks, and each member that trusts
// its own clock answers. It asks at once, because those members may be gone when it has to sign.

// topicClock is sent only while a member asks.
var topicClock = fleet.Topic[clockReport]{Name: "clock", Key: "clock", Lasts: role.HeardFor}

// clockReport is a question, or an answer with the time in Unix seconds.
type clockReport struct {
	Asks bool  `json:"asks,omitempty"`
	Time int64 `json:"time,omitempty"`
}

// clocks checks this server's clock against the signed zones and the other members.
type clocks struct {
	Log       *slog.Logger
	Settings  *settings.Current
	Snapshot  *snapshot.Current
	Fleet     *fleet.Fleet
	Publisher *publish.Publisher

	mu sync.Mutex
	// signings saves lastSigning a pass over the zones that have not changed.
	signings snapshot.Summaries[time.Time]
}

// compareClocks has the jumps of this server's clock confirmed, and confirms those of others, until ctx is done.
func (cl *clocks) compareClocks(ctx context.Context) {
	warned := false
	for due.Rest(ctx, time.Second) {
		own := cl.Publisher.Signer.ReadClock(cl.lastSigning())
		if own.Jumped && !warned {
			cl.Log.Warn("the clock has jumped: this server cannot sign until its clock agrees with another name server's",
				"event", "clock-jumped", "error", own.Err,
				"remedy", "unless clock-confirmed follows, correct the clock or, if it is right, restart this server")
		}
		warned = own.Jumped
		for name, theirs := range exchangeClocks(cl.Fleet, own) {
			if fleetOf(cl.Settings).Member(name) != nil && cl.Publisher.Signer.ForgiveJump(theirs) {
				cl.Log.Info("the clock agrees with another name server's, and is trusted again", "event", "clock-confirmed", "server", name)
				break
			}
		}
	}
}

// exchangeClocks sends a question or an answer, if one is needed. It returns the answers to a question, by server.
func exchangeClocks(c fleet.Carrier, own publish.Clock) map[string]time.Time {
	heard := topicClock.Heard(c)
	if !own.Jumped {
		asked := slices.ContainsFunc(heard, func(h fleet.Heard[clockReport]) bool { return h.Value.Asks })
		if asked && own.Err == nil {
			topicClock.Set(c, clockReport{Time: own.Now.Unix()})
		}
		return nil
	}
	topicClock.Set(c, clockReport{Asks: true})
	answers := map[string]time.Time{}
	for _, h := range heard {
		if !h.Value.Asks {
			answers[h.Server] = time.Unix(h.Value.Time, 0)
		}
	}
	return answers
}

// rehearseClock returns why the clock would keep this server from signing as the primary, or nil.
func (cl *clocks) rehearseClock() error {
	signed := cl.lastSigning()
	if signed.IsZero() {
		return nil // no zone is signed
	}
	return cl.Publisher.Signer.ReadClock(signed).Err
}

// lastSigning returns when the newest signed version of the members' zones was made, or the zero time. An older version
// says less about the clock, because its zone may be stuck for another reason.
func (cl *clocks) lastSigning() (last time.Time) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	addZone := func(part *time.Time, s *snapshot.Served) {
		if at := dnssec.SignedAt(s.Zone); at.After(*part) && cl.Settings.FromMembers(s.Domain()) {
			*part = at
		}
	}
	for part := range cl.signings.Each(cl.Snapshot.Load().Zones, addZone) {
		if part.After(last) {
			last = *part
		}
	}
	return last
}
