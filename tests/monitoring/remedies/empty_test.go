package remedies

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

const (
	farmPolicy = `www._steer TXT "v=steer2; check=none; answers=1"`
	poolOfWeb  = "www CNAME web\n" + `n1._node TXT "v=node2; target=web"` + "\n" + `www._steer TXT "v=steer2; check=none; pool=n1"`
	webAddress = "web A 192.0.2.1"
	wwwAddress = "www A 192.0.2.1"
)

// emptyCases has the ways in which a name loses its last address. Each must cause one message, and one about its end.
var emptyCases = []remedy{
	{code: problem.PolicyIdle, variant: "emptied by an update", quick: true, play: func(l *lab) {
		s := l.paged(acceptsUpdates).zone(farmPolicy, `prepared._steer TXT "v=steer2; check=none; answers=1"`).start()
		l.must(s.add(wwwAddress))
		s.awaitEmpty()
		l.must(s.remove(wwwAddress))
		s.awaitEmpty("www.shop.example")
		s.awaitMessages("started name-down")
		s.AwaitNotified("pager", "name-down")
		s.restart()
		s.awaitEmpty("www.shop.example")
		s.reports().says("add")
		l.must(s.add(wwwAddress, "prepared A 192.0.2.2"))
		s.awaitOver()
	}},
	{code: problem.PolicyIdle, variant: "emptied by a file", play: func(l *lab) {
		s := l.paged(acceptsUpdates).zone(farmPolicy, wwwAddress).start()
		s.edit(farmPolicy)
		s.awaitEmpty("www.shop.example")
		s.awaitMessages("started name-down")
		s.reports().says("remove this record")
		s.edit()
		s.awaitOver()
	}},
	{code: problem.PolicyIdle, variant: "emptied on the primary", play: func(l *lab) {
		primary, secondary := l.pair()
		primary.zone(farmPolicy, wwwAddress).reload(acceptsUpdates)
		secondary.awaitName("www")
		secondary.restart(secondary.pager("1s")...)
		primary.edit(farmPolicy)
		secondary.awaitEmpty("www.shop.example")
		secondary.awaitMessages("started name-down")
		secondary.AwaitNotified("pager", "name-down")
		secondary.restart()
		secondary.awaitEmpty("www.shop.example")
		secondary.reports().says("add")
		primary.edit(farmPolicy, wwwAddress)
		secondary.awaitOver()
	}},
	{code: problem.PolicyIdle, variant: "without its last MX record", play: func(l *lab) {
		const route = "post MX 10 web.shop.example."
		s := l.paged(acceptsUpdates).zone(`post._steer TXT "v=steer2; check=none; type=MX"`, "post A 192.0.2.2", webAddress).start()
		l.must(s.add(route))
		l.must(s.remove(route))
		s.awaitEmpty("post.shop.example")
		s.awaitMessages("started name-down")
		s.sh("geodns status | grep 'post.shop.example has no records left'")
		s.reports().says("add")
		l.must(s.add(route))
		s.awaitOver()
	}},
	{code: problem.AliasEmpty, variant: "emptied by an update", play: func(l *lab) {
		s := l.paged(acceptsUpdates, servesRisky).zone("@ ALIAS web", webAddress).start()
		l.must(s.remove(webAddress))
		s.awaitEmpty("shop.example")
		s.awaitMessages("started name-down")
		s.AwaitNotified("pager", "name-down")
		s.restart()
		s.awaitEmpty("shop.example")
		s.reports().says("correct the name")
		l.must(s.add(webAddress))
		s.awaitOver()
	}},
	{code: problem.AliasEmpty, variant: "emptied by another zone", play: func(l *lab) {
		s := l.paged().otherZone("far.example", webAddress).zone("www ALIAS web.far.example.", farmPolicy).start()
		s.awaitName("www")
		s.otherZone("far.example").reload()
		s.awaitEmpty("www.shop.example")
		s.awaitMessages("started name-down")
		s.reports().says("correct the name")
		s.edit("www ALIAS ns1.far.example.", farmPolicy)
		s.awaitOver()
	}},
	{code: problem.AliasEmpty, variant: "emptied in a fleet", play: func(l *lab) {
		primary, _, _ := l.members(acceptsUpdates, servesRisky)
		for _, s := range l.servers {
			s.zone("@ ALIAS www", farmPolicy, wwwAddress).Set(s.pager("5s")...)
		}
		l.begin()
		l.await("the primary accepts the update", func() error { return primary.remove(wwwAddress) })
		for _, s := range l.servers {
			s.awaitEmpty("shop.example", "www.shop.example")
		}
		primary.awaitMessages("started name-down")
		primary.reports().says("correct the name")
		l.must(primary.add(wwwAddress))
		primary.awaitOver()
	}},
	{code: problem.RiskyChange, variant: "empties a pool", play: func(l *lab) { emptyPool(l, poolOfWeb) }},
	{code: problem.RiskyChange, variant: "empties a checked pool", play: func(l *lab) {
		l.listen(l.node(1)+":80", "")
		// A verdict that comes after the first message rightly causes a second one.
		quickCheck := strings.Replace(tcpCheck, "fall=2", "fall=1", 1)
		emptyPool(l, strings.Replace(poolOfWeb, "check=none", "check=web", 1)+"\n"+quickCheck)
	}},
	{code: problem.RiskyRefused, variant: "would empty an ALIAS", play: func(l *lab) {
		s := l.paged(acceptsUpdates).zone("@ ALIAS web", webAddress).start()
		if s.remove(webAddress) == nil {
			l.Fatal("the update that deletes the target was accepted, want a refusal")
		}
		s.awaitMessages("started risky-update-refused")
		s.awaitEmpty()
		s.reports().says("stop or correct the program")
		s.sh("geodns reload --force")
	}},
}

