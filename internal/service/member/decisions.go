package member

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/steer/conditions"
)

// A failover decision travels in a new version of its zone. A primary that cannot sign or number that version announces the
// decision to the fleet instead, or the secondaries would stay with a dead site. Unlike a transfer, that also works with
// a wrong clock. The answers for every step are signed already.

// topicDecisions has numbered keys.
var topicDecisions = fleet.Topic[announcement]{Name: "decisions", Lasts: role.HeardFor}

// maxAnnounced leaves most of a server's shared keys to other topics.
const maxAnnounced = 2000

// announcement is a decision's record below _state.
type announcement struct {
	Zone  string `json:"zone"`
	Owner string `json:"owner"`
	Text  string `json:"text"`
}

// decisions carries the failover decisions that cannot travel in their zones.
type decisions struct {
	Settings   *settings.Current
	Fleet      *fleet.Fleet
	Conditions *conditions.SnapshotKeeper
	Publisher  *publish.Publisher
}

// exchangeDecisions announces the stuck decisions as the primary, and follows them as a secondary, until ctx is done.
func (dc *decisions) exchangeDecisions(ctx context.Context) {
	var followed map[wire.Domain][]wire.RR
	for due.Rest(ctx, time.Second) {
		if isWriting(dc.Settings) {
			announceDecisions(dc.Fleet, dc.Publisher.State.StuckDecisions())
		}
		heard := hearDecisions(dc.Fleet, dc.Settings.Role().Primary)
		for apex := range followed {
			if heard[apex] == nil {
				dc.followDecisions(apex, nil)
			}
		}
		for apex, records := range heard {
			dc.followDecisions(apex, records)
		}
		followed = heard
	}
}

func (dc *decisions) followDecisions(apex wire.Domain, records []wire.RR) {
	if !dc.Settings.FromMembers(apex) {
		return
	}
	_ = dc.Conditions.SetAnnounced(apex, records) // like any shared value, one that cannot be read is ignored
}

// announceDecisions sends records, which are listed by apex. Without any, nothing is sent.
func announceDecisions(c fleet.Carrier, stuck map[wire.Domain][]wire.RR) {
	values := map[string]announcement{}
	for _, apex := range slices.Sorted(maps.Keys(stuck)) {
		records := stuck[apex]
		for _, rr := range records[:min(len(records), maxAnnounced-len(values))] {
			text, _ := wire.JoinText(rr.Data) // it was made here
			values[strconv.Itoa(len(values))] = announcement{apex.String(), wire.NameString(rr.Owner), string(text)}
		}
	}
	topicDecisions.SetEach(c, values)
}

// hearDecisions returns the records that the primary announces, by apex.
func hearDecisions(c fleet.Carrier, primary string) map[wire.Domain][]wire.RR {
	heard := topicDecisions.Heard(c)
	// In a stable order, a repetition does not look like a change.
	slices.SortFunc(heard, func(a, b fleet.Heard[announcement]) int { return strings.Compare(a.Key, b.Key) })
	all := map[wire.Domain][]wire.RR{}
	for _, h := range heard {
		apex := zonefile.Apex(h.Value.Zone)
		owner := []byte(zonefile.Apex(h.Value.Owner))
		if h.Server == primary && apex != "" && len(owner) > 0 {
			all[apex] = append(all[apex], wire.RR{Owner: owner, Type: wire.TypeTXT, Data: wire.AppendText(nil, h.Value.Text)})
		}
	}
	return all
}
