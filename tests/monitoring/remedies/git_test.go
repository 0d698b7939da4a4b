package remedies

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// guideFleet is the fleet of the guide, with an operator who takes all advice literally.
type guideFleet struct {
	*lab
	fleet *harness.Fleet
}

// Each case follows advice on the guide's fleet. Afterwards the next commit must be served, and no problem may be left.
func TestRemediesWithGit(t *testing.T) {
	suite.Remedies.Only(t)
	for name, play := range map[string]func(guideFleet){
		"probe-allow":            guideFleet.allowProbes,
		"no receiver":            guideFleet.addReceiver,
		"tag-ignored":            guideFleet.removeIgnoredTag,
		"check-on-trial":         guideFleet.revertCheck,
		"zone-file-differs":      guideFleet.keepRollback,
		"restore":                guideFleet.restoreZone,
		"removal":                guideFleet.removeOneZone,
		"removal and a takeover": guideFleet.removeAfterTakeover,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startGuideFleet(t)
			play(g)
			g.addRecords("next A 192.0.2.7")
			g.fleet.AwaitAnswer("next", "192.0.2.7")
			g.awaitNoProblems()
			for _, s := range g.servers {
				if edits := s.MustShell("git status --porcelain"); edits != "" {
					t.Errorf("the checkout of %s has the edits %q, want none", s.Name, edits)
				}
			}
		})
	}
}

func startGuideFleet(t *testing.T) guideFleet {
	g := guideFleet{lab: newLab(t, remedy{}), fleet: harness.NewFleet(t, target, origin)}
	for _, address := range g.fleet.Web {
		g.fleet.ServeWeb(address)
	}
	for _, m := range g.fleet.Members {
		s := &server{Machine: m, lab: g.lab, control: control.NewClient(m.Socket)}
		s.control.Timeout = patience
		g.servers = append(g.servers, s)
	}
	g.fleet.Clone.MustShell("geodns init baker.example; geodns init tailor.example")
	g.fleet.Start()
	return g
}

func (g guideFleet) findRoles() (primary, secondary *server) {
	leader := g.fleet.AwaitPrimary()
	for _, s := range g.servers {
		if s.Machine == leader {
			primary = s
		} else {
			secondary = s
		}
	}
	return primary, secondary
}

func (g guideFleet) primary() *server {
	s, _ := g.findRoles()
	return s
}

// pushAndPull also follows the advice of a pull that refuses a risky configuration.
func (g guideFleet) pushAndPull() {
	g.Helper()
	g.fleet.Push()
	for _, s := range g.servers {
		if out, err := s.try("geodns pull"); err != nil {
			report{from: s, line: out}.run("geodns reload --force")
			s.sh("geodns pull")
		}
	}
}

func (g guideFleet) addRecords(records ...string) {
	g.Helper()
	g.fleet.Clone.Append(g.fleet.ZoneFile, records...)
	g.pushAndPull()
}

// edit makes an edit where the advice was printed, unless the advice names the clone.
func (g guideFleet) edit(r report, change func(*harness.Machine)) {
	g.Helper()
	if !strings.Contains(r.line, "in your clone") {
		change(r.from.Machine)
		r.from.sh("geodns reload")
		return
	}
	change(g.fleet.Clone)
	g.pushAndPull()
}

// continuation matches a line break inside an answer of the status.
var continuation = regexp.MustCompile(`\n {20,}`)

