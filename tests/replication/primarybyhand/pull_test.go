package primarybyhand

import (
	"fmt"
	"testing"

	"geodns/internal/base/problem"
)

// A commit that the former primary never pulled is served without a person. That proves nothing about a file
// outside git, and the shrink limit still applies.
func TestPullAcceptsHeldFiles(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	c.write("zones/shrunk.example.zone", plainZone+"$GENERATE 1-200 h$ 60 A "+added+"\n")
	c.begin()
	ns1.add("updated")
	c.awaitAnswer("h1.shrunk.example.", added)
	ns2.Write(zoneFile, c.zone("pushed A 192.0.2.101"))
	ns2.Write("zones/new.example.zone", plainZone)
	ns2.Write("zones/shrunk.example.zone", plainZone)
	inCheckout := func(script string) { ns2.MustShell("cd zones; " + script) }
	inCheckout(`git init -qb main; git init -q --bare ~/remote; git remote add origin ~/remote; git add .
		git commit -qm change; git push -qu origin main`)
	ns2.Write("zones/untracked.example.zone", plainZone)
	ns2.MustRun("promote")
	c.awaitProblem(ns2, problem.FileHeld, true)

	ns2.Write("zones/shop.example.expect", "DE pushed A gets 192.0.2.9\n")
	inCheckout(`! geodns pull --config ../geodns.yaml`)
	c.must(ns2.expect("pushed", "NXDOMAIN"))
	inCheckout(`rm shop.example.expect; geodns pull --config ../geodns.yaml`)
	c.must(ns2.expect("pushed", "192.0.2.101"))
	c.note(ns2.expect("updated", added))
	c.note(ns2.expect("ns1.new.example.", "192.0.2.53"))
	c.note(ns2.expect("h1.shrunk.example.", added))
	c.note(ns2.expect("ns1.untracked.example.", "REFUSED"))
}

// Regression: git had brought the former primary's file, but the server had yet to notice. The pull found no need for
// a reload, and then applied that file as if it were still the held one.
func TestPullKeepsRollback(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	inCheckout := func(script string) { ns2.MustShell("cd zones; " + script) }
	c.write(zoneFile, c.zone("app A 192.0.2.101"))
	ns2.Set("watch: off")
	inCheckout(`git init -qb main; git init -q --bare ~/remote; git remote add origin ~/remote; git add .; git commit -qm good`)
	c.begin()
	good := ns1.serial(origin)
	c.write(zoneFile, c.zone("app A 192.0.2.102"))
	c.awaitAnswer("app", "192.0.2.102")
	inCheckout(`git commit -qam mistake; git push -qu origin main; geodns pull --config ../geodns.yaml`)
	ns1.MustRun("zone", "rollback", origin, fmt.Sprint(good))
	c.awaitAnswer("app", "192.0.2.101")

	inCheckout(`git reset -q --hard HEAD~`)
	ns2.MustRun("promote")
	c.awaitProblem(ns2, problem.FileHeld, true)
	inCheckout(`git merge -q --ff-only; geodns pull --config ../geodns.yaml`)
	c.note(ns2.expect("app", "192.0.2.101"))
	c.awaitProblem(ns2, problem.FileHeld, false)
	c.awaitProblem(ns2, "zone-file-differs", true)
}
