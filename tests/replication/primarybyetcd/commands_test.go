package primarybyetcd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	onlyHere = "only this server has"
	atFirst  = "192.0.2.1"
	atSecond = "198.51.100.1"
	atBoth   = atFirst + " " + atSecond
	// subjects is the number of zones that each get a command before the primary stops.
	subjects = 20

	steeredZone = `$TTL 60
@ SOA ns1.shop.example. hostmaster 1 3600 600 604800 60
@ NS ns1.shop.example.
one._site TXT "v=site1; net=192.0.2.0/24"
two._site TXT "v=site1; net=198.51.100.0/24"
www A 192.0.2.1
www A 198.51.100.1
www._steer TXT "v=steer1%s"
`
	failover = "; policy=failover; order=one,two; "
)

func subjectZone(i int) string { return fmt.Sprintf("z%d.example", i) }

func (c *cluster) writeSubject(i int, tags string) {
	c.clone.Write("zones/"+subjectZone(i)+".zone", fmt.Sprintf(steeredZone, tags))
}

// newMembers prepares the guide's fleet, or a pair without etcd. Only the guide's zone is signed.
func newMembers(t *testing.T, size int) *cluster {
	c := newCluster(t, builtIn)
	c.clone.Set(`zone: {"*": {updates: [{key: ` + keyName + `}]}, ` + origin + `: {dnssec: on}}`)
	if size == 2 {
		c.servers = c.servers[:2]
		c.clone.Set(c.listServers(withoutEtcd))
	}
	return c
}

// startMembers starts the servers that are not running, and returns the primary once the fleet is complete.
func (c *cluster) startMembers() *machine {
	c.Helper()
	isNew := len(c.fleet.Running()) == 0
	if isNew {
		c.deliver(c.servers...)
	}
	for _, s := range c.servers {
		if s.Group == 0 {
			s.startServer()
			s.AwaitStart()
		}
	}
	if len(c.servers) > 2 {
		return c.named(c.awaitProtected().Primary)
	}
	if isNew {
		c.promote(c.servers[0])
	}
	primary := c.named(c.fleet.AwaitPrimary().Name)
	c.await("the primary hears the other member", func() error {
		s, err := primary.status()
		if err == nil && s.Role.HearsNoOther() {
			err = fmt.Errorf("the role is %+v", s.Role)
		}
		return err
	})
	return primary
}

func (c *cluster) awaitEverywhere(name, want string) {
	c.Helper()
	for _, m := range c.fleet.Running() {
		c.await("all servers agree", func() error { return m.Expect(name, want) })
	}
}

// order is a command, and the answer that shows its effect.
type order struct {
	command, name, want string
	confirmed           bool
	took                time.Duration
}

// prepareOrder returns a command that changes the present answer of a subject.
func (c *cluster) prepareOrder(primary *machine, i int) *order {
	zone := subjectZone(i)
	www := "www." + zone
	moved := primary.Expect(www, atSecond) == nil
	switch kind := i % 4; {
	case kind == 0:
		name := fmt.Sprintf("n%d.%s.", c.names.Add(1), zone)
		return &order{command: fmt.Sprint("zone rollback ", zone, " ", c.addMistake(primary, zone, name)), name: name, want: "NXDOMAIN"}
	case kind == 1 && moved:
		return &order{command: "failback " + www + " --to one", name: www, want: atFirst}
	case kind == 1:
		return &order{command: "failback " + www + " --to two", name: www, want: atSecond}
	case moved:
		return &order{command: "undrain one --zone " + zone, name: www, want: atBoth}
	}
	return &order{command: "drain one --zone " + zone, name: www, want: atSecond}
}

// addMistake gives all servers a new name, and returns the last serial without it.
func (c *cluster) addMistake(primary *machine, zone, name string) uint32 {
	client := dns.Client{Net: "tcp", Timeout: patience, TsigSecret: map[string]string{keyName: secret}}
	before, _, err := client.Exchange(new(dns.Msg).SetQuestion(zone+".", dns.TypeSOA), primary.Addr+":53")
	c.must(err)
	record, err := dns.NewRR(name + " 60 A " + atFirst)
	c.must(err)
	c.await("the update is accepted", func() error {
		update := new(dns.Msg).SetUpdate(zone + ".")
		update.Insert([]dns.RR{record})
		_, _, err := client.Exchange(update.SetTsig(keyName, dns.HmacSHA256, 300, time.Now().Unix()), primary.Addr+":53")
		return cmp.Or(err, primary.Expect(name, atFirst))
	})
	c.awaitEverywhere(name, atFirst)
	return before.Answer[0].(*dns.SOA).Serial
}

