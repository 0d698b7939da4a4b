package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/config"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

const farmKey = `keys: [{name: farm., algorithm: hmac-sha256, secret: "` + farmSecret + `"}]` + "\n"

// relayTo configures m as a secondary that relays updates, as a member of a fleet does.
func (m member) relayTo(primary member) {
	m.adjust = func(c *config.Config) { c.Relay = primary.at }
	m.configure(farmKey + follows(primary))
}

// tryUpdate adds a record, and returns the RCODE of a response whose signature is valid.
func (m member) tryUpdate(network, record string, signed bool) int {
	m.t.Helper()
	rr, err := dns.NewRR(record)
	if err != nil {
		m.t.Fatal(err)
	}
	msg := new(dns.Msg).SetUpdate("a.example.")
	msg.Insert([]dns.RR{rr})
	if signed {
		msg.SetTsig("farm.", dns.HmacSHA256, 300, time.Now().Unix())
	}
	c := dns.Client{Net: network, Timeout: harness.Patience, TsigSecret: map[string]string{"farm.": farmSecret}}
	r, _, err := c.Exchange(msg, m.at.String())
	if err != nil || signed && r.IsTsig() == nil {
		m.t.Fatalf("the update gets %v, %v; want a response, signed if the update was; log:\n%s", r, err, m.log)
	}
	return r.Rcode
}

func TestRelayUpdates(t *testing.T) {
	needs.Programs(t, "nsupdate")
	primary, relay, plain := newMember(t), newMember(t), newMember(t)
	primary.write("zones/a.example.zone", pairText(10, ""))
	primary.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s", primary.at, takesUpdates))
	primary.begin()
	relay.relayTo(primary)
	relay.begin()
	plain.configure(farmKey + follows(primary))
	plain.begin()
	for _, c := range []struct {
		to              member
		network, record string
		signed          bool
		want            int
	}{
		{relay, "udp", "udp.a.example. 60 A 192.0.2.7", true, dns.RcodeSuccess},
		{relay, "tcp", "tcp.a.example. 60 A 192.0.2.8", true, dns.RcodeSuccess},
		{relay, "udp", "ungranted.a.example. 60 AAAA 2001:db8::1", true, dns.RcodeRefused},
		{relay, "udp", "unsigned.a.example. 60 A 192.0.2.9", false, dns.RcodeRefused},
		{plain, "udp", "plain.a.example. 60 A 192.0.2.9", true, dns.RcodeRefused},
	} {
		if got := c.to.tryUpdate(c.network, c.record, c.signed); got != c.want {
			t.Errorf("the update of %s gets %s, want %s", c.record, dns.RcodeToString[got], dns.RcodeToString[c.want])
		}
	}
	nsupdate := exec.Command("nsupdate", "-y", "hmac-sha256:farm.:"+farmSecret)
	nsupdate.Stdin = strings.NewReader(fmt.Sprintf("server %s %d\nzone a.example\nupdate add bind.a.example. 60 A 192.0.2.6\nsend\n", relay.at.Addr(), relay.at.Port()))
	if out, err := nsupdate.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("nsupdate: %v\n%s", err, out)
	}
	primary.answers("udp", "192.0.2.7")
	primary.answers("tcp", "192.0.2.8")
	primary.answers("bind", "192.0.2.6")
	primary.awaitSerial("a.example", 13)

	if err := primary.end(); err != nil {
		t.Fatal(err)
	}
	if got := relay.tryUpdate("udp", "late.a.example. 60 A 192.0.2.9", true); got != dns.RcodeServerFailure {
		t.Errorf("an update without the primary gets %s, want SERVFAIL", dns.RcodeToString[got])
	}
	relay.awaitLog("cannot relay it to the primary")
}

// Nothing notifies the relay, so only its own request can bring the update.
func TestRelayServesWhatItAcknowledges(t *testing.T) {
	primary, relay := newMember(t), newMember(t)
	primary.write("zones/a.example.zone", pairText(10, ""))
	primary.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s", primary.at, takesUpdates))
	primary.begin()
	relay.relayTo(primary)
	relay.begin()
	relay.awaitSerial("a.example", 10)
	for i, network := range []string{"udp", "tcp", "udp", "tcp"} {
		name := fmt.Sprintf("new%d.a.example.", i)
		if got := relay.tryUpdate(network, name+" 60 A 192.0.2.7", true); got != dns.RcodeSuccess {
			t.Fatalf("adding %s: %s, want NOERROR", name, dns.RcodeToString[got])
		}
		if got := relay.address(name); got != "192.0.2.7" {
			t.Logf("%s is %s after its acknowledgement; only a stall beyond the limit allows that", name, got)
			relay.awaitLog("the transfer has not finished")
		}
	}
	relay.awaitSerial("a.example", 14)

	primary.reconfigure("allow: [127.0.0.1", "allow: [127.0.0.99")
	if got := relay.tryUpdate("tcp", "stuck.a.example. 60 A 192.0.2.7", true); got != dns.RcodeSuccess {
		t.Errorf("an update that cannot be transferred: %s, want the primary's NOERROR", dns.RcodeToString[got])
	}
	relay.awaitLog("may still give the old answer")
}

// Two servers that take each other for the primary don't pass an update back and forth.
func TestRelayLoop(t *testing.T) {
	a, b := newMember(t), newMember(t)
	a.relayTo(b)
	b.relayTo(a)
	a.begin()
	b.begin()
	if got := a.tryUpdate("udp", "x.a.example. 60 A 192.0.2.9", true); got != dns.RcodeServerFailure {
		t.Errorf("the relayed update gets %s, want SERVFAIL", dns.RcodeToString[got])
	}
	b.awaitLog("disagree about who is the primary")
}
