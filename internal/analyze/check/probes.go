package check

import (
	"fmt"
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// Probe is an address that a check is for.
type Probe struct {
	Addr netip.Addr
	// Own is set for the address of a steered record, and not for one in probe=.
	Own bool
	// Send is the check's send=, if any.
	Send string
}

// strangers warns about names whose machines register themselves, if any server would pass their checks.
// The record of a machine that crashes stays, and its address may be given to somebody else.
func (c *checker) strangers(p *steer.Program, registers func(*zone.Zone, []byte) bool) {
	if registers == nil {
		return
	}
	for _, r := range p.Rules() {
		name := slices.Concat(r.Owner, c.z.apex)
		if r.Kind() != steer.Addresses || len(r.Spec.Check) == 0 || !registers(c.zone, name) {
			continue
		}
		identified := slices.ContainsFunc(p.Checks, func(k steer.Check) bool {
			return slices.Contains(r.Spec.Check, k.Name) && identifies(&k.Check)
		})
		if identified {
			continue
		}
		c.addSteeringProblem(&steer.Problem{
			Rule: ruleStranger, Warning: true, Owner: slices.Concat(r.Owner, []byte("\x06_steer"), c.z.apex),
			Text: fmt.Sprintf("machines add themselves to %s, and any server passes its checks: "+
				"a stranger who gets the address of a dead machine gets its clients too", wire.NameString(name)),
			Remedy: "make a check require something that only your machines have, with body=, expect= or verify=yes",
		})
	}
}

// identifies reports whether a check can tell the operator's machines from others that run the same service.
func identifies(k *steertxt.Check) bool {
	expectsContent := k.Body != "" || k.Expect != "" || len(k.Answers) > 0 || k.Service != ""
	// An entry of the configuration may hold a login, a private CA or a program.
	return expectsContent || k.Verify || k.Use != ""
}

const ruleStranger = "steer-stranger"
