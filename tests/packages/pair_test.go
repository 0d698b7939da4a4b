//go:build packages

package packages

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// TestMasterAndSlave types every block of docs/master-slave.md, and tests what the page says between them.
func TestMasterAndSlave(t *testing.T) {
	t.Parallel() // it mostly waits
	r := &reader{company: newCompany(t)}
	r.servers[2].halt()
	r.office.run("systemctl start postfix@-")
	steps, _ := readPage(t, "../master-slave.md")
	outage := slices.IndexFunc(steps, func(s guideStep) bool { return slices.Contains(s.acts, "cut London off") })
	if outage < 0 {
		t.Fatal(`the page has no comment "cut London off", want one`)
	}
	if got := countCommandLines(steps[:outage]); got > 12 {
		t.Errorf("the set-up takes %d command lines, want at most 12", got)
	}
	for _, step := range steps[:outage] {
		r.follow(step)
	}
	for i, m := range r.servers[:2] {
		m.await("geodns status --short", `Nothing to do\. Nodes: 4 up`)
		r.office.await("for _ in {1..20}; do dig @"+publicAddresses[i]+" +short www.example.org | head -1; done | sort -u | wc -l", "^2$")
	}
	r.publishName("before", 0)
	r.awaitName("before", 1)
	r.servers[1].await("geodns pull", "")

	r.inOfficeNetwork("nft", londonCutOff)
	cut := time.Now()
	r.office.await("dig @198.51.100.53 +short www.example.org", `\A198.51.100.10\z`)
	t.Logf("the secondary dropped London's web server after %v", time.Since(cut))
	r.office.await("dig @198.51.100.53 +short example.org MX", `\A10 mx2.example.org.\z`)
	t.Logf("the secondary dropped London's mail server after %v", time.Since(cut))
	steps[outage].acts = nil
	r.office.run("mv ~git/dns.git ~git/lost.git") // the promotion must not depend on the git server
	for _, step := range steps[outage:] {
		r.follow(step)
	}
	r.office.run("mv ~git/lost.git ~git/dns.git")
	r.publishName("after", 1)
	r.inOfficeNetwork("nft", "delete table inet outage")
	r.awaitName("after", 0)
	r.servers[0].await("geodns status --short || true", "Primary: ns2")
}

func countCommandLines(steps []guideStep) (lines int) {
	for _, step := range steps {
		switch step.language {
		case "sh":
			lines += strings.Count(step.text, "\n")
		case "console":
			lines += len(exchanges(step.text))
		}
	}
	return lines
}

// publishName pushes a new name, and lets only the primary pull it.
func (r *reader) publishName(label string, primary int) {
	r.t.Helper()
	r.types("echo '" + label + " A 192.0.2.77' >>zones/example.org.zone; git commit -qam 'Add a name'; git push -q")
	r.servers[primary].await("geodns pull", "")
	r.awaitName(label, primary)
}

func (r *reader) awaitName(label string, server int) {
	r.t.Helper()
	r.office.await("dig @"+publicAddresses[server]+" +short "+label+".example.org", "^192.0.2.77$")
}
