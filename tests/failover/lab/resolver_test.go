package lab

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/miekg/dns"

	"geodns/tests/harness/thirdparty"
)

// This file configures the resolvers. They keep their defaults, except that they use the
// laboratory's root, ask local addresses, and have no minimum TTL.

// resolverKind is a resolver program with its settings.
type resolverKind struct {
	name    string
	program string
	// subnets makes one instance serve all places, and send its clients' subnets.
	subnets bool
	// settings are added to the configuration.
	settings string
	// configure writes the configuration, and returns the command.
	configure func(r *run, i *instance) []string
}

var (
	unbound  = &resolverKind{name: "unbound", program: "unbound", configure: configureUnbound}
	bind     = &resolverKind{name: "bind", program: "named", configure: configureBIND}
	powerDNS = &resolverKind{name: "powerdns", program: "pdns_recursor", configure: configurePowerDNS}
	knot     = &resolverKind{name: "knot", program: "kresd", configure: configureKnot}

	// BIND and Knot Resolver cannot send client subnets.
	unboundECS  = unbound.with("ecs", "module-config: \"subnetcache validator iterator\"\nsend-client-subnet: 0.0.0.0/0").forAllPlaces()
	powerDNSECS = powerDNS.with("ecs", "edns-subnet-allow-list=0.0.0.0/0\necs-add-for=0.0.0.0/0").forAllPlaces()

	fourResolvers = []*resolverKind{unbound, bind, powerDNS, knot}
	allResolvers  = []*resolverKind{unbound, bind, powerDNS, knot, unboundECS, powerDNSECS}
	// unbound's cache for subnets repeats an answer with a TTL of 0 until the second ends, and no setting turns it off.
	uncachingResolvers = []*resolverKind{unbound, bind, powerDNS, knot, powerDNSECS}
)

// with returns the same resolver with further settings.
func (k resolverKind) with(suffix, settings string) *resolverKind {
	k.name += "+" + suffix
	k.settings += settings + "\n"
	return &k
}

func (k resolverKind) forAllPlaces() *resolverKind {
	k.subnets = true
	return &k
}

// instance is one process of a resolver.
type instance struct {
	kind   *resolverKind
	name   string
	listen []netip.Addr
	source netip.Addr
	dir    string
}

func (i *instance) addresses() []string { return strings.Fields(each("%s", i.listen, " ")) }

func (r *run) startInstance(i *instance) {
	i.dir = filepath.Join(r.dir, i.name)
	r.must(os.Mkdir(i.dir, 0o755))
	r.daemon(i.name, nil, i.kind.configure(r, i)...)
}

// startResolvers starts the clients' resolvers, and checks that they validate exactly the signed zones.
func (r *run) startResolvers() {
	started := map[*instance]bool{}
	for _, c := range r.clients {
		if !started[c.instance] {
			started[c.instance] = true
			r.startInstance(c.instance)
		}
	}
	for _, c := range r.clients {
		r.awaitRecord(c.addr, r.absolute("@"), dns.TypeSOA)
		if validated := c.lookup("@", dns.TypeSOA).AuthenticatedData; validated != r.signed {
			r.Fatalf("%s: the AD flag of the SOA record is %v, want %v", c.name, validated, r.signed)
		}
	}
}

// startOwnResolver starts the resolver of geodns, which must work before the zones are served.
func (r *run) startOwnResolver() {
	r.addAddress(ownResolverAddr)
	r.startInstance(&instance{
		kind:   unbound.with("own", `module-config: "iterator"`),
		name:   "own-resolver",
		listen: []netip.Addr{ownResolverAddr},
		source: ownResolverAddr,
	})
	r.awaitRecord(ownResolverAddr, ".", dns.TypeSOA)
}

// each formats every address, and joins the results.
func each(format string, addrs []netip.Addr, separator string) string {
	var parts []string
	for _, addr := range addrs {
		parts = append(parts, fmt.Sprintf(format, addr))
	}
	return strings.Join(parts, separator)
}

func configureUnbound(r *run, i *instance) []string {
	config := fmt.Sprintf(`outgoing-interface: %s
root-hints: ../root.hints
trust-anchor-file: ../root.key
# Shuffling all ports would be most of the startup.
outgoing-port-avoid: 0-60000
unblock-lan-zones: yes
local-zone: 127.in-addr.arpa. nodefault
module-config: "validator iterator"
%s`, i.source, i.kind.settings)
	if r.scenario.uncached {
		// The cache keeps a CNAME with a TTL of 0 until the second ends.
		config += "rrset-cache-size: 0\nrrset-cache-slabs: 1\n"
	}
	if r.scenario.quick {
		config += fmt.Sprintf("infra-cache-min-rtt: %d\n", quickTimeout.Milliseconds())
	}
	return thirdparty.MustPrepare(r, thirdparty.Unbound{Dir: i.dir, Listen: i.addresses(), Config: config})
}

func configureBIND(r *run, i *instance) []string {
	key := r.awaitKey(rootAddr, ".")
	return thirdparty.MustPrepare(r, thirdparty.BIND{
		Dir:       i.dir,
		Listen:    i.addresses(),
		Recursive: true,
		Options:   fmt.Sprintf("query-source address %s; empty-zones-enable no; max-cache-size 8m; %s", i.source, i.kind.settings),
		Config: fmt.Sprintf(`trust-anchors { . static-key %d 3 %d %q; };
zone "." { type hint; file "../root.hints"; };`, key.Flags, key.Algorithm, key.PublicKey),
	})
}

func configurePowerDNS(r *run, i *instance) []string {
	ds := r.awaitKey(rootAddr, ".").ToDS(dns.SHA256)
	anchor := fmt.Sprintf("clearTA()\naddTA('.', '%d %d %d %s')\n", ds.KeyTag, ds.Algorithm, ds.DigestType, ds.Digest)
	config := fmt.Sprintf(`local-address=%s
query-local-address=%s
socket-dir=%s
lua-config-file=%s
hint-file=root.hints
dnssec=validate
dnssec-log-bogus=yes
allow-from=0.0.0.0/0
dont-query=
serve-rfc1918=no
minimum-ttl-override=0
ecs-minimum-ttl-override=0
threads=1
record-cache-shards=16
security-poll-suffix=
disable-syslog=yes
loglevel=4
%s`, each("%s", i.listen, ","), i.source, i.dir, r.write(i.name+"/anchor.lua", anchor), i.kind.settings)
	if r.scenario.quick {
		config += fmt.Sprintf("network-timeout=%d\nmax-total-msec=0\n", quickTimeout.Milliseconds())
	}
	r.write(i.name+"/recursor.conf", config)
	return []string{i.kind.program, "--config-dir=" + i.dir}
}

func configureKnot(r *run, i *instance) []string {
	config := fmt.Sprintf(`%s
net.outgoing_v4('%s')
net.ipv6 = false
cache.size = 10 * MB
cache.min_ttl(0)
modules.load('hints > iterate')
hints.root_file('../root.hints')
trust_anchors.remove('.')
trust_anchors.add_file('../root.key', true)
option('ALLOW_LOCAL', true)
policy.add(policy.suffix(policy.PASS, {todname('in-addr.arpa.')}))
%s`, each("net.listen('%s', 53)", i.listen, "\n"), i.source, i.kind.settings)
	if r.scenario.uncached {
		// The cache keeps a TTL of 0 until the second ends.
		config += "policy.add(policy.all(policy.FLAGS({'NO_CACHE'})))\n"
	}
	return []string{i.kind.program, "-n", "-c", r.write(i.name+"/kresd.conf", config), i.dir}
}
