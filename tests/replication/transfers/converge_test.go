package transfers

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
)

const cluster = `$ORIGIN cluster.example.
$TTL 60
@          SOA ns1 hostmaster 1 3600 600 604800 60
           NS  ns1
ns1        A   127.0.0.8
www        A   192.0.2.10
www        A   198.51.100.10
lon._site  TXT "v=site1; net=192.0.2.0/24"
nyc._site  TXT "v=site1; net=198.51.100.0/24"
www._steer TXT "v=steer2; check=none; policy=all"
`

// This measures how long a git pull and a drain on the primary take to change the answers on ten
// secondaries. The documented 0.5 s is not enforced; the times are printed for comparison.
func TestTenSecondaries(t *testing.T) {
	suite.Extra.Only(t) // it only prints times; TestSecondaries and TestRestarts have the transfers and drains
	n := newNetwork(t)
	dir := n.home(1)
	origin, clone := filepath.Join(n.dir, "origin"), filepath.Join(dir, "zones")
	git := func(dir string, args ...string) {
		run(t, dir, "", "git", append([]string{"-c", "user.name=t", "-c", "user.email=t@example.org", "-c", "init.defaultBranch=main"}, args...)...)
	}
	write(t, cluster, origin, "cluster.example.zone")
	git(origin, "init", "-q")
	git(origin, "add", ".")
	git(origin, "commit", "-q", "-m", "1")
	git(dir, "clone", "-q", origin, clone)
	hosts := []int{}
	for h := range 10 {
		hosts = append(hosts, 11+h)
	}
	main := n.geodns(1, setup{notify: hosts})
	var secondaries []*server
	for _, h := range hosts {
		secondaries = append(secondaries, n.geodns(h, setup{secondary: map[string][]int{"cluster.example": {1}}}))
	}
	for _, s := range secondaries {
		reaches(t, s, "cluster.example.", 1)
	}
	var pulls, drains []time.Duration
	for i := range 10 {
		address := fmt.Sprintf("203.0.113.%d", 1+i)
		write(t, cluster+"new A "+address+"\n", origin, "cluster.example.zone")
		git(origin, "commit", "-q", "-a", "-m", "more")
		begin := time.Now()
		git(clone, "pull", "-q")
		all(t, secondaries, "new", func(list []string) bool { return slices.Equal(list, []string{address}) })
		pulls = append(pulls, time.Since(begin))

		begin = time.Now()
		main.control("drain", "lon", "--for", "1h", "--force")
		all(t, secondaries, "www", func(list []string) bool { return slices.Equal(list, []string{"198.51.100.10"}) })
		drains = append(drains, time.Since(begin))
		main.control("undrain", "lon")
		all(t, secondaries, "www", func(list []string) bool { return len(list) == 2 })
	}
	for what, list := range map[string][]time.Duration{"git pull": pulls, "drain": drains} {
		slices.Sort(list)
		t.Logf("from %s on the primary to the answer of the last of ten secondaries: median %v, worst %v", what, list[len(list)/2], list[len(list)-1])
	}
	for _, s := range secondaries {
		awaitSent(t, main, s, "cluster.example.", 20)
		if whole, steps := sentTo(t, main, s, "cluster.example."); whole != 1 || steps < 20 {
			t.Errorf("%s got %d full and %d incremental transfers, want 1 and at least 20", s.addr(), whole, steps)
		}
	}
}

// all waits until every server gives the expected answer for a name.
func all(t *testing.T, servers []*server, name string, is func([]string) bool) {
	t.Helper()
	for _, s := range servers {
		until(t, s.addr()+" answers "+name+" anew", func() bool { return is(addresses(s.at(), name+".cluster.example.")) }, s.log)
	}
}

// addresses queries a name and returns its sorted addresses.
func addresses(at, name string) (list []string) {
	m := new(dns.Msg).SetQuestion(name, dns.TypeA)
	m.RecursionDesired = false
	r, _, err := (&dns.Client{Timeout: 10 * time.Second}).Exchange(m, at)
	if err != nil {
		return nil
	}
	for _, rr := range r.Answer {
		if a, ok := rr.(*dns.A); ok {
			list = append(list, a.A.String())
		}
	}
	slices.SortFunc(list, strings.Compare)
	return list
}
