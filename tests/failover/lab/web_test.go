package lab

import "testing"

// TestQuickWeb is the web's share of make test. It counts requests only after the answers have
// settled, so that no stall can change its result.
func TestQuickWeb(t *testing.T) {
	t.Parallel()
	w := nearestSite.named("quick, ")
	w.places = w.places[:1]
	faults := w.scenario("", func(r *run) {
		near := atSite(w.servers(r), "tyo")
		w.visit(r, "healthy", 2)
		r.slow(near...)
		w.visitSettled(r, "slow site", faultRequests)
		r.kill(w.servers(r)...)
		r.settle()
		w.visit(r, "kill all", 1)
		w.playRepair(r)
	})
	faults.variants = faultVariants
	faults.better = slowPhases

	shares := canary.named("quick, ").shares()
	shares.variants = []variant{{dual: true}}
	shares.resolvers = fourResolvers

	additional := additionalData()
	additional.name = "quick, additional data"
	additional.variants = []variant{{signed: true}}
	additional.resolvers = []*resolverKind{unbound}

	for _, s := range []scenario{faults, shares, additional} {
		s.quick = true
		compare(t, s)
	}
}
