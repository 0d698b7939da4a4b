package primarybyetcd

import (
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
)

// These are paths relative to a machine's directory, which stands for /etc/geodns. Its parent stands for the root.
const (
	configFile  = "geodns.yaml"
	keyFile     = "fleet.key"
	zoneFile    = "zones/shop.example.zone"
	varDir      = "../var"
	storeDir    = varDir + "/lib/geodns"
	builtInDir  = storeDir + "/geodns.db.etcd"
	backupDir   = "../backup"
	etcdDir     = varDir + "/lib/etcd/geodns"
	etcdOptions = "../etc/default/etcd"
)

// machine runs an etcd member, and geodns unless it is the witness.
type machine struct {
	*harness.Machine
	c          *cluster
	listedSite string           // its site in fleet.servers
	etcd       *harness.Machine // runs its member of an outside etcd
	control    *control.Client
	// stopFreezing is set while the built-in etcd is kept frozen.
	stopFreezing func()
	// liveSince is nil from a kill or freeze until the server has answered again.
	liveSince atomic.Pointer[time.Time]
}

func (c *cluster) address(number int) string { return c.fleet.Address(number, 10) }

// addMachine makes a machine a part of the cluster, but not one of its servers.
func (c *cluster) addMachine(base *harness.Machine) *machine {
	m := &machine{Machine: base, c: c, listedSite: siteNames[len(c.machines)], control: control.NewClient(base.Socket)}
	m.control.Timeout = patience
	m.KeepsFiles = playsRandomly
	m.etcd = harness.NewMachine(c, "etcd-"+m.Name, "")
	m.etcd.Site = m.Site
	c.machines = append(c.machines, m)
	return m
}

// withoutEtcd is the argument of configure for a fleet that lacks the key.
const withoutEtcd = "fleet:\n"

// listServers returns the section fleet of geodns.yaml, with the given beginning.
func (c *cluster) listServers(fleet string) string {
	text := fleet + "  key-file: fleet.key\n  servers:\n"
	for _, s := range c.servers {
		text += fmt.Sprintf("    - {name: %s, address: %s, site: %s, signer: true}\n", s.Name, s.Addr, s.listedSite)
	}
	return text + fmt.Sprintf("  relay-commands: %t\n", c.builtIn)
}

// configure gives one server the clone's geodns.yaml, with another beginning of the section fleet.
func (m *machine) configure(fleet string) {
	m.Write(configFile, harness.WithSettings(m.c.clone.Read(configFile), m.c.listServers(fleet)))
}

func (m *machine) startServer() {
	m.c.must(os.MkdirAll(m.Path(storeDir), 0o700))
	m.Launch()
}

func (m *machine) start() {
	m.startEtcd()
	if m.Read(configFile) != "" {
		m.startServer()
	}
}

// signal sends a signal to both programs.
func (m *machine) signal(sig syscall.Signal) {
	m.liveSince.Store(nil)
	m.Signal(sig)
	m.etcd.Signal(sig)
}

func (m *machine) kill() {
	m.signal(syscall.SIGKILL)
	m.killServer()
	if !m.c.builtIn {
		m.killEtcd()
	}
}

func (m *machine) killServer() {
	m.liveSince.Store(nil)
	m.Kill()
}

func (m *machine) status() (control.Status, error) { return m.control.Status(m.c.Context(), false) }
