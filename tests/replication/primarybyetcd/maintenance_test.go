package primarybyetcd

import (
	"testing"
	"time"

	"geodns/tests/harness/suite"
)

// A drained site is switched off and on again. Its name server and its member of etcd go first, and return last.
// No message is sent.
func TestMaintenanceIsQuiet(t *testing.T) {
	for _, fleet := range []struct {
		name     string
		layout   int
		withEtcd bool
	}{{"etcd false", threeSites, false}, {"etcd true", threeSites, true}, {"built-in", builtIn, true}} {
		t.Run(fleet.name, func(t *testing.T) {
			suite.Outages.Only(t)
			t.Parallel()
			e := newEstateOn(newCluster(t, fleet.layout), fleet.withEtcd)
			primary := e.servers[0]
			primary.MustRun("drain", "fra")
			time.Sleep(35 * time.Second) // the TTL
			m := e.servers[2]
			start := m.startServer
			if fleet.withEtcd {
				start = m.start
			}
			m.kill()
			time.Sleep(calmLasts) // the nodes are stopped later
			startNodes := e.stopNodes(nodesOf(m))
			time.Sleep(calmLasts) // the work
			startNodes()
			time.Sleep(outageLasts + calmLasts) // a consequence is reported a minute after its cause has ended
			start()
			time.Sleep(calmLasts) // the operator checks the site
			primary.MustRun("undrain", "fra")
			e.awaitCalm()
			time.Sleep(calmLasts) // a message would be due after noticeWait
			e.wantMessages()
		})
	}
}
