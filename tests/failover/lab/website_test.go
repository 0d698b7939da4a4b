package lab

import (
	"slices"
	"sync"
	"time"
)

// website is a steered name with web servers behind it. It yields the two standard scenarios:
// faults and shares.
type website struct {
	title   string
	zones   []source
	outside []string
	name    string
	// hosts lists the names that have the web servers' addresses. The default is name.
	hosts  []string
	places []place
	// agent makes the requests. The default is curl.
	agent agent
	// lag is how long the agent needs to follow a changed answer.
	lag time.Duration
	// unsteered is set for a name without a policy, which has no hosts to drain.
	unsteered bool
	// unexplained is set if geodns explain does not show which hosts get the requests.
	unexplained bool

	better     []string
	exceptions []exception
}

const (
	// faultRequests makes it all but certain that plain DNS sends a request to a slow site.
	faultRequests = 8
	shareRequests = 100
)

// Each scenario runs signed and unsigned, with one family and two. Together they cover all four variants.
var (
	faultVariants = []variant{{}, {signed: true, dual: true}}
	shareVariants = []variant{{signed: true}, {dual: true}}
)

func (w website) servers(r *run) []*host {
	if w.hosts == nil {
		return r.hostsOf(w.name)
	}
	return r.hostsOf(w.hosts...)
}

func (w website) scenario(suffix string, play func(r *run)) scenario {
	return scenario{
		name:    w.title + suffix,
		zones:   w.zones,
		outside: w.outside,
		places:  w.places,
		setUp:   func(r *run) { r.serveWeb(w.servers(r)...) },
		play:    play,
	}
}

// visit makes n requests from every client, and counts them.
func (w website) visit(r *run, phase string, n int) map[*client][]string {
	request := w.agent
	if request == nil {
		request = (*client).curl
	}
	var mu sync.Mutex
	outcomes := map[*client][]string{}
	r.eachClient(func(c *client) {
		got := request(c, r.url(w.name), n)
		r.countOutcomes(phase, c.name, got)
		mu.Lock()
		defer mu.Unlock()
		outcomes[c] = got
	})
	return outcomes
}

func (w website) settle(r *run) {
	r.settle()
	time.Sleep(w.lag) // the agent's own timers run
}

// visitSettled waits for the answers to follow the faults, and checks where the requests arrive.
func (w website) visitSettled(r *run, phase string, n int) {
	w.settle(r)
	outcomes := w.visit(r, phase, n)
	if !w.unsteered && !w.unexplained {
		r.checkDestinations(phase, w.name, outcomes)
	}
}

// scope is a set of hosts that fail together.
type scope struct {
	name  string
	hosts []*host
}

// scopes returns the first host, its site and all hosts, omitting those that equal a wider scope.
func scopes(all []*host) (found []scope) {
	site := atSite(all, all[0].site)
	if len(site) > 1 {
		found = append(found, scope{"host", all[:1]})
	}
	if len(site) < len(all) {
		found = append(found, scope{"site", site})
	}
	return append(found, scope{"all", all})
}

// faults kills, slows down and drains each scope.
func (w website) faults() scenario {
	s := w.scenario("", func(r *run) {
		w.visit(r, "healthy", 2)
		for _, s := range scopes(w.servers(r)) {
			w.playKill(r, s)
			w.playSlow(r, s)
			w.playDrain(r, s)
		}
	})
	s.variants = faultVariants
	s.better = w.better
	s.exceptions = w.exceptions
	return s
}

func (w website) playKill(r *run, s scope) {
	r.kill(s.hosts...)
	// The caches still have the answers from before the fault.
	w.visit(r, "just killed "+s.name, 2)
	w.visitSettled(r, "kill "+s.name, faultRequests)
	w.playRepair(r)
}

func (w website) playSlow(r *run, s scope) {
	r.slow(s.hosts...)
	requests := faultRequests
	if s.name == "all" {
		requests = 2
	}
	w.visitSettled(r, "slow "+s.name, requests)
	r.repair()
}

// playDrain stops the hosts after their drain has taken effect. If all are drained, they keep running.
func (w website) playDrain(r *run, s scope) {
	if !w.unsteered {
		r.drain(s.hosts...)
	}
	w.settle(r)
	if s.name != "all" {
		r.kill(s.hosts...)
	}
	w.visit(r, "drain "+s.name, 4)
	w.playRepair(r)
}

// playRepair expects the name back within one TTL of the verdicts.
func (w website) playRepair(r *run) {
	r.repair()
	w.settle(r)
	w.visit(r, "repaired", 2)
}

// shares compares each host's share of the first place's requests with geodns explain.
func (w website) shares() scenario {
	s := w.scenario(" shares", func(r *run) {
		requests := shareRequests
		if !r.steered {
			requests = faultRequests
		}
		r.checkShares("healthy", w.name, w.visit(r, "healthy", requests))
	})
	s.variants = shareVariants
	s.uncached = true
	s.places = w.places[:min(1, len(w.places))]
	return s
}

// named distinguishes a variation of a website from the original.
func (w website) named(prefix string) website {
	w.title = prefix + w.title
	return w
}

// edited changes the text of the website's first zone.
func (w website) edited(old, replacement string) website {
	w.zones = slices.Clone(w.zones)
	w.zones[0] = w.zones[0].replace(old, replacement)
	return w
}
