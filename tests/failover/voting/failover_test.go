package voting

import (
	"errors"
	"testing"
)

// A manual failover leaves a node that only the primary's site can reach, although the primary's probes pass.
func TestLocalOnlyNodeAtThePrimary(t *testing.T) {
	w := newWorld(t, 3)
	primary := w.add(1)
	w.add(0)
	w.add(2)
	w.start()
	w.awaitFirstStep(primary)
	began := w.firewall("ip daddr " + w.node(1))
	w.figure("the failover has moved everywhere", w.awaitAnswer("db", w.node(0)).Sub(began), deadline)
}

// awaitFirstStep undoes any move of the failover that a stall has caused.
func (w *world) awaitFirstStep(primary *server) {
	w.await("the failover is at its first step", func() error {
		err := primary.expect("db", w.node(1))
		if err != nil { // until the first step is up, failback succeeds with the second
			err = errors.Join(err, primary.run("failback", "db."+origin))
		}
		return err
	})
	w.awaitAnswer("db", w.node(1))
}
