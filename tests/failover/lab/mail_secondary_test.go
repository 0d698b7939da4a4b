package lab

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"geodns/tests/harness"

	"github.com/miekg/dns"
)

var mailSecondaryAddr = netip.MustParseAddr("198.18.55.1")

const mailTransferKey = `keys: [{name: xfer.example, algorithm: hmac-sha256, secret: "dGhlIHNlY29uZGFyeSBvZiB0aGUgbGFib3JhdG9yeS4="}]
`

// mailTransfers is the part of the primary's geodns.yaml that answerFromSecondary needs.
var mailTransfers = mailTransferKey + fmt.Sprintf(`transfer:
  allow: ["key:xfer.example."]
  notify: [{to: "%s:53", key: xfer.example.}]
`, mailSecondaryAddr)

// answerFromSecondary starts a second geodns with a copy of the first zone, and diverts the resolvers' queries to it.
func (m *mailSystem) answerFromSecondary() {
	r := m.r
	r.Helper()
	r.addAddress(mailSecondaryAddr)
	config := commonConfig + mailTransferKey + fmt.Sprintf(`listen: ["%s:53"]
probe-allow: [0.0.0.0/0, "::/0"]
geo: {database: ../world.mmdb, networks: ../networks.csv}
secondary: [{zone: %s, primaries: ["%s:53"], key: xfer.example.}]
`, mailSecondaryAddr, r.origin, r.nameServers()[0])
	r.must(os.MkdirAll(filepath.Join(r.dir, "secondary", "zones"), 0o755))
	r.daemon("secondary", nil, target.Binary, "serve", "--config", r.write("secondary/geodns.yaml", config))
	r.awaitRecord(mailSecondaryAddr, r.absolute("@"), dns.TypeSOA)

	var resolvers []netip.Addr
	for _, c := range r.clients {
		resolvers = append(resolvers, c.instance.source)
	}
	m.filter("nat", fmt.Sprintf("ip saddr { %s } ip daddr { %s } meta l4proto { tcp, udp } th dport 53 dnat to %s",
		each("%s", resolvers, ", "), each("%s", r.nameServers(), ", "), mailSecondaryAddr))

	m.secondary = &run{T: r.T, steered: r.steered, dir: filepath.Join(r.dir, "secondary"), hosts: r.hosts}
	m.secondary.awaitVerdicts()
}

// filter applies an nftables rule to the packets of the run, until remove is called. kind is nat or filter.
func (m *mailSystem) filter(kind, rule string) (remove func()) {
	r := m.r
	r.Helper()
	const table = "table ip mail-%[1]s {\n chain out {\n  type %[1]s hook output priority -100\n  %[2]s\n }\n}\n"
	harness.MustRun(r, "nft", "-f", r.write("mail.nft", fmt.Sprintf(table, kind, rule)))
	return func() { harness.MustRun(r, "nft", "delete", "table", "ip", "mail-"+kind) }
}
