// Package dnstree runs a private DNS tree: BIND serves a signed root, a signed org and the zones of providers, and
// unbound validates them. All use port 53 in the test's network namespace, so TestMain must call harness.Isolate.
package dnstree

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/thirdparty"
)

// Tree is the root and org, with the providers below them.
type Tree struct {
	// Registry serves the root and org.
	Registry *Server

	t           testing.TB
	anchor      string   // the root's DS record
	hosts       []string // the address records of all servers
	delegations []string
}

// Start starts the registry. Each address in this package is an IPv4 address, which it adds to the loopback interface.
// The members of a harness.Fleet reach any that Fleet.Address returns for an unused site.
func Start(t testing.TB, address string) *Tree {
	t.Helper()
	harness.NeedsNamespaces(t)
	needs.Programs(t, "named", "unbound", "dnssec-keygen", "dnssec-signzone", "dnssec-dsfromkey")
	tree := &Tree{t: t}
	tree.Registry = tree.newServer("registry", address)
	ds := tree.Registry.ServeSigned("org", tree.hosts...)
	tree.anchor = tree.Registry.ServeSigned(".", "org. NS "+tree.Registry.Host, tree.hosts[0], ds)
	return tree
}

// Delegate replaces all delegations in org, and returns when they are served. The records are lines of a zone file,
// such as "example.org. NS provider.org.".
func (tree *Tree) Delegate(records ...string) {
	tree.t.Helper()
	tree.delegations = records
	tree.Registry.ServeSigned("org", slices.Concat(tree.hosts, records)...)
}

// AddProvider returns the name server NAME.org, which starts when it gets its first zone.
func (tree *Tree) AddProvider(name, address string) *Server {
	tree.t.Helper()
	s := tree.newServer(name, address)
	tree.Delegate(tree.delegations...) // publishes the address
	return s
}

func (tree *Tree) newServer(name, address string) *Server {
	s := &Server{host: newHost(tree.t, name, address), Host: name + ".org.", serials: map[string]uint32{}}
	tree.hosts = append(tree.hosts, s.Host+" A "+address)
	return s
}

// host is the machine of a name server or a resolver.
type host struct {
	Addr string // without a port

	t       testing.TB
	machine *harness.Machine
}

func newHost(t testing.TB, name, address string) host {
	harness.MustRun(t, "ip", "address", "replace", address, "dev", "lo")
	return host{Addr: address, t: t, machine: harness.NewMachine(t, name, "")}
}

// Stop closes the port, until Start is called.
func (h host) Stop() { h.machine.Kill() }

// Query sends one query. The response of a resolver has the AD flag if it is validated.
func (h host) Query(name string, qtype uint16) (*dns.Msg, error) {
	query := new(dns.Msg).SetQuestion(dns.Fqdn(name), qtype).SetEdns0(1232, false)
	query.AuthenticatedData = true
	client := dns.Client{Timeout: harness.Patience}
	response, _, err := client.Exchange(query, net.JoinHostPort(h.Addr, "53"))
	return response, err
}

// Resolver is a validating unbound.
type Resolver struct {
	host
	config string
}

// StartResolver starts a resolver that caches nothing for longer than maxTTL, not even that a server is down.
func (tree *Tree) StartResolver(address string, maxTTL time.Duration) *Resolver {
	tree.t.Helper()
	r := &Resolver{host: newHost(tree.t, "resolver-"+address, address)}
	r.machine.Append("hints", ". NS "+tree.Registry.Host, tree.hosts[0])
	r.config = fmt.Sprintf(unboundConfig, address, tree.anchor, int(maxTTL.Seconds()), r.machine.Socket)
	r.Start()
	return r
}

const unboundConfig = `
  outgoing-interface: %[1]s
  log-servfail: yes
  root-hints: hints
  trust-anchor: %[2]q
  trust-anchor-signaling: no
  cache-max-ttl: %[3]d
  cache-max-negative-ttl: %[3]d
  infra-host-ttl: %[3]d
  val-bogus-ttl: %[3]d
  infra-cache-min-rtt: 1000 # a server on a busy machine is not down
  discard-timeout: 0 # or a client gets no response if the look-up takes two seconds
remote-control:
  control-enable: yes
  control-interface: %[4]s
`

// Start starts a stopped resolver with an empty cache.
func (r *Resolver) Start() {
	r.t.Helper()
	r.machine.LaunchServer(thirdparty.Unbound{Dir: r.machine.Dir, Listen: []string{r.Addr}, Config: r.config})
	harness.Await(r.t, "unbound answers", func() bool {
		_, err := r.Query("localhost", dns.TypeA)
		return err == nil
	})
}

// Forget removes one answer from the cache, and keeps the delegations and keys.
func (r *Resolver) Forget(name string, qtype uint16) {
	r.t.Helper()
	r.machine.MustShell(fmt.Sprintf("unbound-control -c unbound.conf flush_type %s %s", name, dns.Type(qtype)))
}

// SaveCache keeps a copy of the cache for RestoreCache.
func (r *Resolver) SaveCache() {
	r.t.Helper()
	r.machine.MustShell("unbound-control -c unbound.conf dump_cache > cache")
}

// RestoreCache adds the saved answers to the cache, however outdated they are.
func (r *Resolver) RestoreCache() {
	r.t.Helper()
	r.machine.MustShell("unbound-control -c unbound.conf load_cache < cache")
}

// Flush empties the cache, and keeps the port open.
func (r *Resolver) Flush() {
	r.t.Helper()
	r.machine.MustShell("unbound-control -c unbound.conf reload; unbound-control -c unbound.conf status")
}
