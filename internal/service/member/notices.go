package member

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/changeguard"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
)

var (
	// topicNotices has each notice under its position in the sender's list.
	topicNotices = fleet.Topic[sharedNotice]{Name: "notices", Text: func(n *sharedNotice) *string { return &n.Text }}
	// topicNoticeCount has the length of that list. It withdraws the later positions, since a value cannot be deleted.
	topicNoticeCount = fleet.Topic[int]{Name: topicNotices.Name, Key: "count", Lasts: role.HeardFor}
)

// notices carries the problems that one member observes and another's status must show: a member's exports to the primary,
// the primary's lost zones to the members, and risky changes to all.
type notices struct {
	Settings *settings.Current
	Store    *persist.Store
	Fleet    *fleet.Fleet
	Judge    *changeguard.Judge

	exports *exports

	mu sync.Mutex
	// last holds each member's notices. They outlast its silence, because the exported changes are still missing.
	last map[string][]changeguard.Notice
}

// sharedNotice adds the file of an export, which the JSON of a problem omits.
type sharedNotice struct {
	changeguard.Notice
	Export string `json:"export,omitempty"`
}

func (n *notices) run(ctx context.Context) {
	for pause := time.Duration(0); due.Rest(ctx, pause); pause = time.Second {
		n.collect(n.Fleet)
		n.handOver()
		var own []changeguard.Notice
		for _, p := range n.own() {
			own = append(own, changeguard.Notice{Problem: p})
		}
		n.share(append(own, n.Judge.Notices()...))
	}
}

// share sends this server's notices to all members.
func (n *notices) share(list []changeguard.Notice) {
	byPosition := map[string]sharedNotice{}
	for i, p := range list {
		byPosition[strconv.Itoa(i)] = sharedNotice{Notice: p, Export: p.File}
	}
	topicNotices.SetEach(n.Fleet, byPosition, topicNoticeCount.Entry(len(list)))
}

func (n *notices) own() (list []problem.Problem) {
	f := fleetOf(n.Settings)
	if !f.Leads {
		return n.exports.problems(problem.MemberExported, f.Self)
	}
	if isWriting(n.Settings) && n.Store.AnyLost() {
		list = append(list, problem.Problem{
			Code: problem.PrimaryDamaged, Text: "the store of the primary " + f.Self + " has lost a zone, so changes to it are refused",
		}.Advise("on "+f.Self+", run", "geodns status"))
	}
	return list
}

// noticeSenders returns the members that are heard, except those on 1.0.
func noticeSenders(f *fleet.Fleet) (names []string) {
	for _, count := range topicNoticeCount.Heard(f) {
		names = append(names, count.Server)
	}
	return names
}

// sharedValues is a fleet.Carrier that repeats one read of a topic.
type sharedValues struct {
	fleet.Carrier
	values map[string][]fleet.Shared
}

func (s sharedValues) Shared(string) map[string][]fleet.Shared { return s.values }

// collect keeps the notices of the members that are heard.
func (n *notices) collect(c fleet.Carrier) {
	// A packet between two reads would pair the count of one list with the notices of the next.
	once := sharedValues{c, c.Shared(topicNotices.Name)}
	counts := topicNoticeCount.ByServer(once)
	lists := map[string]map[int]changeguard.Notice{} // by member and position
	for name := range counts {
		lists[name] = map[int]changeguard.Notice{}
	}
	for _, h := range topicNotices.Heard(once) {
		position, err := strconv.Atoi(h.Key)
		if err == nil && position >= 0 && position < counts[h.Server] {
			notice := h.Value.Notice
			notice.File = h.Value.Export
			lists[h.Server][position] = notice
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for name, list := range lists {
		n.last[name] = nil
		for _, position := range slices.Sorted(maps.Keys(list)) {
			n.last[name] = append(n.last[name], list[position])
		}
	}
}

// handOver leaves the warnings of a lost primary to its successor.
func (n *notices) handOver() {
	f := fleetOf(n.Settings)
	heard := noticeSenders(n.Fleet)
	n.mu.Lock()
	defer n.mu.Unlock()
	for name, list := range n.last {
		if name == f.Primary || name == f.Self || slices.Contains(heard, name) {
			continue
		}
		for _, p := range list {
			if f.Primary == f.Self && p.OutlastsSender() {
				n.Judge.Adopt(zonefile.Apex(p.Zone), p)
			}
		}
		n.last[name] = slices.DeleteFunc(list, changeguard.Notice.OutlastsSender)
	}
}

// problems returns the other members' notices for this server.
func (n *notices) problems() (list []problem.Problem) {
	f := fleetOf(n.Settings)
	heard := noticeSenders(n.Fleet)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, other := range f.Others() {
		for _, p := range n.last[other.Name] {
			shown := false
			switch p.Code {
			case problem.RiskyChange, problem.RiskyRefused:
				shown = slices.Contains(heard, other.Name)
			case problem.MemberExported:
				shown = f.Leads
			case problem.PrimaryDamaged:
				shown = other.Name == f.Primary
			}
			if shown || p.OutlastsSender() {
				list = append(list, p.Received())
			}
		}
	}
	return list
}
