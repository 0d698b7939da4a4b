package admin

import (
	"slices"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/cluster/fleet"
	"geodns/internal/config"
	"geodns/internal/control"
)

// This file adds to the status what a rolling restart needs: which members were stopped, and which are in sync.

// topicInSync has the members' names as its keys. Only the primary sends it, and only while serials differ.
var topicInSync = fleet.Topic[bool]{Name: "in-sync", Lasts: 2 * shareEvery}

// inSyncLag is how far a member may trail a primary that keeps changing, and still count as in sync.
const inSyncLag = 2 * time.Second

// stoppedMembers returns control.Fleet.Stopped.
func (fr *FleetReader) stoppedMembers() (list []control.FleetStop) {
	members := fr.Settings.Config().Fleet.Servers
	for _, s := range fr.Fleet.Stops() {
		i := slices.IndexFunc(members, func(m config.Member) bool { return m.Name == s.Name })
		if i < 0 {
			continue
		}
		list = append(list, control.FleetStop{
			Name: humanize.Text(s.Name), Address: members[i].Address.String(), At: s.At, QuietUntil: s.QuietUntil(),
		})
	}
	return list
}

// areOthersOff returns control.Fleet.OthersOff.
func (fr *FleetReader) areOthersOff() bool {
	others := fr.Settings.Config().Fleet.Others()
	return len(others) > 0 && !slices.ContainsFunc(others, func(m config.Member) bool { return !fr.Fleet.WasOffLately(m.Name) })
}

// shareInSync says which members keep up with this primary. They cannot tell by themselves, because under a stream
// of updates the serials that the servers report never agree.
func (pr *peerReader) shareInSync() {
	f := &pr.Settings.Config().Fleet
	if len(f.Servers) > 0 && pr.Settings.Role().Primary == f.Self {
		topicInSync.SetEach(pr.Fleet, pr.keepingUp())
	}
}

// keepingUp reports for each member whether this primary has just found it in sync.
func (pr *peerReader) keepingUp() map[string]bool {
	all := map[string]bool{}
	for _, p := range pr.secondaries(false).Peers {
		if p.Name == "" {
			continue
		}
		justAnswered := p.Silent.IsZero() && time.Since(p.Answered) < inSyncLag
		onlyTrails := p.Ahead+p.Differs+p.Unknown == 0 && p.LagSeconds < inSyncLag.Seconds()
		all[p.Name] = justAnswered && onlyTrails
	}
	return all
}

// markInSync sets RoleServer.InSync. r may be nil.
func (pr *peerReader) markInSync(r *control.Role) {
	if r == nil {
		return
	}
	keepsUp := map[string]bool{}
	for _, h := range topicInSync.Heard(pr.Fleet) {
		if h.Server == r.Primary {
			keepsUp[h.Key] = h.Value
		}
	}
	if r.Primary == r.Self {
		keepsUp = pr.keepingUp()
	}
	digests := map[string]uint64{}
	for _, s := range pr.Fleet.Status().Servers {
		if s.Heard && s.Geography != "" { // a starting server has no summary yet
			digests[s.Name] = s.Serials
		}
	}
	ofPrimary, primaryHeard := digests[r.Primary]
	for i := range r.Servers {
		s := &r.Servers[i]
		digest, heard := digests[s.Name]
		s.InSync = primaryHeard && heard && (digest == ofPrimary || keepsUp[s.Name])
	}
}
