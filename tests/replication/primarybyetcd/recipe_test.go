package primarybyetcd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

// recipe holds the code blocks of "Set up etcd" and "Replace an etcd server" in docs/etcd.md, with a cluster's addresses.
type recipe struct{ certificates, etcd, clientFiles, fleet, replace string }

var (
	codeBlock = regexp.MustCompile("(?ms)^```(?:sh|yaml)\n(.*?)^```")
	// needsPackages matches what needs the users and units of the installed packages.
	needsPackages = regexp.MustCompile(`(?m) -g \w+|^.*systemctl .*`)
)

// section returns the text below a heading of docs/etcd.md or docs/unlisted.md, with the cluster's addresses.
func (c *cluster) section(title string) string {
	page, err := os.ReadFile(project.Path("docs/unlisted.md"))
	c.must(err)
	ownEtcd, err := os.ReadFile(project.Path("docs/etcd.md"))
	c.must(err)
	_, text, _ := strings.Cut(string(ownEtcd)+"\n#"+string(page), "# "+title+"\n")
	text, _, _ = strings.Cut(text, "\n##")
	return strings.NewReplacer(
		"192.0.2.53", c.address(1), "198.51.100.53", c.address(2), "203.0.113.53", c.address(3), "192.0.2.54", c.address(4),
	).Replace(text)
}

// blocks returns the code blocks of a section, which must have want of them.
func (c *cluster) blocks(title string, want int) (blocks []string) {
	c.Helper()
	for _, match := range codeBlock.FindAllStringSubmatch(c.section(title), -1) {
		blocks = append(blocks, match[1])
	}
	if len(blocks) != want {
		c.Fatalf("%q in docs/etcd.md or docs/unlisted.md has %d blocks of sh or yaml, want %d", title, len(blocks), want)
	}
	return blocks
}

// followRecipe makes the certificates, and the files of each machine.
func (c *cluster) followRecipe() {
	setUp := c.blocks("Set up etcd", 4)
	c.recipe = recipe{setUp[0], setUp[1], setUp[2], setUp[3], c.blocks("Replace an etcd server", 1)[0]}
	c.must(c.machines[0].shell("-ec", c.recipe.certificates))
	for _, m := range c.machines {
		m.setUp("new")
	}
}

// shell runs commands from the manual on the machine's own files. All machines share /root, so a file there needs
// no copying.
func (m *machine) shell(flags, script string) error {
	m.c.must(cmp.Or(os.MkdirAll(m.Dir, 0o700), os.MkdirAll(filepath.Dir(m.Path(etcdOptions)), 0o700))) // as the packages would
	paths := strings.NewReplacer("/etc/geodns", m.Dir, "/etc/", m.Path("../etc")+"/", "/var/", m.Path(varDir)+"/", "/root/", m.c.dir+"/")
	cmd := m.Command("sh", flags, paths.Replace(needsPackages.ReplaceAllString(script, "")))
	cmd.Dir = m.c.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s on %s: %w: %s", script, m, err, out)
	}
	return nil
}

func (m *machine) setUp(state string) {
	_, rest, _ := strings.Cut(m.c.recipe.etcd, "\n")
	m.c.must(m.shell("-ec", fmt.Sprintf("NAME=%s IP=%s STATE=%s\n", m.Name, m.Addr, state)+rest+m.c.recipe.clientFiles))
}

// changeEtcdMembers runs the commands that remove and add an etcd server, and waits until the third machine knows the result.
func (c *cluster) changeEtcdMembers(on *machine, commands string) {
	// etcd refuses these commands during an election, and until its members have been connected for 5 s.
	c.await("the etcd server is replaced", func() error { return on.shell("-c", commands) })
	c.machines[2].awaitRecord()
}

// A running fleet gets the key, and later replaces an etcd member whose disk is lost.
func TestRecipe(t *testing.T) {
	t.Parallel()
	for name, layout := range map[string]int{"witness": withWitness, "three-sites": threeSites} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Case(t, layout == withWitness)
			addKeyAndReplaceMember(t, layout)
		})
	}
}

func addKeyAndReplaceMember(t *testing.T, layout int) {
	c := newCluster(t, layout)
	ns1, ns2 := c.servers[0], c.servers[1]
	c.omitEtcd()
	c.startServers()
	c.startEtcd()
	load := c.startClients()
	for _, s := range slices.Backward(c.servers) {
		s.configure(c.recipe.fleet)
		c.await("the check passes", func() error {
			out, err := s.RunWithConfig("check", "--etcd")
			if err != nil {
				return err
			}
			return hasAll(out, []string{"note: etcd works: 3 servers answered"})
		})
		s.killServer()
		s.startServer()
		s.awaitAnswers()
	}
	c.awaitProtected()

	ns1.killEtcd()
	ns1.Remove(etcdDir)
	c.changeEtcdMembers(ns2, c.recipe.replace)
	ns1.setUp("existing")
	ns1.startEtcd()
	if r := ns1.awaitRecord(); r.Term == 0 {
		t.Errorf("the new member has %+v, want the fleet's record", r)
	}
	c.awaitProtected()
	load.finish()
}
