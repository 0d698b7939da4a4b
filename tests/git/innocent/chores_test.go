package innocent

import (
	"fmt"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/tests/harness"
)

// These acts happen on the servers.

func (c *company) pickMember() *harness.Machine { return pick(c.random, c.Members...) }

func (c *company) makeChallenge() dns.RR {
	rr, err := dns.NewRR("_acme-challenge." + mainZone + ". 60 TXT " + c.challenge)
	c.must(err)
	return rr
}

// renewCertificate sets a challenge, waits for it, and deletes it, as certbot does.
func (c *company) renewCertificate() {
	c.challenge = fmt.Sprint("token", c.nextNumber())
	c.sendChallenge((*dns.Msg).Insert)
	c.await(c.checkAnswers)
	c.sendChallenge((*dns.Msg).Remove)
	c.challenge = ""
}

func (c *company) sendChallenge(operation func(*dns.Msg, []dns.RR)) {
	update := new(dns.Msg).SetUpdate(mainZone + ".")
	operation(update, []dns.RR{c.makeChallenge()})
	c.must(sendUpdate(c.pickMember(), update))
}

func sendUpdate(m *harness.Machine, update *dns.Msg) error {
	client := dns.Client{Net: "tcp", Timeout: harness.Patience, TsigSecret: map[string]string{"acme.": secret}}
	r, _, err := client.Exchange(update.SetTsig("acme.", dns.HmacSHA256, 300, time.Now().Unix()), m.Addr+":53")
	if err != nil || r.Rcode != dns.RcodeSuccess {
		return fmt.Errorf("%s answers a challenge with %v (error: %v), want NOERROR", m, r, err)
	}
	return nil
}

func (c *company) drainOrUndrain() {
	if c.drained != "" {
		c.pickMember().MustRun("undrain", c.drained)
		c.drained = ""
		return
	}
	c.drained = pick(c.random, c.Web...)
	c.pickMember().MustRun("drain", c.drained, "--for", "2h")
}

// awaitSafe is what the manual asks for before a server is stopped.
func (c *company) awaitSafe() {
	if c.members > 1 {
		c.findPrimary().MustRun("status", "--wait-safe=90s")
	}
}

func (c *company) promoteOther() {
	if m := c.pickMember(); m != c.findPrimary() {
		c.awaitSafe()
		m.MustRun("promote")
	}
}

func (c *company) whileStopped(m *harness.Machine, script string) {
	c.awaitSafe()
	m.Stop()
	m.MustShell(script)
	m.Start()
}

func (c *company) restartPrimary() { c.whileStopped(c.findPrimary(), ":") }

func (c *company) moveToNewDisk() {
	c.whileStopped(c.pickMember(), "cp -a state new; rm -r state; mv new state; chown -R root: state")
}

func (c *company) crash() {
	c.awaitSafe()
	m := c.pickMember()
	m.Kill()
	m.Start()
}

func (c *company) upgrade() {
	for _, m := range c.Members {
		m.InstallBinary(target.Binary)
		m.MustRun("upgrade")
		c.must(m.AwaitExit()) // only then is the new process the test's child
		m.Follow(c.readStatus(m).PID)
		c.findPrimary()
	}
}

// restoreBackup restores a primary that has renewed a certificate since its backup, and has perhaps pulled a commit.
func (c *company) restoreBackup() {
	m := c.findPrimary()
	_, err := m.RunWithConfig("backup", "../backup.tar")
	c.must(err)
	c.renewCertificate()
	if pick(c.random, false, true) {
		c.Clone.Append(c.ZoneFile, c.makeHosts(1)...)
		c.commit()
	}
	c.judge()
	c.whileStopped(m, "rm -r state; tar -C / -xf ../backup.tar ${PWD#/}/state; rm ../backup.tar")
	c.judge(problem.SecondaryAhead)
	c.renewCertificate() // the next change passes the secondary's serial
}

func (c *company) workWithoutSecondary() {
	if c.secondary == nil {
		return
	}
	c.secondary.Stop()
	c.renewCertificate()
	c.addHosts()
	chores := []func(){c.restartPrimary, c.moveToNewDisk, c.crash, c.promoteOther}
	chores[c.random.IntN(len(chores))]()
	c.judge(problem.DelegationServerSilent) // the absence itself is true
	c.startSecondary()
	c.await(c.checkAnswers)
	for _, m := range c.Members {
		m.MustRun("reload", "--local") // it checks the delegations now, instead of within a minute
	}
}
