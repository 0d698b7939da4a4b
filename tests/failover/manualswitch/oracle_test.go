package manualswitch

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

type command struct {
	to     *site
	reason string
}

// oracle keeps asking both servers. Each answer must obey the last command that its server has shown, or a later one.
type oracle struct {
	test *testing.T

	mu       sync.Mutex
	commands []command     // the first stands for the start at the first choice
	learned  map[*site]int // an index of commands
	answers  int
}

func startOracle(t *testing.T, sites ...*site) *oracle {
	o := &oracle{test: t, commands: []command{{to: sites[0]}}, learned: map[*site]int{}}
	var askers sync.WaitGroup
	for _, s := range sites {
		askers.Go(func() {
			for tick := time.Tick(20 * time.Millisecond); t.Context().Err() == nil && !t.Failed(); <-tick {
				o.judgeAnswer(s)
			}
		})
	}
	t.Cleanup(func() {
		askers.Wait()
		t.Logf("judged %d answers, with %d commands", o.answers, len(o.commands)-1)
		if o.answers == 0 {
			t.Error("got no answers, want some to judge")
		}
	})
	return o
}

// awaitFirstAnswer keeps a short test from ending while the first queries, which no server got, are still timing out.
func (o *oracle) awaitFirstAnswer() {
	harness.Await(o.test, "an answer is judged", func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		return o.answers > 0
	})
}

func (o *oracle) judgeAnswer(s *site) {
	o.mu.Lock()
	oldest := o.learned[s] // what the server learns during the query does not bind the answer
	o.mu.Unlock()
	r, err := dns.Exchange(new(dns.Msg).SetQuestion(name+".", dns.TypeA), s.Addr+":53")
	if err != nil || r.Rcode != dns.RcodeSuccess || r.Truncated {
		return // a resolver asks the other server
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.answers++
	obeyed := slices.IndexFunc(o.commands[oldest:], func(c command) bool {
		return len(r.Answer) == 1 && dns.Field(r.Answer[0], 1) == c.to.mailboxes()
	})
	if obeyed < 0 {
		o.test.Errorf("%s answers %v after command %d, want %s", s.label, r.Answer, oldest, o.commands[oldest].to.mailboxes())
	}
	o.learned[s] = max(o.learned[s], oldest+obeyed)
}

// noteCommand allows answers from a site, and returns a reason that identifies the command.
func (o *oracle) noteCommand(to *site) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	reason := fmt.Sprint("command ", len(o.commands))
	o.commands = append(o.commands, command{to, reason})
	return reason
}

func (o *oracle) noteLearned(s *site) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.learned[s] = len(o.commands) - 1
}

func (o *oracle) latest() command {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.commands[len(o.commands)-1]
}

// watch gives the servers time to make a wrong move, and ends the test if they do.
func (o *oracle) watch(d time.Duration) {
	if harness.Within(d, 50*time.Millisecond, o.test.Failed) {
		o.test.FailNow()
	}
}
