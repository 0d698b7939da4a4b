package reboots

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
	"geodns/tests/harness/needs"
)

const (
	domain      = "shop.org"
	zoneFile    = "zones/" + domain + ".zone"
	mailAddress = "198.51.100.25"
	mailRecord  = "mail 0 A " + mailAddress // it is not cached, so each visit checks a new signature against the cached keys
)

// company has name servers in example.org, and carries out a procedure for its second domain.
type company struct {
	*harness.Fleet
	t        *testing.T
	layout   layout
	crashes  bool
	stopNode func()

	tree     *dnstree.Tree
	provider *dnstree.Server
	// resolver caches nothing, and also serves the members. visitor keeps its cache until the procedure waits.
	resolver, visitor *dnstree.Resolver
	servers, ds       []string // the domain's records at the registry

	validates bool              // resolvers must find the domain secure
	answers   map[string]string // what all members must answer, by label
}

// startCompany starts the members. previous is their binary, or "" for this build. In a mixedFleet, only ns2 runs it.
func startCompany(t *testing.T, l layout, previous string) *company {
	needs.Programs(t, "dig")
	f := harness.NewFleet(t, target, "example.org")
	c := &company{Fleet: f, t: t, layout: l, answers: map[string]string{}, stopNode: f.ServeWeb(f.Web[0])}
	f.ServeWeb(f.Web[1])
	if l == pair || l == promotedPair {
		f.Members = f.Members[:2]
		f.Clone.MustShell("sed -i '/ns3/d; /etcd:/d' geodns.yaml zones/*.zone")
	}
	for i, m := range f.Members {
		if previous != "" && (l != mixedFleet || i == 1) {
			m.InstallBinary(previous)
		}
	}
	c.tree = dnstree.Start(t, f.Address(9, 1))
	c.provider = c.tree.AddProvider("provider", f.Address(9, 2))
	c.setDS()
	c.resolver = c.tree.StartResolver(f.Address(9, 3), 0)
	c.visitor = c.tree.StartResolver(f.Address(9, 4), time.Hour)
	f.Clone.Set(`dnssec: {resolver: "` + c.resolver.Addr + `:53"}`)
	f.Push()
	f.Install(f.Members...)
	for _, m := range f.Members {
		m.Launch()
	}
	for _, m := range f.Members {
		m.AwaitStart()
	}
	if len(f.Members) > 2 {
		f.AwaitProtected()
	}
	c.promote(f.Members[0])
	f.AwaitAnswer("ns1", f.Members[0].Addr)
	return c
}

func (c *company) follow(p procedure, rebootsAfter func(step int) bool) {
	p.prepare(c)
	c.judge()
	for i, s := range p.steps {
		c.t.Log("step: " + s.name)
		s.do(c)
		c.judge()
		if i < len(p.steps)-1 && rebootsAfter(i) {
			c.rebootPrimary()
			c.judge()
		}
	}
}

// rebootPrimary follows "Restart the servers in turn" in servers.md.
func (c *company) rebootPrimary() {
	before := c.readSigning().String()
	c.awaitSafe()
	former := c.AwaitPrimary()
	at := slices.Index(c.Members, former)
	if c.layout == promotedPair {
		c.promote(c.Members[1-at])
	}
	if c.layout == mixedFleet {
		c.promote(c.Members[1])
	}
	if c.crashes {
		former.Kill()
	} else {
		former.Stop()
	}
	if c.layout == guideFleet {
		c.expectSigning(before) // the successor cannot get anything from the former primary now
		c.checkMembers()
	}
	former.Start()
	c.expectSigning(before)
	if c.layout == mixedFleet {
		c.AwaitProtected()
		c.judge()
		c.promote(c.Members[2-at])
	}
	c.runTimer(c.AwaitPrimary())
	c.t.Logf("%s was rebooted, and %s is the primary", former, c.AwaitPrimary())
}

// runTimer pulls as the timer does every minute. A refused change fails the pull, and only its effects are judged.
func (c *company) runTimer(m *harness.Machine) {
	if _, err := m.RunWithConfig("pull"); err != nil {
		c.t.Log(err)
	}
}

func (c *company) awaitSafe() { c.run("status", "--wait-safe=90s") }

func (c *company) promote(m *harness.Machine, flags ...string) {
	c.await(func() error {
		_, err := m.Run(append([]string{"promote"}, flags...)...)
		return err
	})
	c.AwaitPrimary()
}

func (c *company) await(check func() error) {
	c.t.Helper()
	if err := harness.Retry(time.Minute, 300*time.Millisecond, check); err != nil {
		c.t.Fatal(err)
	}
}

