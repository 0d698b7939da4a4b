package lab

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/miekg/dns"
)

// mailSystem is all mail servers of a run, and the messages that were sent through them.
type mailSystem struct {
	r   *run
	dir string
	// domain is the domain of the recipients.
	domain string
	// batchSize is the number of messages for each fault.
	batchSize int

	instances []*postfix
	senders   []mailSender
	messages  map[string]*mailMessage // by recipient

	// secondary is the name server that answers instead of the primary, if there is one.
	secondary *run
	// harm lists the phases in which mail bounced, looped or was lost.
	harm []string
}

// mailSender is a Postfix that accepts the test's messages, and asks one resolver where to send them.
type mailSender struct {
	*postfix
	client *client
}

func newMailSystem(r *run, domain string, batchSize int) *mailSystem {
	r.Helper()
	dir := filepath.Join(r.dir, "postfix")
	r.must(os.Mkdir(dir, 0o755))
	// Postfix syncs each message to its disk.
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "mode=755,size=256m"); err != nil {
		r.Fatalf("cannot mount a tmpfs for the queues: %v", err)
	}
	// Postfix logs a connection before it greets. By default, ten waiting log lines would hold up a probe.
	r.must(os.WriteFile("/proc/sys/net/unix/max_dgram_qlen", []byte("10000"), 0o644))
	return &mailSystem{r: r, dir: dir, domain: domain, batchSize: batchSize, messages: map[string]*mailMessage{}}
}

// add installs and starts an instance.
func (m *mailSystem) add(p *postfix) *postfix {
	m.r.Helper()
	p.r = m.r
	p.name = strings.NewReplacer(".", "-", ":", "-").Replace(p.addrs[0].String())
	p.dir = filepath.Join(m.dir, p.name)
	p.install()
	p.start()
	m.instances = append(m.instances, p)
	return p
}

func (m *mailSystem) instanceAt(addr netip.Addr) *postfix {
	m.r.Helper()
	at := slices.IndexFunc(m.instances, func(p *postfix) bool { return slices.Contains(p.addrs, addr) })
	if at < 0 {
		m.r.Fatalf("%s accepted a message, but the test started no server there", addr)
	}
	return m.instances[at]
}

// mailSenderNetwork has the addresses of the senders.
var mailSenderNetwork = netip.MustParsePrefix("198.18.25.0/24")

// addSenders starts a sender behind each resolver.
func (m *mailSystem) addSenders(settings ...string) {
	m.r.Helper()
	settings = append([]string{"mynetworks = static:all"}, settings...)
	addr := mailSenderNetwork.Addr()
	for _, c := range m.r.clients {
		addr = addr.Next()
		m.r.addAddress(addr)
		p := m.add(&postfix{addrs: []netip.Addr{addr}, resolvers: []*client{c}, settings: settings})
		m.senders = append(m.senders, mailSender{postfix: p, client: c})
	}
}

// addReceivers starts servers that have the mailboxes of the domain.
func (m *mailSystem) addReceivers(hosts []*host, settings ...string) {
	m.r.Helper()
	m.serve(hosts, append([]string{"relay_domains = " + m.domain, "relay_transport = discard"}, settings...))
}

// addBackups starts servers that accept mail for the domain, and forward it to a better MX.
func (m *mailSystem) addBackups(hosts []*host) {
	m.r.Helper()
	m.serve(hosts, []string{"relay_domains = " + m.domain})
}

// addOutbound starts servers that relay the senders' mail to any domain, each from its own address.
func (m *mailSystem) addOutbound(hosts []*host, settings ...string) {
	m.r.Helper()
	m.serve(hosts, append([]string{"mynetworks = static:all"}, settings...))
}

func (m *mailSystem) serve(hosts []*host, settings []string) {
	m.r.Helper()
	for _, h := range hosts {
		mail := m.add(&postfix{addrs: h.addrs, resolvers: m.r.clients, settings: settings})
		// Some samples probe a web server or a database on their mail hosts.
		m.r.serveWeb(h)
		h.server = mailHost{mail: mail, web: h.server}
	}
}

// mailHost is a machine whose faults hit all its servers.
type mailHost struct{ mail, web server }

func (h mailHost) kill() {
	h.web.kill()
	h.mail.kill()
}

func (h mailHost) slow() {
	h.web.slow()
	h.mail.slow()
}

func (h mailHost) repair() {
	h.web.repair()
	h.mail.repair()
}

// mailExchangers returns the hosts of a name's MX records: those with the best priority, and the others.
func mailExchangers(r *run, name string) (best, worse []*host) {
	r.Helper()
	records := r.records(name, dns.TypeMX)
	if len(records) == 0 {
		r.Fatalf("%s has no MX record, want at least one", name)
	}
	lowest := records[0].(*dns.MX).Preference
	for _, record := range records {
		lowest = min(lowest, record.(*dns.MX).Preference)
	}
	for _, record := range records {
		mx := record.(*dns.MX)
		if mx.Preference == lowest {
			best = append(best, r.hostsOf(mx.Mx)...)
		} else {
			worse = append(worse, r.hostsOf(mx.Mx)...)
		}
	}
	return best, worse
}

// newRecipient returns an address that no other message has, so that each log line names its message.
func (m *mailSystem) newRecipient() string {
	return fmt.Sprintf("m%d@%s", len(m.messages), m.domain)
}
