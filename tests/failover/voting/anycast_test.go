package voting

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

const anycastAddr = "192.0.2.53"

// spawn runs a program until the test ends.
func (w *world) spawn(words ...string) {
	harness.NewMachine(w.T, "routing", "").LaunchProgram(words...)
}

// announce runs BIRD and the script of the manual beside a server.
func (s *server) announce() {
	manual, err := os.ReadFile(project.Path("docs/balancer.md"))
	s.w.must(err)
	local := strings.NewReplacer("198.51.100.10", s.Addr, "198.51.100.1", s.w.prefix(s.site)+".1", "birdc", "/usr/sbin/birdc -s "+s.Path("bird.ctl"),
		"/var/lib/geodns", s.Dir)
	for _, block := range regexp.MustCompile("(?s)```(bird|sh)\n(.*?)```").FindAllStringSubmatch(string(manual), -1) {
		s.Write(block[1], local.Replace(block[2]))
	}
	site := s.w.sites[s.site]
	s.w.spawn(append(site.Enter(), "/usr/sbin/bird", "-f", "-c", s.Path("bird"), "-s", s.Path("bird.ctl"))...)
	s.w.await("BIRD has started", func() error { return exec.Command("/usr/sbin/birdc", "-s", s.Path("bird.ctl"), "show status").Run() })
	s.w.spawn(append(site.Enter(), s.Path("sh"))...)
}

// newAnycast starts three servers that announce one address to the router. The anchors are at a fourth site.
func newAnycast(t *testing.T) *world {
	w := newWorld(t, 4)
	w.listen(3, ":443")
	router := "router id 10.0.0.1;\nprotocol device {}\nprotocol kernel { ipv4 { export all; }; }\n"
	for site := range 3 {
		s := w.add(site)
		s.settings = fmt.Sprintf("anchors: [\"tcp://%s.17:443\", \"tcp://%[1]s.18:443\"]\n", w.prefix(3))
		s.flags = []string{"--http", "127.0.0.1:8053", "--listen", s.Addr + ":53", "--listen", anycastAddr + ":53"}
		w.sites[site].IP("address add " + anycastAddr + "/32 dev lo")
		router += fmt.Sprintf("protocol bgp %s { local %s.1 as 64496; neighbor %s as 64512; connect delay time 1; "+
			"ipv4 { import all; export none; }; }\n", s.Name, w.prefix(site), s.Addr)
		s.announce()
	}
	first := w.servers[0]
	first.Write("router", router)
	w.spawn("/usr/sbin/bird", "-f", "-c", first.Path("router"), "-s", first.Path("router.ctl"))
	w.start()
	return w
}

func (w *world) router(command string) string {
	out, _ := exec.Command("/usr/sbin/birdc", "-s", w.servers[0].Path("router.ctl"), command).CombinedOutput()
	return string(out)
}

// awaitRoutes waits until the router has routes from exactly these servers.
func (w *world) awaitRoutes(want string) time.Time {
	w.Helper()
	return w.await("the router has routes from "+want, func() error {
		text := w.router("show route")
		names := slices.Sorted(slices.Values(regexp.MustCompile(`\bns\d`).FindAllString(text, -1)))
		return unless(strings.Join(names, " ") == want, text)
	})
}

func (w *world) withdrawals() string {
	return fmt.Sprint(regexp.MustCompile(`Import withdraws: +\d+`).FindAllString(w.router("show protocols all \"ns*\""), -1))
}

func (s *server) routez() string {
	words := append(s.w.sites[s.site].Enter(), "curl", "-sS", "-m", "30", "http://127.0.0.1:8053/routez")
	out, _ := exec.Command(words[0], words[1:]...).CombinedOutput()
	return strings.TrimSpace(string(out))
}

// breakHTTP makes /routez refuse connections, and waits until the script has been through two rounds with that.
func (s *server) breakHTTP() {
	site := s.w.sites[s.site]
	site.Run("nft", "add table ip http; add chain ip http out { type filter hook output priority 0; }; "+
		"add rule ip http out tcp dport 8053 tcp flags syn counter reject with tcp reset")
	s.w.await("the script has tried /routez five times", func() error {
		words := append(site.Enter(), "nft", "list table ip http")
		out, _ := exec.Command(words[0], words[1:]...).CombinedOutput()
		return unless(regexp.MustCompile(`packets ([5-9]|\d\d+) `).Match(out), string(out))
	})
}

func (w *world) awaitProblem(code problem.Code, want bool, servers ...*server) time.Time {
	w.Helper()
	return w.await(fmt.Sprintf("%s is %t", code, want), w.each(func(s *server) error {
		status, err := s.status()
		has := slices.ContainsFunc(status.Problems, func(p problem.Problem) bool { return p.Code == code })
		return cmp.Or(err, unless(has == want, status.Problems))
	}, servers...))
}