func (c *company) checkMembers() {
	c.t.Helper()
	for label, want := range c.answers {
		for _, m := range c.Running() {
			if err := m.Expect(label+"."+domain, want); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

// judge asks the members and both resolvers, each only once.
func (c *company) judge() {
	c.t.Helper()
	c.checkMembers()
	if c.servers == nil {
		return
	}
	for _, r := range []*dnstree.Resolver{c.resolver, c.visitor} {
		got, err := r.Query("mail."+domain, dns.TypeA)
		if err != nil || len(got.Answer) != 1 || dns.Field(got.Answer[0], 1) != mailAddress || (c.validates && !got.AuthenticatedData) {
			c.t.Fatalf("the resolver %s answers %v (error: %v), want %s with validated = %t", r.Addr, got, err, mailAddress, c.validates)
		}
	}
}

// expect waits for an answer on all members, and requires it from then on.
func (c *company) expect(label, want string) {
	c.t.Helper()
	c.answers[label] = want
	for _, m := range c.Members {
		c.await(func() error { return m.Expect(label+"."+domain, want) })
	}
}

func (c *company) run(args ...string) string {
	c.t.Helper()
	return c.AwaitPrimary().MustRun(args...)
}

func (c *company) apply() {
	c.Push()
	c.Pull()
}

func (c *company) setSigning(value string) {
	c.Clone.Set(`zone: {"*": {dnssec: on}, ` + domain + ": {dnssec: " + value + "}}")
}

func (c *company) addZone() {
	c.Clone.Write(zoneFile, "$TTL 3600\n@ SOA ns1.example.org. hostmaster 100 3600 600 1209600 60\n")
	c.Clone.Append(zoneFile, c.listServers(domain)...)
	c.Clone.Append(zoneFile, mailRecord, "ftp A 192.0.2.21", "www 30 A "+c.Web[0], "www 30 A "+c.Web[1], `www._steer TXT "v=steer2; check=http"`)
	c.apply()
	c.expect("mail", mailAddress)
}

func (c *company) listServers(zone string) (records []string) {
	for _, m := range c.Members {
		records = append(records, zone+". NS "+m.Name+".example.org.")
	}
	return records
}

// delegateHere changes the NS records at the registry, and lets their TTL pass.
func (c *company) delegateHere() {
	c.servers = c.listServers(domain)
	c.setDS(c.ds...)
	c.expireCaches()
}

// setDS replaces the domain's DS records at the registry.
func (c *company) setDS(records ...string) {
	c.ds = records
	own := c.listServers(c.Zone)
	for _, m := range c.Members {
		own = append(own, m.Name+".example.org. A "+m.Addr)
	}
	c.tree.Delegate(slices.Concat(own, c.servers, c.ds)...)
}

func (c *company) expireCaches() {
	for _, r := range []*dnstree.Resolver{c.resolver, c.visitor} {
		r.Flush()
	}
}

// signing is the part of geodns dnssec status that the operator acts on.
type signing struct {
	State string
	Keys  []struct {
		Tag  int
		Role string
	}
	DS, DNSKEY, Problems []string
	ParentDS             []string `json:"parent-ds"`
	Until, Todo          string
}

func (s signing) String() string {
	return fmt.Sprintf("%s with the keys %v and %q", s.State, s.Keys, s.DS)
}

func (c *company) readSigning() (s signing) {
	body, err := c.AwaitPrimary().Get("zones/" + domain + "/dnssec")
	if err == nil {
		err = json.Unmarshal(body, &s)
	}
	if err != nil {
		c.t.Fatalf("cannot read the DNSSEC status: %v", err)
	}
	return s
}

func (c *company) expectSigning(want string) {
	c.t.Helper()
	if got := c.readSigning(); got.String() != want {
		c.t.Fatalf("after the reboot, the zone is %s (problems: %q), want %s", got, got.Problems, want)
	}
}

func (c *company) awaitState(want string) {
	c.t.Helper()
	c.await(func() error { return c.readSigning().checkState(want) })
}

func (s signing) checkState(want string) error {
	if s.State != want {
		return fmt.Errorf("the zone is %s (to do: %s; problems: %q), want the state %s", s, s.Todo, s.Problems, want)
	}
	return nil
}

// passTimeUntil skips each wait for caches that the status announces, until the zone is in a state.
func (c *company) passTimeUntil(want string) {
	c.t.Helper()
	c.await(func() error {
		s := c.readSigning()
		if s.State != want && s.Until != "" {
			c.skipWait()
			s = c.readSigning()
		}
		return s.checkState(want)
	})
}

// skipWait edits the stored state, because waits count running time, which no test can set. An upgrade reads that
// file without a reboot.
func (c *company) skipWait() {
	c.expireCaches()
	c.judge() // the visitor caches the keys again at the last moment
	const file = "state/keys/K" + domain + ".+state.json"
	m := c.AwaitPrimary()
	m.Write(file, regexp.MustCompile(`"waited-ns": \d+`).ReplaceAllString(m.Read(file), `"waited-ns": 1000000000000000`))
	c.upgrade(m)
}

// upgrade replaces a member's process by its installed binary.
func (c *company) upgrade(m *harness.Machine) {
	var upgrade struct{ Pid int }
	out := m.MustRun("upgrade", "-o", "json")
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&upgrade); err != nil || upgrade.Pid == 0 {
		c.t.Fatalf("geodns upgrade printed %s, want the new process", out)
	}
	defer m.Follow(upgrade.Pid) // the test becomes its parent when the old process exits
	if err := m.AwaitExit(); err != nil {
		c.t.Fatalf("after the upgrade, the old process ended with %v, want exit code 0", err)
	}
}

func (c *company) awaitRecords(qtype uint16, want int) {
	c.t.Helper()
	for _, m := range c.Members {
		c.await(func() error {
			if got := lookUp(m, qtype); len(got) != want {
				return fmt.Errorf("%s answers %v, want %d records of type %s", m, got, want, dns.Type(qtype))
			}
			return nil
		})
	}
}

func lookUp(m *harness.Machine, qtype uint16) []dns.RR {
	client := dns.Client{Net: "tcp", Timeout: harness.Patience}
	if r, _, err := client.Exchange(new(dns.Msg).SetQuestion(domain+".", qtype), m.Addr+":53"); err == nil {
		return r.Answer
	}
	return nil
}
