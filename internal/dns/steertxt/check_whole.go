package steertxt

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"time"

	"geodns/internal/dns/wire"
)

// checkWhole validates combinations of tags and applies the defaults that depend on other tags.
func (p *parser) checkWhole(c *Check) {
	if c.Port == 0 && p.tag("port") == nil {
		c.Port = defaultPort(c)
		if c.Port == 0 && c.Type.Knows("port") {
			p.missingTag(p.tag("type").At, "port", "type="+string(c.Type)+" requires port=", "add the port to probe")
		}
	}
	if c.Use == "" && p.tag("use") == nil && c.Type.NeedsEntry() {
		p.missingTag(p.tag("type").At, "use", "type="+string(c.Type)+" requires use=",
			"set use= to the entry in the checks section of geodns.yaml that defines the command, file or credentials")
	}
	if t := p.tag("body"); t != nil && c.Method == "HEAD" {
		p.clash(t.ValueAt, t.Key, "body= cannot be combined with method=HEAD, whose responses have no body",
			"remove body=, or use method=GET")
	}
	if t := p.tag("lag"); t != nil && c.Role == RoleWritable {
		p.clash(t.ValueAt, t.Key, "lag= cannot be combined with role=writable", "remove lag=, which applies only to replicas")
	}
	if c.Flaky.Out && c.Role == RoleWritable {
		p.warn(RuleNoEffect, p.tag("flaky"), "flaky= has no effect with role=writable, because a name stays with its only writer",
			"remove the tag")
	}
	if p.tag("flaky") == nil {
		c.Flaky = c.defaultFlaky()
	}
	p.validateTLS(c)
	p.validateDNS(c)
	p.validateTiming(c)
}

func (p *parser) validateTLS(c *Check) {
	if c.TLS == TLSNone {
		p.validateVerify(c)
		for _, key := range []string{"sni", "cert-days", "use"} {
			if t := p.tag(key); t != nil && (key != "use" || c.Type.Knows("tls")) {
				p.clash(t.At, key, key+"= requires TLS", "add tls=yes, or remove "+key+"=")
			}
		}
		return
	}
	c.SNI = cmp.Or(c.SNI, c.Host)
}

func (p *parser) validateDNS(c *Check) {
	for i := range p.tags {
		t := &p.tags[i]
		if t.Key != "answer" {
			continue
		}
		a, err := netip.ParseAddr(t.Value)
		switch {
		case c.Rcode != wire.RcodeNoError:
			p.clash(t.At, t.Key, "answer= requires rcode=NOERROR", "remove either answer= or rcode=")
		case c.QType == wire.TypeA && (err != nil || !a.Is4()):
			p.clash(t.ValueAt, t.Key, "answer="+quote(t.Value)+" is not an IPv4 address, which qtype=A requires",
				"correct the address or qtype=")
		case c.QType == wire.TypeAAAA && (err != nil || !a.Is6() || a.Zone() != ""):
			p.clash(t.ValueAt, t.Key, "answer="+quote(t.Value)+" is not an IPv6 address, which qtype=AAAA requires",
				"correct the address or qtype=")
		case err == nil && c.QType == wire.TypeSOA:
			qtype := "AAAA"
			if a.Is4() {
				qtype = "A"
			}
			p.warn(RuleAnswer, t, "the check always fails: answer= is an address, but the query type is SOA", "set qtype="+qtype)
		}
	}
}

func (p *parser) validateTiming(c *Check) {
	t := p.tag("timeout")
	switch {
	case t == nil:
		c.Timeout = c.defaultTimeout()
	case c.Timeout > c.Every && !c.Version.defaults().longTimeouts:
		p.clash(t.ValueAt, t.Key, fmt.Sprintf("timeout=%s exceeds every=%s", t.Value, durationText(c.Every)),
			"lower timeout=, or raise every=")
	}
	// Skip the packet loss warning for an invalid check, where it would be misleading.
	if p.errors == 0 {
		p.warnLoss(c)
	}
}

// Assumptions and threshold for the packet loss warning.
const (
	lossRate             = 0.01 // packet loss in each direction
	maxFalseAlarmsPerDay = 1.0
	retransmitAfter      = time.Second // initial SYN retransmission timeout (RFC 6298 2.1)
)

// warnLoss warns if occasional packet loss would make the check mark healthy nodes down.
func (p *parser) warnLoss(c *Check) {
	failed := probeFails(c)
	turns := falseAlarms(c.Every, failed, c.Fall)
	if turns < maxFalseAlarmsPerDay {
		return
	}
	fall := c.Fall
	for fall < maxTurns && falseAlarms(c.Every, failed, fall) >= maxFalseAlarmsPerDay {
		fall++
	}
	remedy := fmt.Sprintf("set fall=%d", fall)
	patient := *c
	patient.Timeout = c.Every
	if c.Version.defaults().longTimeouts {
		patient.Timeout = 2 * retransmitAfter
	}
	if falseAlarms(c.Every, probeFails(&patient), c.Fall) < maxFalseAlarmsPerDay {
		remedy += ", or raise timeout= above 1s so that TCP can retransmit a lost packet"
	}
	at := cmp.Or(p.tag("every"), p.tag("fall"), p.tag("timeout"), &p.tags[0])
	p.warn(RuleLoss, at, "at 1% packet loss, every="+durationText(c.Every)+" with fall="+strconv.Itoa(c.Fall)+
		fmt.Sprintf(" would mark a healthy node down about %.0f times a day", math.Ceil(turns)), remedy)
}

// falseAlarms estimates how many times a day random packet loss marks a healthy node down.
func falseAlarms(every time.Duration, failed float64, fall int) float64 {
	return float64(day) / float64(every) * math.Pow(failed, float64(fall))
}

// probeFails returns the probability that packet loss fails a probe of a healthy node. One lost
// packet is enough, unless TCP has time to retransmit it, in which case it must be lost twice.
func probeFails(c *Check) float64 {
	loss := lossRate
	if overTCP(c) && c.Timeout > retransmitAfter {
		loss *= lossRate
	}
	return 1 - math.Pow(1-loss, float64(packets(c)))
}

func overTCP(c *Check) bool { return c.TCP || c.Type.protocol().traits&datagrams == 0 }

// packets estimates the number of packets in a successful probe.
func packets(c *Check) int {
	n := c.Type.protocol().packets
	if c.TCP {
		n += 2
	}
	if c.TLS != TLSNone {
		n += 4
	}
	return n
}