// give runs commands side by side.
func (c *cluster) give(at *machine, orders ...*order) {
	var all sync.WaitGroup
	for _, o := range orders {
		all.Go(func() {
			began := time.Now()
			out, err := at.Run(strings.Fields(o.command)...)
			o.took = time.Since(began)
			o.confirmed = err == nil && !strings.Contains(out, onlyHere)
			if err != nil {
				c.Errorf("got %v, want success", err)
			}
		})
	}
	all.Wait()
}

// replacePrimary stops or kills the primary, and waits until another member has the role.
func (c *cluster) replacePrimary(primary *machine, kill bool) {
	if kill {
		primary.Kill()
	} else {
		primary.Stop()
	}
	if len(c.servers) == 2 {
		c.await("the other member is promoted", func() error {
			_, err := without(c.servers, primary)[0].RunWithConfig("promote", "--force")
			return err
		})
	}
	c.fleet.AwaitPrimary()
}

// loseAfterCommands plays rounds until enough commands were confirmed. The rounds alternate between a crash and a
// stop, and every third is relayed. Some failovers get the given tag.
func (c *cluster) loseAfterCommands(enough int, tag string) {
	c.delay(80 * time.Millisecond)
	for i := range subjects {
		c.writeSubject(i, map[int]string{1: failover + "failback=manual", 5: failover + tag}[i%8])
	}
	primary := c.startMembers()
	for round, confirmed := 0, 0; confirmed < enough; round++ {
		if round > 2*enough/subjects+3 {
			c.Fatalf("%d rounds have confirmed %d commands, want %d", round, confirmed, enough)
		}
		var orders []*order
		for i := range subjects {
			c.awaitEverywhere(subjectZone(i), "NOERROR")
			orders = append(orders, c.prepareOrder(primary, i))
		}
		at := primary
		if round%3 == 2 {
			at = without(c.servers, primary)[0]
		}
		c.give(at, orders...)
		c.replacePrimary(primary, round%2 == 0)
		orders = slices.DeleteFunc(orders, func(o *order) bool { return !o.confirmed })
		c.awaitEffects(orders)
		primary = c.startMembers()
		c.awaitEffects(orders)
		confirmed += len(orders)
		c.Logf("round %d: %d of %d commands were confirmed, and have survived", round, len(orders), subjects)
	}
}

func (c *cluster) awaitEffects(orders []*order) {
	c.Helper()
	for _, o := range orders {
		c.awaitEverywhere(o.name, o.want)
	}
}

func withEachSize(t *testing.T, drill func(t *testing.T, size int)) {
	t.Parallel()
	for _, size := range []int{2, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			drill(t, size)
		})
	}
}

// Regression: drains, undrains, failbacks and rollbacks were lost if the primary stopped right after their success.
func TestConfirmedCommandsSurvive(t *testing.T) {
	withEachSize(t, func(t *testing.T, size int) {
		suite.Extra.Case(t, size == 2)
		enough := 1
		if suite.Extra.Chosen() {
			enough = 200
		}
		newMembers(t, size).loseAfterCommands(suite.Size(t, enough), "failover=manual")
	})
}

func TestPreviousReleaseConfirmsCommands(t *testing.T) {
	previous := suite.Previous(t)
	suite.Extra.Case(t, previous != "")
	withEachSize(t, func(t *testing.T, size int) {
		c := newMembers(t, size)
		for _, s := range c.servers[1:] {
			s.InstallBinary(cmp.Or(previous, target.Binary))
		}
		c.loseAfterCommands(1, "failback=manual")
	})
}

// Regression: a drain of many zones warned after three seconds, although the other member was still fetching them.
// A busy machine may need longer than a command waits, and the warning is then right.
func TestCommandWaitsForManyZones(t *testing.T) {
	suite.Timings.Only(t)
	for _, size := range []int{2, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			c := newMembers(t, size)
			for i := range 300 {
				c.writeSubject(i, "")
			}
			primary := c.startMembers()
			primary.MustRun("status", "--wait-safe")
			c.delay(30 * time.Millisecond)
			for _, command := range []string{"drain", "undrain"} {
				if out := primary.MustRun(command, atFirst); strings.Contains(out, onlyHere) {
					t.Errorf("%s prints\n%swant no warning", command, out)
				}
			}
		})
	}
}

