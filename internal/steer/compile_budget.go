package steer

import (
	"fmt"
	"slices"
)

// Shared policies, checks and MX targets are expanded for every use, so a small zone can compile to
// a huge Program. The compiler therefore charges all work against a budget, even if it discards the
// result. The prices are estimates, in bytes of memory.
const (
	pricePolicy  = 512
	priceText    = 8 // per byte of policy text, per use
	priceProblem = 512
	priceMember  = 128
	priceLook    = 16   // per probe target that a query may examine; see Rule.targetCount
	priceWord    = 64   // per ranked site and per location tag
	priceTarget  = 2048 // mostly allocated by the health monitor
)

const (
	// A zone's budget is baseBudget plus growth times the zone's size.
	baseBudget = 64 << 20
	growth     = 64
	// SharedBudget is the estimated memory limit for one zone, and for all zones from one primary
	// combined. The first freeBudget bytes of each zone are exempt, so large zones can't crowd out
	// small ones.
	SharedBudget = 1 << 30
	freeBudget   = 64 << 10
	// maxPolicies limits the _steer records of one name. At most four can be in use.
	maxPolicies = 8
)

// Charge returns how much of SharedBudget the program uses. p may be nil.
func (p *Program) Charge() int64 {
	if p == nil {
		return 0
	}
	return p.charge
}

func (c *compiler) budget() int64 {
	return min(baseBudget+growth*int64(c.z.Size()), freeBudget+max(0, SharedBudget-c.o.Charged))
}

func (c *compiler) spend(price int) { c.spent += int64(c.delta * price) }

// exhausted reports whether the budget is used up, and if so fails the current policy.
func (c *compiler) exhausted() bool {
	over := c.spent > c.budget()
	c.failed = c.failed || over
	c.cutShort = c.cutShort || over
	return over
}

// account records how much of the shared budget the program uses. If the budget was exceeded, that
// problem is listed first, because the log shows only a few.
func (c *compiler) account() {
	c.p.charge = max(0, min(c.spent, c.budget())-freeBudget)
	if !c.cutShort {
		return
	}
	text := fmt.Sprintf("steering exceeds this zone's memory limit of %d KiB", c.budget()>>10)
	if c.o.Charged > 0 {
		text += fmt.Sprintf(" (other zones from its primary use %d KiB)", c.o.Charged>>10)
	}
	if c.o.Lenient {
		text += ": queries for the remaining names return all records (SERVFAIL for failover names)"
	}
	c.problems = slices.Insert(c.problems, 0, Problem{
		Owner: c.z.Apex(), Rule: RuleTooMany, Text: text, Remedy: "steer fewer names and addresses, or use fewer checks",
		Warning: c.o.Lenient,
	})
	c.p.unsteered = c.problems[0].Error()
}