// The manual's recipe withdraws a server for its own faults, and none for a fault that all share.
func TestAnycast(t *testing.T) {
	w := newAnycast(t)
	ns0, ns1, ns2 := w.servers[0], w.servers[1], w.servers[2]
	w.awaitRoutes("ns0 ns1 ns2")
	w.awaitAnswer("ns0", anycastAddr, &server{Machine: &harness.Machine{Name: "anycast", Addr: anycastAddr}})

	cut := w.firewall(w.cut(2)...) // the BGP session stays up
	w.figure("a cut-off server loses its route", w.awaitRoutes("ns0 ns1").Sub(cut), 10*time.Second)
	w.firewall()
	w.awaitRoutes("ns0 ns1 ns2")

	w.must(ns1.run("route", "out", "--force"))
	w.awaitRoutes("ns0 ns2")
	w.must(ns1.run("upgrade"))
	if got := ns1.routez(); got != "taken out by geodns route out" {
		t.Errorf("after route out and an upgrade, /routez is %q, want it taken out", got)
	}
	ns1.breakHTTP()
	if routes := w.router("show route"); strings.Contains(routes, "ns1") {
		t.Errorf("a server that is out was announced while /routez did not answer:\n%s", routes)
	}
	w.must(ns1.run("route", "in"))
	w.awaitRoutes("ns0 ns1 ns2")
	w.sites[ns1.site].Run("nft", "delete table ip http")

	before := w.withdrawals()
	own := fmt.Sprintf("ip saddr 10.%d.0.0/16 ", w.id)
	w.firewall(own+"th dport 7946", own+"tcp dport 80")
	for _, s := range w.servers {
		s.Write("zones/typo.example.zone", "x A 192.0.2\n")
		if s.run("reload") == nil {
			t.Errorf("%s accepted a broken zone file", s.Name)
		}
	}
	w.await("all are alone, and find the remote nodes dead", w.each(func(s *server) error {
		return cmp.Or(s.hears(1), s.expect("www", w.node(s.site)))
	}))
	w.must(w.each(func(s *server) error {
		got := s.routez()
		return unless(got == "ok", "/routez after shared faults: "+got)
	})())
	if after := w.withdrawals(); after != before || after == "[]" {
		t.Errorf("shared faults changed the router's counts from %s to %s, want no withdrawal", before, after)
	}
	if err := ns0.run("route", "out"); err == nil || !strings.Contains(err.Error(), "--force") {
		t.Errorf("route out on a server that hears no other: got %v, want a refusal", err)
	}
	ns2.Kill()
	w.awaitRoutes("ns0 ns1")
	w.must(ns0.run("route", "out", "--force"))
	status, err := ns0.status()
	if got := fmt.Sprint(status.Incidents); err != nil || !strings.Contains(got, "No name server that is heard passes /routez") {
		t.Errorf("the incidents of the last server after route out are %s, %v; want one about /routez", got, err)
	}
}

// Under systemd, a query waits through a restart. Its answer must not overrule the new process's /routez.
func TestAnycastScriptDuringRestart(t *testing.T) {
	manual, err := os.ReadFile(project.Path("docs/balancer.md"))
	if err != nil {
		t.Fatal(err)
	}
	const restart = `
curl() { if [ -e started ]; then printf 503; else printf 000; fi; }
dig() { touch started; }
birdc() { echo "$1" >&2; exit; }
sleep() { :; }
`
	cmd := exec.Command("sh", "-c", restart+string(regexp.MustCompile("(?s)```sh\n(.*?)```").FindSubmatch(manual)[1]))
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); string(out) != "disable\n" {
		t.Errorf("the script told BIRD %q (%v), want disable", out, err)
	}
}

// A typo in a check reaches the secondaries by transfer, and changes no answer and no failover.
func TestEditedCheck(t *testing.T) {
	w := newTrio(t)
	ns0, edited := w.servers[0], time.Now()
	ns0.serve(strings.Replace(w.zone(), "port=80", "port=81", 1))
	w.figure("all servers report the edit", w.awaitProblem("check-on-trial", true).Sub(edited), 5*time.Second)
	w.must(w.each(func(s *server) error { return s.run("upgrade") }, w.servers[:2]...)())
	w.awaitProblem("check-on-trial", true)
	if status, err := w.servers[1].status(); err != nil || !strings.Contains(fmt.Sprint(status.Incidents[0]), "port=81, was port=80") {
		t.Errorf("a secondary reports %+v (%v), want the edit first", status.Incidents, err)
	}
	w.must(w.nodes[2].Close())
	w.awaitAnswer("www", w.nodesAt(0, 1))
	w.awaitAnswer("db", w.node(1))

	w.must(cmp.Or(w.nodes[0].Close(), w.nodes[1].Close()))
	w.await("a real outage comes before the trial", func() error {
		status, err := ns0.status()
		return cmp.Or(err, unless(len(status.Incidents) > 0 && status.Incidents[0].Kind == "name-down", status.Incidents))
	})

	var undo string
	w.await("the status names a rollback", func() error {
		status, err := ns0.status()
		undo = regexp.MustCompile(`zone rollback \S+ \d+`).FindString(fmt.Sprint(status.Incidents))
		return cmp.Or(err, unless(undo != "", status.Incidents))
	})
	w.must(ns0.run(strings.Fields(undo)...))
	w.awaitProblem("check-on-trial", false)
}
