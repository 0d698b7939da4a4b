package primarybyetcd

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

// ns1 is replaced twice by the steps of docs/servers.md: after it has lost its disk, and then by a machine at a new address.
// Every acknowledged update survives, and the last machine signs with the first one's key.
func TestReplaceANameServer(t *testing.T) {
	suite.Waits(t, time.Minute)
	suite.Extra.Only(t)
	t.Parallel()
	replaceTwice(t, threeSites)
}

// The same steps move a voter of the built-in etcd to another machine at its site, by changes of the list alone.
func TestReplaceAVoter(t *testing.T) {
	suite.Waits(t, time.Minute)
	suite.Extra.Only(t)
	t.Parallel()
	replaceTwice(t, builtIn)
}

func replaceTwice(t *testing.T, layout int) {
	c := newCluster(t, layout)
	ns1, ns2 := c.servers[0], c.servers[1]
	c.begin()
	keys, err := ns1.ask(origin, dns.TypeDNSKEY)
	if err != nil || len(keys.Answer) == 0 {
		t.Fatalf("the query for DNSKEY returned %v, %v; want a key", keys, err)
	}

	first := c.startClients()
	c.rebuild(ns1, ns2)
	first.finish()

	ns4 := c.addServer(ns2)
	second := c.startClients()
	if !c.builtIn {
		c.moveEtcd(ns1, ns4, ns2)
	}
	c.promote(ns4)
	c.awaitProtected()
	second.finish()

	c.retire(ns1)
	last := c.startClients()
	last.finish()
	for _, load := range []*clients{first, second} {
		last.awaitServed(slices.Collect(maps.Values(load.latest)))
	}
	c.must(ns4.signedAnswer(keys.Answer[0].(*dns.DNSKEY)))
	if c.builtIn {
		c.loseVoter(c.startClients(), ns2) // only ns4's vote leaves a majority
	}
}

// rebuild destroys the primary, and follows "Replace a name server" for a machine with the same name and address.
func (c *cluster) rebuild(lost, other *machine) {
	lost.kill()
	for _, dir := range []string{".", "../etc", varDir} {
		lost.Remove(dir)
	}
	c.await("another member has taken over", func() error {
		status, err := other.status()
		if err == nil && status.Role.Primary == lost.Name {
			return fmt.Errorf("the primary is still %s", lost.Name)
		}
		return err
	})
	if !c.builtIn {
		c.changeEtcdMembers(other, c.recipe.replace)
		lost.setUp("existing")
		lost.startEtcd()
		lost.awaitRecord()
	}
	lost.joinWithFilesOf(other)
}

// joinWithFilesOf follows "Copy the files".
func (m *machine) joinWithFilesOf(member *machine) {
	c := m.c
	commands := c.blocks("Copy the files", 2)
	ownKey := m.Read("etcd.key")
	c.must(member.shell("-ec", commands[0]))
	c.must(m.shell("-ec", commands[1]))
	if m.Read("etcd.key") != ownKey {
		c.Fatalf("the copy from %s replaced the etcd key of %s, want it kept", member, m)
	}
	_, err := m.RunWithConfig("check")
	c.must(err)
	m.startServer()
	m.awaitAnswers()
	c.awaitProtected()
}

// addServer follows "Add a server".
func (c *cluster) addServer(member *machine) *machine {
	added := c.addMachine(c.fleet.NewMachine(4))
	if c.builtIn {
		added.listedSite = c.servers[0].listedSite
	} else {
		for _, commands := range c.blocks("A certificate for etcd", 2) {
			c.must(added.shell("-ec", commands))
		}
	}
	running := c.servers
	c.servers = append(slices.Clone(running), added)
	c.reloadList(running)
	added.joinWithFilesOf(member)
	return added
}

// reloadList gives servers the current list.
func (c *cluster) reloadList(servers []*machine) {
	c.clone.Set(c.listServers(c.recipe.fleet))
	c.deliver(servers...)
}

var (
	replaceStep = regexp.MustCompile("replace\\s+`([^`]+)`\\s+with\\s+`([^`]+)`")
	firstLine   = regexp.MustCompile("The first line is\\s+`([^`]+)`")
)

// moveEtcd follows "Move etcd to a new address".
func (c *cluster) moveEtcd(from, to, other *machine) {
	const title = "Move etcd to a new address"
	commands := c.blocks(title, 2)
	edits := replaceStep.FindAllStringSubmatch(c.section(title), -1)
	variables := firstLine.FindStringSubmatch(c.section(title))
	if len(edits) != 2 || variables == nil {
		c.Fatalf("%q has the replacements %q and the first line %q, want two and one", title, edits, variables)
	}
	c.changeEtcdMembers(other, commands[0])
	from.killEtcd()
	from.wipeEtcd()

	_, start, _ := strings.Cut(c.recipe.etcd, "\n")
	c.must(to.shell("-ec", variables[1]+"\n"+strings.Replace(start, edits[0][1], edits[0][2], 1)))
	to.startEtcd()
	if r := to.awaitRecord(); r.Term == 0 {
		c.Errorf("the moved etcd server has %+v, want the fleet's record", r)
	}

	c.recipe.fleet = strings.Replace(c.recipe.fleet, edits[1][1], edits[1][2], 1)
	status, err := other.status()
	c.must(err)
	primary := c.named(status.Role.Primary)
	for _, s := range append(without(c.servers, primary), primary) {
		s.configure(c.recipe.fleet)
		_, err := s.Shell(`geodns() { command geodns "$@" --config geodns.yaml; }; ` + commands[1])
		c.must(err)
	}
	c.awaitProtected()
}

// retire follows "Retire a server", for a secondary without an outside etcd.
func (c *cluster) retire(old *machine) {
	old.killServer()
	c.servers = without(c.servers, old)
	silent := regexp.MustCompile(`(?m)^` + old.Name + ` .*it is not heard`)
	for _, s := range c.servers {
		c.await(s.Name+" shows that "+old.Name+" is not heard", func() error {
			out, _ := s.RunWithConfig("status", "--peers") // the text matters here, not the exit code
			if !silent.MatchString(out) {
				return fmt.Errorf("the status is:\n%s", out)
			}
			return nil
		})
	}
	c.reloadList(c.servers)
	c.awaitProtected()
	for _, s := range c.servers {
		c.await(s.Name+" no longer reports "+old.Name, func() error {
			status, err := s.status()
			for _, p := range status.Problems {
				if strings.Contains(p.Text, old.Name+" ") {
					return fmt.Errorf("it reports %s: %s", p.Code, p.Text)
				}
			}
			return err
		})
	}
}