// prints waits until a command's output matches a pattern, and returns the match.
func (s *server) prints(command, pattern string) report {
	s.lab.Helper()
	r := report{from: s}
	s.lab.await(command+" prints "+pattern, func() error {
		out, _ := s.try(command) // advice often comes with an error
		out = continuation.ReplaceAllString(out, " ")
		if r.line = regexp.MustCompile(pattern).FindString(out); r.line == "" {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
	s.lab.Logf("%s prints: %s", command, r.line)
	return r
}

func (g guideFleet) awaitZone(zone, rcode string) {
	g.Helper()
	for _, m := range g.fleet.Running() {
		g.await(m.Name+" returns "+rcode, func() error { return m.Expect("nowhere."+zone, rcode) })
	}
}

func (g guideFleet) allowProbes() {
	node := g.fleet.Address(3, 1)
	g.fleet.ServeWeb(node)
	g.fleet.AllowUpdates("deploy.", strings.Repeat("A", 43)+"=") // the key could add any address, so www needs permission
	g.addRecords("www 30 A " + node)
	_, s := g.findRoles()
	details := s.prints("geodns status --long", "to probe them.*")
	r := s.prints("geodns status --short", `Add the addresses to probe-allow.*\s+.*`)
	g.edit(r, func(m *harness.Machine) { m.Replace("geodns.yaml", "probe-allow: [", "probe-allow: ["+node+", ") })
	s.sh("geodns " + r.find(` (pull.*)$`))
	details.says("in your clone")
	s.prints("geodns status --short", "Nodes: 3 up")
}

func (g guideFleet) addReceiver() {
	r := g.primary().prints("geodns notifications test", "add one to notifications.receivers.*")
	g.edit(r, func(m *harness.Machine) { m.Set("notifications: {receivers: [{name: mail, command: [/bin/true]}]}") })
	r.from.sh("geodns notifications test")
}

func (g guideFleet) removeIgnoredTag() {
	g.addRecords("app 30 A 192.0.2.1", "app 30 A 192.0.2.129",
		`lon._site TXT "v=site1; net=192.0.2.0/25"`, `nyc._site TXT "v=site1; net=192.0.2.128/25; capacity=100"`,
		`app._steer TXT "v=steer2; check=none; policy=failover; order=lon,nyc"`)
	_, s := g.findRoles()
	r := s.reportsOther(problem.TagIgnored)
	r.says("remove the tag")
	g.edit(r, func(m *harness.Machine) { m.Replace(g.fleet.ZoneFile, "; capacity=100", "") })
}

func (g guideFleet) revertCheck() {
	const right, wrong = `type=http; path=/"`, `type=http; port=81; path=/"`
	for _, s := range g.servers {
		s.prints("geodns status --short", "Nodes: 2 up")
	}
	g.fleet.Clone.Replace(g.fleet.ZoneFile, right, wrong)
	g.pushAndPull()
	r := g.primary().prints("geodns status --short", "What do I have to do.*[Rr]evert.*")
	g.edit(r, func(m *harness.Machine) { m.Replace(g.fleet.ZoneFile, wrong, right) })
}

func (g guideFleet) keepRollback() {
	primary, secondary := g.findRoles()
	serial := primary.prints("geodns zone export shop.example", `serial \d+`).find(`\d+`)
	g.addRecords("wrong A 192.0.2.1")
	result := report{from: secondary, line: secondary.sh("geodns zone rollback shop.example " + serial)}
	r := primary.reportsOther(problem.FileDiffers)
	exported := r.run("geodns zone export")
	result.says("in your clone")
	g.edit(r, func(m *harness.Machine) { m.Write(g.fleet.ZoneFile, exported) })
	g.fleet.AwaitAnswer("wrong", "NXDOMAIN")
}

// deleteBaker pushes the removal of baker.example, and returns the advice on it.
func (g guideFleet) deleteBaker() report {
	g.fleet.Clone.MustShell("git rm -q zones/baker.example.*")
	g.pushAndPull()
	return g.readRemovalAdvice()
}

func (g guideFleet) readRemovalAdvice() report {
	return g.primary().prints("geodns status --short", `the zone file for baker.example. is missing.*\n +geodns .*`)
}

func (g guideFleet) restoreZone() {
	primary, secondary := g.findRoles()
	g.deleteBaker()
	primary.sh("geodns reload --force")
	g.awaitZone("baker.example", "REFUSED")
	primary.prints("geodns status --long", "to recover it.*").says("revert the commit and push")
	secondary.prints("geodns zone restore baker.example", ".+").says("revert the commit and push")
	g.fleet.Clone.MustShell("git revert --no-edit HEAD")
	g.pushAndPull()
	g.awaitZone("baker.example", "NXDOMAIN")
}

// Regression: the advice was geodns reload --force, which also accepted the loss of another customer's zone.
func (g guideFleet) removeOneZone() {
	primary, secondary := g.findRoles()
	r := g.deleteBaker()
	g.fleet.Clone.MustShell("git rm -q zones/tailor.example.*")
	g.fleet.Push()
	primary.sh("geodns pull")
	r.runFailing(secondary, "geodns zone reload", "run geodns pull on both")
	g.fleet.Pull()
	r.runOn(secondary, "geodns zone reload")
	g.awaitZone("baker.example", "REFUSED")
	g.awaitZone("tailor.example", "NXDOMAIN")
	g.fleet.Clone.MustShell("git revert --no-edit HEAD")
}

func (g guideFleet) removeAfterTakeover() {
	former := g.deleteBaker().from
	former.Kill()
	g.fleet.AwaitPrimary()
	former.Start()
	g.fleet.AwaitPrimary()
	g.fleet.Pull()
	g.readRemovalAdvice().runOn(former, "geodns zone reload")
	g.awaitZone("baker.example", "REFUSED")
}
