package manualswitch

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/thirdparty"
)

// addFollowers adds example.net, whose apex is an ALIAS to www. It returns the zone's outside secondary, which has yet to be started.
func (p *pair) addFollowers(setting string) thirdparty.Knot {
	provider := p.nyc.prefix + ".1"
	for _, s := range p.sites() {
		s.Replace(zoneFile, "$TTL 300", "$TTL 2")
		s.Append(zoneFile, "www A "+p.lon.mailboxes(), "www A "+p.nyc.mailboxes(), `www._steer TXT "v=steer2; policy=all; check=box"`)
		s.Append(zoneFile, "static 300 A 192.0.2.1", `static._steer TXT "v=steer2; policy=all; check=none; ttl=300"`)
		s.Write("zones/example.net.zone", `$TTL 2
@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60
@ NS ns1.example.org.
@ NS ns2.example.org.
@ NS provider
provider A `+provider+`
@ ALIAS www.example.org.
static 300 ALIAS static.example.org.
`)
		s.Set(fmt.Sprintf(`zone: {example.net: {alias: %s, transfer: {allow: [%s], notify: ["%[2]s:53"]}}}`, setting, provider))
	}
	return thirdparty.Knot{Dir: p.t.TempDir(), Listen: []string{provider}, Config: fmt.Sprintf(`remote:
  - id: ns1
    address: %s
    via: %s
  - id: ns2
    address: %s
    via: %[2]s
acl:
  - id: members
    address: [%[1]s, %[3]s]
    action: notify
zone:
  - domain: example.net
    master: [ns1, ns2]
    acl: members
    zonefile-sync: -1
    journal-content: none
`, p.lon.Addr, provider, p.nyc.Addr)}
}

func (p *pair) awaitAnswer(m *harness.Machine, name, want string) {
	p.t.Helper()
	p.await(m.Name+" answers for "+name, func() error { return m.Expect(name, want) })
}

// startProvider starts the pair and the outside secondary.
func (p *pair) startProvider(knot thirdparty.Knot) *harness.Machine {
	p.start()
	provider := harness.StartServer(p.t, "knot", knot)
	provider.Addr = knot.Listen[0]
	p.awaitAnswer(provider, "example.net", p.bothNodes())
	return provider
}

func (p *pair) bothNodes() string { return p.lon.mailboxes() + " " + p.nyc.mailboxes() }

// The status advises against "alias: inherit" for a plain secondary. Without that setting, a drain waits for the secondary.
func TestDrainWaitsForProvider(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "knotd")
	p := newPair(t, "", manual)
	knot := p.addFollowers("inherit")
	provider := p.startProvider(knot)
	p.awaitStatus(p.lon, "static.example.net (300 s)")
	p.awaitStatus(p.lon, `omit "alias: inherit"`)
	for _, s := range p.sites() {
		s.Replace("geodns.yaml", "alias: inherit", "alias: in-service")
		s.MustRun("reload")
	}
	p.await("the note about plain secondaries has gone", func() error {
		if got, _ := p.lon.Run("status"); strings.Contains(got, "secondary without steering") {
			return fmt.Errorf("the status is\n%s", got)
		}
		return nil
	})

	provider.Kill()
	if out, err := p.lon.Run("drain", p.nyc.mailboxes(), "--wait", "5s"); err == nil { // the TTL is 2 s
		t.Errorf("while the provider is off, drain --wait succeeds with\n%s\nwant it to time out", out)
	}
	provider.LaunchServer(knot)
	p.lon.MustRun("drain", p.nyc.mailboxes(), "--wait", "90s")
	if err := provider.Expect("example.net", p.lon.mailboxes()); err != nil {
		t.Errorf("after drain --wait: %v", err)
	}
}

// The loss of the primary's site freezes the aliases at an outside secondary until a promotion.
func TestFollowersWaitForPromotion(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "knotd")
	p := newPair(t, "", manual)
	knot := p.addFollowers("in-service")
	messages := filepath.Join(t.TempDir(), "messages")
	for _, s := range p.sites() {
		s.Append("zones/example.net.zone", "mail ALIAS imap.example.org.")
		s.Set("notifications: {wait: 1s, receivers: [{name: mail, command: [/bin/sh, -c, 'cat >>" + messages + "']}]}")
	}
	provider := p.startProvider(knot)
	p.awaitAnswer(provider, "mail.example.net", p.lon.mailboxes())
	p.awaitAnswer(p.nyc.Machine, "mail.example.net", p.lon.mailboxes())
	p.awaitAnswer(p.nyc.Machine, "example.net", p.bothNodes())

	p.lose(p.lon)
	const atProvider = "for geodns promote, and until then point there at secondaries outside the fleet."
	p.await("a message has the waiting names", func() error {
		if got, _ := os.ReadFile(messages); !strings.Contains(string(got), "mail.example.net") || !strings.Contains(string(got), atProvider) {
			return fmt.Errorf("the messages are\n%s", got)
		}
		return nil
	})
	p.awaitStatus(p.nyc, atProvider)
	p.switchTo(p.nyc, p.nyc)
	p.awaitAnswer(p.nyc.Machine, "mail.example.net", p.nyc.mailboxes())
	p.awaitAnswer(provider, "mail.example.net", p.lon.mailboxes())
	p.awaitAnswer(provider, "example.net", p.bothNodes())

	p.promote(p.nyc)
	p.awaitAnswer(provider, "example.net", p.nyc.mailboxes())
	p.awaitAnswer(provider, "mail.example.net", p.nyc.mailboxes())
	if got := p.awaitStatus(p.nyc, "is down"); strings.Contains(got, "for geodns promote") || strings.Contains(got, "not steered") {
		t.Errorf("after the promotion, the status is\n%s\nwant no waiting or unsteered name", got)
	}
}
