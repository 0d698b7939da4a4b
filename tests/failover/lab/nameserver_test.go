package lab

import (
	"cmp"
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"geodns/tests/harness"

	"github.com/miekg/dns"
)

// This file starts the authoritative servers: the geodns under test, and a signed root that
// delegates to it. So resolvers follow real referrals and a real chain of trust.

var (
	rootAddr = netip.MustParseAddr("198.18.0.53")
	// ownResolverAddr is where geodns looks up hosts outside its zones.
	ownResolverAddr = netip.MustParseAddr("198.18.0.54")
)

const rootHints = `. 3600 NS a.root.
a.root. 3600 A 198.18.0.53
`

const rootHead = ". 3600 SOA a.root. hostmaster.root. 1 3600 600 604800 1\n" + rootHints

// commonConfig turns off rate limiting, since a few resolvers stand for all clients.
const commonConfig = `workers: 1
http: ""
watch: off
dnssec: {resolver: off}
rrl: {mode: off}
log: {format: text}
store: store.db
control: control.sock
`

func (r *run) startNameServers() {
	harness.WriteTinyDatabase(r, filepath.Join(r.dir, "world.mmdb"))
	r.write("root.hints", rootHints)
	for _, z := range r.zones {
		r.root.records = append(r.root.records, r.delegation(z)...)
	}
	r.write("root/zones/root.zone", r.root.String())
	rootConfig := fmt.Sprintf("listen: [\"%s:53\"]\ngeo: {database: ../world.mmdb}\nzone: {\".\": {dnssec: on}}\n", rootAddr)
	r.daemon("root", nil, target.Binary, "serve", "--config", r.write("root/geodns.yaml", commonConfig+rootConfig))
	r.write("root.key", r.awaitKey(rootAddr, ".").String()+"\n")
	if len(r.scenario.outside) > 0 {
		r.startOwnResolver()
	}

	for _, z := range r.zones {
		r.writeZone(z)
	}
	r.daemon("geodns", nil, target.Binary, "serve", "--config", r.write("geodns.yaml", r.config()))
	for _, z := range r.zones {
		r.awaitRecord(r.nameServers()[0], z.apex, dns.TypeSOA)
	}
	if r.signed {
		r.publishKeys()
	}
	r.awaitVerdicts()
}

// writeZone writes a zone's file, without the steering records in a plain run.
func (r *run) writeZone(z *zone) {
	served := &zone{apex: z.apex, records: slices.Clone(z.records)}
	if !r.steered {
		served.removeSteering()
	}
	r.write("zones/"+z.apex+"zone", served.String())
}

func (r *run) delegation(z *zone) (records []dns.RR) {
	for _, rr := range z.find(z.apex, dns.TypeNS) {
		records = append(records, rr)
		for _, glue := range z.find(rr.(*dns.NS).Ns, dns.TypeA) {
			glue = dns.Copy(glue)
			glue.Header().Ttl = rr.Header().Ttl
			records = append(records, glue)
		}
	}
	return records
}

// nameServers returns the addresses that geodns listens on.
func (r *run) nameServers() (addrs []netip.Addr) {
	for _, z := range r.zones {
		addrs = append(addrs, addressesOf(r.delegation(z))...)
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}

func (r *run) config() string {
	var b strings.Builder
	b.WriteString(commonConfig)
	b.WriteString("probe-allow: [0.0.0.0/0, \"::/0\"]\n")
	b.WriteString("geo: {database: world.mmdb, networks: networks.csv}\n")
	if !strings.Contains(r.scenario.config, "probe-resolver:") {
		fmt.Fprintf(&b, "probe-resolver: %s:53\n", ownResolverAddr)
	}
	b.WriteString("listen:\n")
	for _, addr := range r.nameServers() {
		fmt.Fprintf(&b, "  - %s:53\n", addr)
	}
	b.WriteString("zone:\n")
	fmt.Fprintf(&b, "  %s: {%s}\n", r.origin, r.scenario.zoneConfig)
	if r.signed {
		b.WriteString("  \"*\": {dnssec: on}\n")
	}
	return b.String() + r.scenario.config + "\n"
}

// publishKeys adds the zones' DS records to the root.
func (r *run) publishKeys() {
	for _, z := range r.zones {
		key := r.awaitKey(r.nameServers()[0], z.apex)
		r.root.records = append(r.root.records, key.ToDS(dns.SHA256))
	}
	r.write("root/zones/root.zone", r.root.String())
	harness.MustRun(r, target.Binary, "reload", "--socket", filepath.Join(r.dir, "root", "control.sock"))
	r.awaitRecord(rootAddr, r.zones[0].apex, dns.TypeDS)
}

func (r *run) awaitKey(server netip.Addr, apex string) *dns.DNSKEY {
	r.Helper()
	for _, rr := range r.awaitRecord(server, apex, dns.TypeDNSKEY) {
		if key, ok := rr.(*dns.DNSKEY); ok && key.Flags&dns.SEP != 0 {
			return key
		}
	}
	r.Fatalf("zone %s has no key-signing key", apex)
	return nil
}

// awaitRecord waits until a server answers with records, and returns them.
func (r *run) awaitRecord(server netip.Addr, name string, qtype uint16) []dns.RR {
	r.Helper()
	var reply *dns.Msg
	var err error
	answered := harness.Within(harness.Patience, 25*time.Millisecond, func() bool {
		reply, err = exchange(server, name, qtype)
		return err == nil && len(reply.Answer) > 0
	})
	if !answered {
		r.Fatalf("%s did not answer %s %s; its last response: %v, error: %v", server, name, dns.TypeToString[qtype], reply, err)
	}
	return reply.Answer
}

func exchange(server netip.Addr, name string, qtype uint16) (*dns.Msg, error) {
	query := new(dns.Msg).SetQuestion(name, qtype)
	query.AuthenticatedData = true
	query.SetEdns0(4096, false)
	client := dns.Client{Timeout: harness.Patience}
	reply, _, err := client.Exchange(query, netip.AddrPortFrom(server, 53).String())
	return reply, err
}

// ask queries geodns without a resolver.
func (r *run) ask(name string, qtype uint16) *dns.Msg {
	r.Helper()
	reply, err := exchange(r.nameServers()[0], r.absolute(name), qtype)
	r.must(err)
	return reply
}

// geodns runs a command against the server, and returns its standard output.
func (r *run) geodns(args ...string) string {
	r.Helper()
	cmd := exec.Command(target.Binary, append(args, "--socket", filepath.Join(r.dir, "control.sock"))...)
	var complaints strings.Builder
	cmd.Stderr = &complaints
	output, err := cmd.Output()
	// The exit code of status reports the nodes' health.
	isStatus := args[0] == "status" && len(output) > 0
	if err != nil && !isStatus {
		r.Fatalf("geodns %s: %v\n%s", strings.Join(args, " "), err, cmp.Or(complaints.String(), string(output)))
	}
	return string(output)
}
