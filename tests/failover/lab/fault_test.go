package lab

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/tests/harness"

	"github.com/miekg/dns"
)

// server is what runs on a host.
type server interface {
	kill()
	slow()
	repair()
}

// host is a machine, in all its address families.
type host struct {
	name   string // its first address
	site   string // the label of its site, or else its /24
	addrs  []netip.Addr
	server server

	dead    bool
	slowed  bool
	drained bool
}

// host returns the host that has an address.
func (r *run) host(address string) *host {
	addr := firstAddress(netip.MustParseAddr(address))
	if h := r.hosts[addr]; h != nil {
		return h
	}
	h := &host{name: addr.String(), site: r.siteOf(addr), addrs: []netip.Addr{addr}}
	if r.dual && addr.Is4() {
		h.addrs = append(h.addrs, twinOf(addr))
	}
	r.addAddress(h.addrs...)
	r.hosts[addr] = h
	return h
}

func (r *run) siteOf(addr netip.Addr) string {
	site := netip.PrefixFrom(addr, 24).Masked().String()
	longest := -1
	for _, z := range r.zones {
		z.editTags("site", func(label string, t *tags) {
			for _, text := range t.all("net") {
				if net := netip.MustParsePrefix(text); net.Contains(addr) && net.Bits() > longest {
					site = label
					longest = net.Bits()
				}
			}
		})
	}
	return site
}

// hostsOf returns the hosts in the A and AAAA records of some names.
func (r *run) hostsOf(names ...string) (hosts []*host) {
	r.Helper()
	for _, name := range names {
		addrs := addressesOf(append(r.records(name, dns.TypeA), r.records(name, dns.TypeAAAA)...))
		if len(addrs) == 0 {
			r.Fatalf("%s has no address records", r.absolute(name))
		}
		for _, addr := range addrs {
			if h := r.host(addr.String()); !slices.Contains(hosts, h) {
				hosts = append(hosts, h)
			}
		}
	}
	return hosts
}

func atSite(hosts []*host, site string) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return h.site != site })
}

func sitesOf(hosts []*host) (sites []string) {
	for _, h := range hosts {
		if !slices.Contains(sites, h.site) {
			sites = append(sites, h.site)
		}
	}
	return sites
}

// kill makes hosts refuse connections.
func (r *run) kill(hosts ...*host) {
	for _, h := range hosts {
		h.dead = true
		h.server.kill()
	}
}

// slow makes hosts accept connections, but respond too late.
func (r *run) slow(hosts ...*host) {
	for _, h := range hosts {
		h.slowed = true
		h.server.slow()
	}
}

// dropArriving drops the packets that match an expression of nft. Their senders get no error.
func (r *run) dropArriving(match string) {
	r.Helper()
	const rules = "table ip lab { chain arriving { type filter hook input priority 0; %s drop; }; }\n"
	harness.MustRun(r, "nft", "-f", r.write("rules.nft", fmt.Sprintf(rules, match)))
}

// drain announces maintenance. Plain DNS has no such step.
func (r *run) drain(hosts ...*host) {
	r.Helper()
	if !r.steered {
		return
	}
	for _, h := range hosts {
		h.drained = true
		r.geodns("drain", r.drainName(h), "--force")
	}
}

// drainName returns a host's address. An outside host is drained by its node or its site instead.
func (r *run) drainName(h *host) string {
	name := h.name
	isOutside := func(target string) bool {
		return slices.Contains(addressesOf(r.root.find(target, dns.TypeA)), h.addrs[0])
	}
	r.zones[0].editTags("node", func(label string, t *tags) {
		if isOutside(t.get("target")) {
			name = label
		}
	})
	r.zones[0].editTags("steer", func(_ string, t *tags) {
		for _, cname := range t.all("cname") {
			if site, target, _ := strings.Cut(cname, ":"); isOutside(target) {
				name = site
			}
		}
	})
	return name
}

// repair ends all faults and drains.
func (r *run) repair() {
	r.Helper()
	for _, h := range r.hosts {
		if h.dead || h.slowed {
			h.server.repair()
		}
		if h.drained {
			r.geodns("undrain", r.drainName(h))
		}
		h.dead = false
		h.slowed = false
		h.drained = false
	}
}

// settle waits until geodns has noticed the faults, and no cache has an older answer.
func (r *run) settle() {
	r.Helper()
	if r.steered {
		r.awaitVerdicts()
		time.Sleep(cacheLife) // the TTL ends
	}
}

// probeTarget is an entry of geodns status.
type probeTarget struct {
	Address string
	Type    string
	Verdict string
	Reason  string
}

func (r *run) probeTargets() []probeTarget {
	r.Helper()
	var status struct {
		Nodes struct{ Targets []probeTarget }
	}
	r.must(json.Unmarshal([]byte(r.geodns("status", "--all", "-o", "json")), &status))
	return status.Nodes.Targets
}

// awaitVerdicts waits until the verdict of each probed host matches its faults.
func (r *run) awaitVerdicts() {
	r.Helper()
	if !r.steered {
		return
	}
	r.must(harness.Retry(2*harness.Patience, probeEvery, func() error {
		for _, got := range r.probeTargets() {
			if want, known := r.expectedVerdict(got); known && got.Verdict != want {
				return fmt.Errorf("the %s check of %s is %s (%s), want %s", got.Type, got.Address, got.Verdict, got.Reason, want)
			}
		}
		return nil
	}))
}

// expectedVerdict knows the verdicts of the hosts that have a server.
func (r *run) expectedVerdict(probed probeTarget) (verdict string, known bool) {
	addr, err := netip.ParseAddr(probed.Address)
	if err != nil {
		// A host outside the zones is probed under its name.
		addrs := addressesOf(r.records(dns.Fqdn(probed.Address), dns.TypeA))
		if len(addrs) != 1 {
			return "", false
		}
		addr = addrs[0]
	}
	h := r.hosts[firstAddress(addr)]
	if h == nil || h.server == nil {
		return "", false
	}
	// A web node does not serve its host's other ports, such as SMTP.
	_, isWeb := h.server.(*webNode)
	if isWeb && !slices.Contains([]string{"http", "https", "tcp"}, probed.Type) {
		return "", false
	}
	// A slow host still accepts connections.
	seenSlow := h.slowed && probed.Type != "tcp"
	if h.dead || seenSlow {
		return "down", true
	}
	return "up", true
}
