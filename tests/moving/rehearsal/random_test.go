package rehearsal

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

const domain, mailAddress = "example.org", "198.51.100.25"

// move is a signed domain on its way from a provider to the guide's fleet.
type move struct {
	*harness.Fleet
	t        *testing.T
	random   *rand.Rand
	tree     *dnstree.Tree
	provider *dnstree.Server
	// resolver is the fleet's, and visitor judges.
	resolver, visitor *dnstree.Resolver
	// transferHost fetches zones for the provider, and answers no queries.
	transferHost string
	hasDS        bool
}

// Whatever happens to the fleet and its resolver during a move, a new visitor gets the answer.
func TestRandomMove(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "dig")
	m := startMove(t)
	m.sufferFaults()
	m.hasDS = false
	if m.random.IntN(2) == 0 { // otherwise the DS goes with the old name servers, as at some registries
		t.Log("the DS is removed")
		m.tree.Delegate(domain + ". NS " + m.provider.Host)
		m.sufferFaults()
	}
	t.Log("the domain is delegated to the fleet")
	var delegation []string
	for _, member := range m.Members {
		host := member.Name + "." + domain + "."
		delegation = append(delegation, domain+". NS "+host, host+" A "+member.Addr)
	}
	m.tree.Delegate(delegation...)
	m.sufferFaults()

	m.tree.Delegate(append(delegation, m.awaitNewDS())...)
	if response := m.visit(); !response.AuthenticatedData {
		t.Errorf("after the move, the visitor got %v, want a validated answer", response)
	}
}

func startMove(t *testing.T) *move {
	f := harness.NewFleet(t, target, domain)
	m := &move{Fleet: f, t: t, random: suite.Rand(t, 0), transferHost: f.Address(9, 5), hasDS: true}
	harness.MustRun(t, "ip", "address", "replace", m.transferHost, "dev", "lo")
	m.tree = dnstree.Start(t, f.Address(9, 1))
	m.provider = m.tree.AddProvider("provider", f.Address(9, 2))
	m.tree.Delegate(domain+". NS "+m.provider.Host, m.provider.ServeSigned(domain, "mail A "+mailAddress))
	m.resolver = m.tree.StartResolver(f.Address(9, 3), time.Hour)
	m.visitor = m.tree.StartResolver(f.Address(9, 4), time.Hour)
	notified := []string{"", `"` + m.provider.Addr + `:53"`}[m.random.IntN(2)]
	t.Logf("the fleet notifies [%s]", notified)
	f.Clone.Set(`dnssec: {resolver: "`+m.resolver.Addr+`:53"}`, fmt.Sprintf("transfer: {allow: [%s], notify: [%s]}", m.transferHost, notified))
	f.Clone.Append(f.ZoneFile, "mail A "+mailAddress)
	f.Start()
	f.AwaitAnswer("mail", mailAddress)
	m.resolver.SaveCache()
	return m
}

// sufferFaults draws states of the resolver and faults of the fleet, and judges after each.
func (m *move) sufferFaults() {
	states := []func(){m.stopResolver, m.outdateResolver, m.renewResolver}
	faults := []func(){m.restartPrimary, m.restartMember, m.losePrimary, func() {}}
	for range suite.Count(m.t, 1, 4) {
		states[m.random.IntN(len(states))]()
		faults[m.random.IntN(len(faults))]()
		m.checkKeys()
		for _, i := range m.random.Perm(len(m.Members))[:1+m.random.IntN(len(m.Members))] {
			m.transferFrom(m.Members[i])
		}
		m.visit()
		m.AwaitAnswer("mail", mailAddress) // the other members hide a withdrawn zone from the visitor
		for _, member := range m.Members {
			if m.hasDS && hasKey(member) {
				m.t.Fatalf("%s serves a key, want none while the parent has the provider's DS", member)
			}
		}
	}
}

func (m *move) stopResolver() {
	m.t.Log("the resolver is away")
	m.resolver.Stop()
}

func (m *move) renewResolver() {
	m.t.Log("the resolver restarts")
	m.resolver.Stop()
	m.resolver.Start()
}

func (m *move) outdateResolver() {
	m.renewResolver()
	m.t.Log("the resolver has cached the provider's DS and key")
	m.resolver.RestoreCache()
	m.resolver.Forget(domain, dns.TypeNS)
}

func (m *move) restartPrimary() {
	m.t.Log("the primary restarts")
	m.AwaitPrimary().Restart()
}

func (m *move) restartMember() {
	member := m.Members[m.random.IntN(len(m.Members))]
	m.t.Logf("%s restarts", member)
	member.Restart()
}

func (m *move) losePrimary() {
	lost := m.AwaitProtected()
	m.t.Logf("another member takes over from %s", lost)
	lost.Kill()
	m.checkKeys()
	m.visit()
	lost.Start()
}

// checkKeys has the primary ask the parent and the name servers now, and returns the zone's DNSSEC status.
func (m *move) checkKeys() string { return m.AwaitPrimary().MustRun("dnssec", "status", domain) }

// transferFrom has the provider serve whatever a member sends.
func (m *move) transferFrom(member *harness.Machine) {
	text, _ := m.Clone.Shell(fmt.Sprintf("dig -b %s @%s %s AXFR +noall +answer +time=20", m.transferHost, member.Addr, domain))
	complete := strings.Count(text, "\tSOA\t") == 2
	m.t.Logf("the provider gets a transfer from %s: %t", member, complete)
	if complete {
		m.provider.ServeCopy(domain, text)
	}
}

// visit requires the answer from a validating resolver with an empty cache.
func (m *move) visit() *dns.Msg {
	m.t.Helper()
	m.visitor.Stop()
	m.visitor.Start()
	response, err := m.visitor.Query("mail."+domain, dns.TypeA)
	if err != nil || len(response.Answer) != 1 || dns.Field(response.Answer[0], 1) != mailAddress {
		m.t.Fatalf("the visitor got %v (error: %v), want %s", response, err, mailAddress)
	}
	return response
}

// awaitNewDS closes the account at the provider, and returns the DS once all members serve its key.
func (m *move) awaitNewDS() (ds string) {
	m.renewResolver()
	m.provider.Serve(domain)
	var status string
	for _, member := range m.Members {
		harness.Await(m.t, member.Name+" has a key", func() bool {
			status = m.checkKeys()
			return hasKey(member)
		}, func() string { return status })
	}
	return m.Clone.MustShell(fmt.Sprintf("dig @%s %s DNSKEY | dnssec-dsfromkey -2 -f - %[2]s", m.Members[0].Addr, domain))
}

func hasKey(member *harness.Machine) bool {
	response, err := dns.Exchange(new(dns.Msg).SetQuestion(domain+".", dns.TypeDNSKEY), member.Addr+":53")
	return err == nil && len(response.Answer) == 1
}
