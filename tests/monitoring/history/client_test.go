package history

import (
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness"
)

// clientTimeout lets the outside client finish each round within its second.
const clientTimeout = 900 * time.Millisecond

// subject is something that can be wrong, such as "site-down lon" or "drain lon2".
type subject string

func subjectOf(kind control.EpisodeKind, id string) subject { return subject(string(kind) + " " + id) }

func (s subject) split() (control.EpisodeKind, string) {
	kind, id, _ := strings.Cut(string(s), " ")
	return control.EpisodeKind(kind), id
}

// sight says what the name servers could know of a second.
type sight string

const (
	seen   sight = "seen"
	unseen sight = "unseen" // no server was watching
	split  sight = "split"  // the members of a pair ran, but did not hear each other
	murky  sight = "murky"  // the servers may or may not know
)

// sample is what was true in one second.
type sample struct {
	At    time.Time
	Sight sight
	Wrong map[subject]bool
	// Excused has the names that only some members led to dead nodes, while a link was cut. A member at that link cannot see
	// all nodes recover, so the story distrusts it, and may lack these seconds.
	Excused map[subject]bool
}

// watchFromOutside asks each name server for each name, and requests a page of each node, once a second.
func (n *night) watchFromOutside() (stop func() []sample) {
	var samples []sample
	end := harness.Repeat(n.t, time.Second, func(int) {
		at, staged := time.Now(), n.staged.Load()
		samples = append(samples, n.conclude(at, staged, n.tryAll()))
	})
	return func() []sample {
		end()
		return samples
	}
}

// results is one round of the outside client.
type results struct {
	works   map[string]bool                // by address
	answers map[string]map[string][]string // the addresses by server and label, if the server answered
}

func (n *night) tryAll() results {
	r := results{works: map[string]bool{}, answers: map[string]map[string][]string{}}
	var mu sync.Mutex
	var attempts sync.WaitGroup
	for _, node := range nodes {
		attempts.Go(func() {
			works := requestPage(n.addressOf(node))
			mu.Lock()
			defer mu.Unlock()
			r.works[n.addressOf(node)] = works
		})
	}
	for _, m := range n.Members {
		answers := map[string][]string{}
		r.answers[m.Name] = answers
		for _, name := range names {
			attempts.Go(func() {
				addresses, answered := resolve(m.Addr, name.label)
				mu.Lock()
				defer mu.Unlock()
				if answered {
					answers[name.label] = addresses
				}
			})
		}
	}
	attempts.Wait()
	maps.DeleteFunc(r.answers, func(_ string, answers map[string][]string) bool { return len(answers) == 0 })
	return r
}

func requestPage(address string) bool {
	client := http.Client{Timeout: clientTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + address + "/")
	return err == nil && response.Body.Close() == nil
}

func resolve(server, label string) (addresses []string, answered bool) {
	client := dns.Client{Timeout: clientTimeout}
	r, _, err := client.Exchange(new(dns.Msg).SetQuestion(label+"."+zone+".", dns.TypeA), net.JoinHostPort(server, "53"))
	if err != nil || r.Rcode != dns.RcodeSuccess {
		return nil, false
	}
	for _, rr := range r.Answer {
		if a, ok := rr.(*dns.A); ok {
			addresses = append(addresses, a.A.String())
		}
	}
	return addresses, true
}

// conclude says what was wrong. The scene only adds what no client can see: drains, and which servers heard each other.
func (n *night) conclude(at time.Time, staged *scene, r results) sample {
	s := sample{At: at, Sight: seen, Wrong: map[subject]bool{}, Excused: map[subject]bool{}}
	note := func(kind control.EpisodeKind, id string, isWrong bool) {
		if isWrong {
			s.Wrong[subjectOf(kind, id)] = true
		}
	}
	for _, node := range nodes {
		note(control.EpisodeNodeDown, node, !r.works[n.addressOf(node)])
	}
	for _, site := range hostingSites {
		worksThere := func(node string) bool { return siteOf(node) == site && r.works[n.addressOf(node)] }
		note(control.EpisodeSiteDown, site, !slices.ContainsFunc(nodes, worksThere))
	}
	for _, name := range names {
		dead := 0
		for _, answers := range r.answers {
			if addresses, answered := answers[name.label]; answered && !slices.ContainsFunc(addresses, func(a string) bool { return r.works[a] }) {
				dead++
			}
		}
		if dead > 0 && dead < len(r.answers) && len(n.Members) == 3 && staged.has("", cutLink) {
			s.Excused[subjectOf(control.EpisodeNameDown, name.label+"."+zone)] = true
		} else {
			note(control.EpisodeNameDown, name.label+"."+zone, dead > 0)
		}
	}
	note(control.EpisodeDrain, staged.drained, staged.drained != "")
	members := len(n.Members)
	for i, m := range n.Members {
		runsUnreachable := staged.runsServer(sites[i]) && !staged.hasUplink(sites[i])
		note(control.EpisodeServerDown, m.Name, r.answers[m.Name] == nil && !runsUnreachable)
		note(control.EpisodeCutOff, m.Name, staged.isAlone(sites[i], members))
	}
	switch {
	case members == 2 && staged.countCuts() > 0:
		s.Sight = split
	case members == 3 && staged.countCuts() > 0 && len(staged.listRunning(members)) < members:
		s.Sight = murky
	case len(r.answers) == 0:
		s.Sight = unseen
	}
	return s
}
