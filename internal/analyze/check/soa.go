package check

import (
	"bytes"
	"fmt"
	"time"

	"geodns/internal/dns/wire"
)

const (
	day  = 24 * 60 * 60 // seconds
	week = 7 * day
	// advisedNegativeTTL is one round of the watch of delegations.
	advisedNegativeTTL = 300
)

// soa checks the SOA fields (RFC 1912 2.2, RIPE-203).
func (c *checker) soa() {
	rec := c.z.soa
	if rec == 0 {
		return
	}
	s, ok := wire.ParseSOA(c.z.data(rec))
	if !ok {
		return
	}
	c.soaNames(rec, &s)
	c.serialNumber(rec, s.Serial)
	switch {
	case s.Refresh < 60:
		c.at("soa-refresh", rec, fmt.Sprintf("REFRESH is only %d seconds, so secondaries will poll very frequently", s.Refresh),
			"set REFRESH to at least 60 seconds, and rely on NOTIFY for fast updates")
	case s.Refresh > week:
		c.at("soa-refresh", rec, fmt.Sprintf("REFRESH is %s, so a secondary that misses a NOTIFY may serve stale data for that long",
			formatDuration(s.Refresh)), "set REFRESH to one week or less; one day is common (RIPE-203)")
	}
	switch {
	case s.Retry == 0:
		c.at("soa-retry", rec, "RETRY is 0 seconds: secondaries retry continuously while the primary is down",
			"set RETRY to a fraction of REFRESH, such as 600")
	case s.Retry >= s.Refresh:
		c.at("soa-retry", rec, fmt.Sprintf("RETRY (%d seconds) should be less than REFRESH (%d seconds)", s.Retry, s.Refresh),
			"set RETRY to a fraction of REFRESH (RFC 1912 2.2)")
	}
	switch {
	case uint64(s.Expire) <= uint64(s.Refresh)+uint64(s.Retry):
		c.at("soa-expire", rec,
			fmt.Sprintf("EXPIRE (%d seconds) should exceed REFRESH plus RETRY, or one missed refresh will expire the zone on secondaries",
				s.Expire), "set EXPIRE to at least one week, typically 604800 to 3600000 seconds (RFC 1912 2.2)")
	case s.Expire < 2*day:
		c.at("soa-expire", rec, fmt.Sprintf("EXPIRE is only %s, so the zone would expire if the primary were down for a weekend",
			formatDuration(s.Expire)), "set EXPIRE to at least one week, typically 604800 to 3600000 seconds (RFC 1912 2.2)")
	}
	if s.Minimum > day {
		c.at("soa-minimum", rec, fmt.Sprintf("MINIMUM is %s, so cached negative answers can hide a new name for that long",
			formatDuration(s.Minimum)), "set MINIMUM to five minutes (300) or less, and set the default TTL with $TTL (RFC 2308 4)")
	}
	c.noteNegativeTTL(rec, &s)
}

// noteNegativeTTL reports a signed zone whose cached denials (RFC 8198) would keep the watch from seeing an outage.
func (c *checker) noteNegativeTTL(rec recID, s *wire.SOA) {
	signed := signedHere(c) || c.apexNode.get(wire.TypeRRSIG) != nil
	if ttl := min(c.z.rec(rec).ttl, s.Minimum); signed && ttl > advisedNegativeTTL {
		c.addNote(c.z.pos(rec), fmt.Sprintf("the negative TTL is %d seconds, so geodns may notice an outage of this signed zone that much later", ttl),
			"set MINIMUM, the last number of the SOA record, to five minutes (300) or less")
	}
}

func (c *checker) soaNames(rec recID, s *wire.SOA) {
	switch k, n := c.z.resolve(s.Primary); {
	case looksLikeAddress(s.Primary, c.z.apex):
		c.at("soa-mname", rec, "the SOA primary server "+text(s.Primary)+" looks like an IP address", "use the primary server's hostname")
	case k == missing || (k == exists && empty(n)):
		c.at("soa-mname", rec, "the SOA primary server "+text(s.Primary)+" does not exist",
			c.suggestDotOr(s.Primary, k, "use the primary server's hostname, with a trailing dot if it is in another zone"))
	}
	switch {
	// RFC 1035 8: the first label is the local part.
	case bytes.IndexByte(s.Mailbox, '@') > 0:
		c.at("soa-rname", rec, "the SOA contact address "+text(s.Mailbox)+" contains an @",
			"replace the @ with a dot, and add a trailing dot: hostmaster.example.org. (RFC 1035 8)")
	case wire.Labels(s.Mailbox) < 2 && len(c.z.apex) > 1:
		c.at("soa-rname", rec, "the SOA contact address "+text(s.Mailbox)+" has no domain",
			"use a full address in DNS form, such as hostmaster.example.org. (RFC 1035 8)")
	case wire.EqualFold(s.Mailbox, c.z.apex):
		c.at("soa-rname", rec, "the SOA contact address "+text(s.Mailbox)+" is just the zone name",
			"prepend a mailbox name, such as hostmaster (RFC 2142 7)")
	case c.repeatsApex(s.Mailbox):
		c.at("soa-rname", rec, "the SOA contact address "+text(s.Mailbox)+" contains the zone name twice", "add a trailing dot")
	}
}

// serialNumber reports a serial that is zero or looks like a future date.
func (c *checker) serialNumber(rec recID, serial uint32) {
	if serial == 0 {
		c.at("serial-zero", rec, "the serial is 0, which some software treats as unset", "start at 1, or use a date such as 2026112001")
		return
	}
	date, err := time.Parse("20060102", fmt.Sprint(serial/100))
	// RFC 1912 2.2: YYYYMMDDnn. Allow one day for time zones.
	if err == nil && serial >= 1990010100 && date.After(c.o.Now.Add(day*time.Second)) {
		c.at("serial-future", rec, fmt.Sprintf("serial %d is a date in the future, so date-based serials will count as older until then",
			serial), "use today's date if no secondary has this serial yet; otherwise keep incrementing it (RFC 1912 3.1)")
	}
}

func formatDuration(seconds uint32) string {
	d := time.Duration(seconds) * time.Second
	if d >= 48*time.Hour {
		return fmt.Sprintf("%d days", seconds/day)
	}
	return d.String()
}

func (c *checker) ttls(n *node) {
	for _, s := range n.sets {
		r := s.recs[0]
		if s.typ == wire.TypeRRSIG || s.typ == wire.TypeNSEC3PARAM {
			continue // an RRSIG inherits its RRset's TTL, and a TTL of 0 is normal for NSEC3PARAM
		}
		switch ttl := c.z.rec(r).ttl; {
		case ttl == 0:
			c.at("ttl-zero", r, "the TTL is 0, so resolvers cannot cache the answer", "use a TTL such as 60, unless this is intended")
		case ttl > week:
			c.at("ttl-long", r, "the TTL is "+formatDuration(ttl)+
				", so mistakes can stay cached for a long time (many resolvers cap TTLs at one week)",
				"use a TTL of at most 604800 seconds")
		}
	}
}
