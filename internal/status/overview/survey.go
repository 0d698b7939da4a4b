package overview

import (
	"net/netip"

	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// survey is one look at the server. Each of its parts answers one sort of question about the topology or the Input.
type survey struct {
	*topology
	kinds    map[string]kind
	problems problemList
	fleet    fleetView
	drains   drainList
	recovery recovery
	moves    recentMoves
	tracer   tracer
	poll     serverPoll
	ids      alertIDs
	clock    clock
	adviser  adviser
	// expiries lists when old answers expire, where the incidents could tell.
	expiries []control.Event
	// survivors is the survey without lostWithSites, on first use.
	survivors *survey
	// forRecord is set if only the log and the record get the incidents. Neither answers control.SwitchOffQuestion.
	forRecord bool
}

func newSurvey(in *Input) *survey {
	s, bd := newHealthSurvey(in)
	bd.routeNames()
	return s
}

// newHealthSurvey returns a survey that does not know where clients go, and the builder that can add that.
func newHealthSurvey(in *Input) (*survey, *builder) {
	s := assembleSurvey(&topology{
		Input: in, chooser: steer.NewChooser(), byKey: map[siteKey]*site{},
		byLabel: map[string][]*site{}, byAddr: map[netip.Addr]*node{}, targets: map[uint32]*control.Target{},
		byHost: map[string]*node{}, nodeLabels: map[string]bool{}, byName: map[string]*snapshot.Served{},
	})
	bd := &builder{s.topology, blame{s.topology, &s.recovery}, &s.drains, s.clock, map[string]declaration{}}
	bd.build()
	return s, bd
}

func assembleSurvey(tp *topology) *survey {
	s := &survey{
		topology: tp, kinds: kinds(), problems: problemList{tp.Input}, fleet: fleetView{Input: tp.Input}, drains: listDrains(tp),
		recovery: recovery{topology: tp}, moves: recentMoves{tp.Now}, ids: alertIDs{tp}, clock: clock{tp.Now},
	}
	s.poll = serverPoll{topology: tp, fleet: &s.fleet, clock: s.clock}
	s.tracer = tracer{topology: tp, fleet: &s.fleet, poll: &s.poll, problems: s.problems}
	s.adviser = adviser{tp, &s.fleet}
	return s
}