func emptyPool(l *lab, pool string) {
	address := "web A " + l.node(1)
	s := l.paged(acceptsUpdates, servesRisky).zone(pool, address).start()
	l.must(s.remove(address))
	s.awaitEmpty("www.shop.example")
	s.awaitMessages("started name-down")
	s.reports().run("geodns zone rollback")
	s.awaitOver()
}

func TestEmptyNameHidesNoOtherLoss(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	s := l.paged(acceptsUpdates).zone(farmPolicy, wwwAddress, webAddress).start()
	l.must(s.remove(wwwAddress))
	s.awaitMessages("started name-down")
	l.must(s.remove(webAddress))
	s.awaitMessages("started name-down", "started zone-differs")
}

func TestEmptyIsWorseThanDown(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	dead := "www A " + l.node(1)
	s := l.paged(acceptsUpdates).zone(`www._steer TXT "v=steer2; check=web"`, tcpCheck).start()
	l.must(s.add(dead))
	s.awaitMessages("started name-down")
	l.must(s.remove(dead))
	s.awaitMessages("started name-down", "worsened name-down")
}

func TestCheckTakesEmptyHostOut(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	l.listen(l.node(1)+":80", "")
	l.listen(l.node(2)+":80", "")
	s := l.server(acceptsUpdates).zone(
		tcpCheck, "www CNAME us", "eu A "+l.node(1), "us A "+l.node(2),
		`eu._node TXT "v=node2; target=eu"`, `us._node TXT "v=node2; target=us"`,
		`www._steer TXT "v=steer2; policy=failover; pool=eu,us; order=eu,us; check=web"`).start()
	awaitHost := func(host string) {
		l.await("www points to "+host, func() error {
			r, err := dns.Exchange(new(dns.Msg).SetQuestion("www."+origin, dns.TypeCNAME), s.Addr+":53")
			if err == nil && (len(r.Answer) == 0 || dns.Field(r.Answer[0], 1) != host+"."+origin) {
				return fmt.Errorf("got %v", r.Answer)
			}
			return err
		})
	}
	awaitHost("eu")
	l.must(s.remove("eu A " + l.node(1)))
	awaitHost("us")
	s.awaitSubjects("name-down")
}

func TestRemovedWhileAskedFor(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	s := l.server().zone(farmPolicy, wwwAddress, `quiet._steer TXT "v=steer2; check=none; answers=1"`, "quiet A 192.0.2.2").start()
	s.awaitName("quiet")
	for range 50 {
		_, err := dns.Exchange(new(dns.Msg).SetQuestion("www."+origin, dns.TypeA), s.Addr+":53")
		l.must(err)
	}
	s.edit()
	s.awaitSubjects("name-removed", "www.shop.example")
	s.sh("geodns status | grep 'www.shop.example was removed'")
	s.edit(wwwAddress)
	s.awaitSubjects("name-removed")
}

// paged is like server, with the settings of pager.
func (l *lab) paged(settings ...string) *server {
	s := l.server(settings...)
	s.Set(s.pager("1s")...)
	return s
}

// pager returns the settings for metrics, and for a receiver that appends its messages to a file that all servers share.
func (s *server) pager(wait string) []string {
	return []string{
		`http: "` + s.Addr + `:8053"`,
		"notifications: {wait: " + wait + ", receivers: [{name: pager, command: [/bin/sh, -c, 'cat >>" + s.lab.dir + "/messages']}]}",
	}
}

// awaitMessages waits until the receiver has got exactly these events and kinds of incidents.
func (s *server) awaitMessages(want ...string) {
	s.lab.Helper()
	s.lab.await(fmt.Sprintf("the receiver has got %q", want), func() error {
		text, _ := os.ReadFile(s.lab.dir + "/messages")
		var got []string
		for messages := json.NewDecoder(strings.NewReader(string(text))); ; {
			var m struct {
				Event    string
				Incident control.Incident
			}
			if messages.Decode(&m) != nil {
				break
			}
			got = append(got, m.Event+" "+m.Incident.Kind)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
}

// awaitSubjects waits until the incidents of a kind are about exactly these names.
func (s *server) awaitSubjects(kind string, want ...string) {
	s.lab.Helper()
	s.lab.await(fmt.Sprintf("%s reports %s for %q", s.Name, kind, want), func() error {
		status, err := s.status()
		var got []string
		for _, x := range status.Incidents {
			if x.Kind == kind {
				got = append(got, x.Subjects...)
			}
		}
		if err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("got %q", got)
		}
		return err
	})
}

// awaitEmpty waits until the status and the metrics report exactly these names as lost.
func (s *server) awaitEmpty(names ...string) {
	s.lab.Helper()
	s.awaitSubjects("name-down", names...)
	want := fmt.Sprintf(`geodns_steered_names{state="nothing-live"} %d`, len(names))
	s.lab.await(s.Name+" has the metric "+want, func() error {
		r, err := http.Get("http://" + s.Addr + ":8053/metrics")
		if err != nil {
			return err
		}
		defer r.Body.Close()
		text, err := io.ReadAll(r.Body)
		if err == nil && !strings.Contains(string(text), want+"\n") {
			return fmt.Errorf("got %d bytes of metrics without it", len(text))
		}
		return err
	})
}

func (s *server) awaitOver() {
	s.lab.Helper()
	s.awaitEmpty()
	s.awaitMessages("started name-down", "ended name-down")
}