// TestCommandDelays logs how much longer a command takes than its dry run. GEODNS_TEST_SIZE sets the number of zones.
func TestCommandDelays(t *testing.T) {
	suite.Measurement(t)
	withEachSize(t, func(t *testing.T, size int) {
		c := newMembers(t, size)
		zones := suite.Size(t, 600)
		for i := range zones {
			c.writeSubject(i, "")
		}
		primary := c.startMembers()
		primary.MustRun("status", "--wait-safe")
		c.delay(80 * time.Millisecond)
		oneZone := []string{"drain one --zone z0.example", "undrain one --zone z0.example"}
		for _, command := range append(slices.Repeat(oneZone, 4), "drain one") {
			dry, actual := &order{command: command + " --dry-run"}, &order{command: command}
			c.give(primary, dry)
			c.give(primary, actual)
			t.Logf("%s took %v longer; confirmed: %t", command, actual.took-dry.took, actual.confirmed)
		}
		began := time.Now()
		for i := range zones {
			c.awaitEverywhere("www."+subjectZone(i), atSecond)
		}
		t.Logf("all members had the last drain %v later", time.Since(began))
	})
}

func (m *machine) wantOutput(command, want string) {
	m.c.Helper()
	if out := m.MustRun(strings.Fields(command)...); !strings.Contains(out, want) {
		m.c.Errorf("%s on %s prints\n%swant %q", command, m.Name, out, want)
	}
}

func TestCommandSaysWhereItApplies(t *testing.T) {
	t.Parallel()
	c := newMembers(t, 2)
	c.writeSubject(0, "")
	c.writeSubject(1, failover+"failback=10m")
	c.writeSubject(2, "")
	primary, other := c.startMembers(), c.servers[1]
	c.awaitEverywhere("www.z0.example", atBoth)
	c.awaitEverywhere("www.z1.example", atFirst)
	for _, at := range c.servers {
		at.wantOutput("failback www.z1.example --to two", "ns1: "+onlyHere+" the decision, because without failback=manual")
	}
	other.wantOutput("drain two --local", "ns2: "+onlyHere+" the drain, because no zone transfer carries it")
	primary.wantOutput("drain one --local", "the drain will reach all servers")
	c.clone.Replace("zones/z0.example.zone", "one._site", "uno._site")
	c.fleet.Push()
	if out, err := primary.RunWithConfig("pull"); err != nil || strings.Contains(out, "drain") {
		t.Errorf("the pull of a rename prints %q (%v), want no warning about the drain", out, err)
	}
	primary.wantOutput("undrain uno", "uno")
	rollback := c.prepareOrder(primary, 0)

	other.Signal(syscall.SIGSTOP)
	primary.wantOutput("undrain one", onlyHere+" the cancellation")
	c.must(primary.Expect("www.z2.example", atBoth))
	other.Kill()
	harness.Await(t, "the other member is silent", func() bool {
		s, err := primary.status()
		return err == nil && s.Role.HearsNoOther()
	})
	primary.wantOutput(rollback.command, onlyHere+" the rollback, because all other members are away")
}

// A busy machine may need longer than a stop waits.
func TestStopLetsMemberFetchEdit(t *testing.T) {
	suite.Timings.Only(t)
	t.Parallel()
	c := newMembers(t, 2)
	c.delay(80 * time.Millisecond)
	c.writeSubject(0, "")
	primary := c.startMembers()
	c.awaitEverywhere("www.z0.example", atBoth)
	primary.Append("zones/z0.example.zone", "last A "+atFirst)
	primary.MustRun("zone", "reload", "z0.example")
	primary.Stop()
	c.must(c.servers[1].Expect("last.z0.example", atFirst))
}

// Regression: a zone from an outside primary lost its drain when the member lost the role.
func TestOutsideZoneKeepsItsDrain(t *testing.T) {
	t.Parallel()
	c := newMembers(t, 2)
	outside := c.fleet.NewMachine(4)
	outside.Write(configFile, `listen: ["`+outside.Addr+`:53"]`+"\nzones: zones\ntransfer: {allow: [10.0.0.0/8]}\n")
	outside.Set(outside.LocalSettings()...)
	outside.Write("zones/far.example.zone", fmt.Sprintf(steeredZone, ""))
	outside.Start()
	if out := outside.MustRun("drain", "one", "--local", "--dry-run"); strings.Contains(out, "all servers") {
		t.Errorf("a lone server prints %q, want no remark on other servers", out)
	}
	c.writeSubject(0, "")
	c.clone.Set(`secondary: [{zone: far.example, primaries: ["`+outside.Addr+`"]}]`, "zone:")
	former := c.startMembers()
	c.awaitEverywhere("www.far.example", atBoth)
	former.wantOutput("drain one", "--local --zone far.example.")
	c.awaitEverywhere("www.z0.example", atSecond)

	c.replacePrimary(former, false)
	c.startMembers().MustRun("undrain", "one")
	c.awaitEverywhere("www.z0.example", atBoth)
	c.must(former.Expect("www.far.example", atSecond))
	former.MustRun("undrain", "one", "--local")
	c.must(former.Expect("www.far.example", atBoth))
}
