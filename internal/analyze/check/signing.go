package check

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/sigtables"
)

// maxSignedExpire is the greatest SOA expire that is advisable for a signed zone, in seconds.
const maxSignedExpire = 2 * week

// signedHere reports whether the configuration has geodns sign the zone.
func signedHere(c *checker) bool {
	return c.o.Signing != nil && c.z.soa != 0 && c.o.Signing.Signs(wire.NameString(c.z.apex))
}

// outlives returns how long the secondaries of a zone that geodns signs answer without the primary, or
// 0 for another zone. The signatures last longer.
func outlives(c *checker) time.Duration {
	if !signedHere(c) {
		return 0
	}
	soa, _ := wire.ParseSOA(c.z.data(c.z.soa))
	return time.Duration(soa.Expire) * time.Second
}

// adviseSigning reports what signing changes in a zone.
func adviseSigning(c *checker) {
	if !signedHere(c) {
		return
	}
	if expire := uint32(outlives(c) / time.Second); expire > maxSignedExpire {
		c.at("dnssec-expire", c.z.soa,
			fmt.Sprintf("EXPIRE is %s, and signatures must last longer, so a spoofer can replay removed records for up to %d days",
				formatDuration(expire), expire/day+11),
			"set EXPIRE to 14 days (1209600) or less")
	}
	for _, t := range []wire.Type{wire.TypeDNSKEY, wire.TypeCDS, wire.TypeCDNSKEY} {
		if r := c.z.set(c.z.find(c.z.apex), t); r != 0 {
			c.at("dnssec-replaced", r, `the zone has "dnssec: on", so geodns replaces the file's keys and signatures with its own`,
				"import the keys with geodns dnssec import if the parent has a DS for them, then use the unsigned file")
			break
		}
	}
	size, err := dnssec.MaxGroup, error(nil)
	if c.o.Keys != nil {
		size, err = c.o.Keys.GroupSize(wire.Domain(c.z.apex))
	}
	if errors.Is(err, fs.ErrPermission) {
		c.at("dnssec-keys-unread", c.z.soa, "the zone's keys were not checked: permission denied", "run geodns check as the server's user")
	} else if err != nil {
		c.refuse("dnssec-keys", c.z.soa, "the server cannot sign the zone: "+err.Error(), "")
	}
	specs, _ := sigtables.Needed(c.steering.program, nil, nil, size)
	if err := dnssec.CheckLimits(c.z.apex, specs); err != nil {
		c.refuse("dnssec-limit", c.z.soa, "the server cannot sign the zone: "+err.Error(), "")
	}
	for _, p := range sigtables.Notes(c.steering.program, size) {
		c.addSteeringProblem(&p)
	}
}
