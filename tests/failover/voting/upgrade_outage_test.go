package voting

import (
	"os"
	"testing"
)

// The old process keeps the fleet while the new one has the store. With the votes from before, the others
// would overrule it, and the dead node would stay.
func TestOutageDuringUpgrade(t *testing.T) {
	w := newTrio(t)
	self, err := os.Executable()
	w.must(err)
	s := w.servers[2]
	// The subshell keeps the link open, so the upgrade hangs from the crash on until the file is removed.
	s.Write("faulty", `#!/bin/sh
(until grep -q '^State:.Z' /proc/$$/status; do [ -e /proc/$$ ] || exit; sleep 0.1; done
touch `+s.Path("hanging")+`
while [ -e `+s.Path("hanging")+` ]; do sleep 0.1; done) &
exec `+self+" faulty\n")
	s.InstallBinary(s.Path("faulty"))
	ended := make(chan error, 1)
	go func() { ended <- s.run("upgrade", "--timeout", "10m") }()
	w.await("the upgrade to hang", func() error {
		_, err := os.Stat(s.Path("hanging"))
		return err
	})
	w.firewall("ip daddr " + w.node(0))
	w.awaitAnswer("www", w.nodesAt(1, 2))
	if len(ended) > 0 {
		t.Fatalf("the upgrade ended too soon: %v", <-ended)
	}
	w.must(os.Remove(s.Path("hanging")))
	if <-ended == nil {
		t.Error("the upgrade should have failed")
	}
	w.must(s.expect("www", w.nodesAt(1, 2)))
	w.awaitHeard()
}
