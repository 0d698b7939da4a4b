package reboots

import (
	"fmt"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
)

// Regression: after the refused removal of a zone's file and entry, the default signed or unsigned that zone.
func TestKeptZoneKeepsSigning(t *testing.T) {
	t.Parallel()
	for _, l := range []layout{pair, guideFleet} {
		for own, byDefault := range map[string]string{"on": "off", "off": "on"} {
			t.Run(string(l)+"-"+own, func(t *testing.T) {
				suite.Extra.Case(t, l == pair)
				t.Parallel()
				startCompany(t, l, "").removeWithEntry(own, byDefault)
			})
		}
	}
}

// removeWithEntry takes the "dnssec" settings of the domain and of "*".
func (c *company) removeWithEntry(own, byDefault string) {
	keysUnder := map[string]int{"on": 1, "off": 0}
	others := `zone: {example.org: {dnssec: on}, "*": {dnssec: ` + byDefault + "}"
	c.Clone.Set(others + ", " + domain + ": {dnssec: " + own + "}}")
	c.addZone()
	c.delegateHere()
	c.awaitRecords(dns.TypeDNSKEY, keysUnder[own])
	describe := func() string { return fmt.Sprint(c.readSigning(), lookUp(c.AwaitPrimary(), dns.TypeDNSKEY)) }
	want := describe()
	for _, s := range []step{
		{"the commit", func(c *company) {
			c.Clone.Remove(zoneFile)
			c.Clone.Set(others + "}")
			c.Push()
			for _, m := range c.Members {
				c.runTimer(m)
			}
		}},
		{"a reboot", (*company).rebootPrimary},
		{"a promotion", func(c *company) { c.promote(c.Members[1], "--force") }},
		{"another reboot", (*company).rebootPrimary},
	} {
		s.do(c)
		c.judge()
		if got := describe(); got != want {
			c.t.Fatalf("after %s, the zone is %s, want %s", s.name, got, want)
		}
	}

	// With its file, the zone follows the default.
	c.addZone()
	if byDefault == "off" {
		c.passTimeUntil("off")
	}
	c.awaitRecords(dns.TypeDNSKEY, keysUnder[byDefault])
}
