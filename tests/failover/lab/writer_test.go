package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"

	"github.com/miekg/dns"
)

// This file has the name of a database's writer, with MariaDB's server and client.

// startDatabase starts a read-only MariaDB without tables, which accepts every login.
func (r *run) startDatabase(h *host) {
	needs.Programs(r, "mariadbd", "mariadb")
	dir := filepath.Join(r.dir, "db-"+h.name)
	r.must(os.Mkdir(dir, 0o755))
	r.daemon("db-"+h.name, nil, "mariadbd", "--no-defaults", "--user=root", "--datadir="+dir, "--socket="+dir+"/socket",
		"--bind-address="+each("%s", h.addrs, ","), "--read-only", "--skip-grant-tables", "--skip-name-resolve",
		"--skip-innodb", "--default-storage-engine=Aria")
	r.setWritable(h, false)
}

func (r *run) setWritable(h *host, writable bool) {
	r.Helper()
	r.must(harness.Retry(harness.Patience, 100*time.Millisecond, func() error {
		statement := fmt.Sprintf("SET GLOBAL read_only = %v", !writable)
		if output, err := exec.Command("mariadb", "--no-defaults", "-h", h.name, "-e", statement).CombinedOutput(); err != nil {
			return fmt.Errorf("%s at %s: %w: %s", statement, h.name, err, output)
		}
		return nil
	}))
}

// findWriter counts the connections that reach a writable database.
func (r *run) findWriter(phase, name string) {
	const connections = 6
	r.eachClient(func(c *client) {
		for range connections {
			switch readOnly := c.output("mariadb", "--no-defaults", "--connect-timeout=20", "-h", r.absolute(name), "-Ne", "SELECT @@read_only"); strings.TrimSpace(readOnly) {
			case "0":
				r.count(phase, c.name, 1, 1)
			case "1":
				r.countWithNote(phase, c.name, 0, 1, "read-only")
			default:
				r.countWithNote(phase, c.name, 0, 1, "no connection")
			}
		}
	})
}

// promote makes a database writable, and waits until no cache should have another answer.
func (r *run) promote(h *host, name string) {
	r.setWritable(h, true)
	if r.steered {
		harness.Await(r, "geodns answers with "+h.name, func() bool {
			return slices.Contains(addressesOf(r.ask(name, dns.TypeA).Answer), h.addrs[0])
		})
	}
	r.settle()
}

// outwaitFailures waits for as long as the manual says that resolvers keep a SERVFAIL.
func (r *run) outwaitFailures() {
	if r.steered {
		time.Sleep(time.Minute) // PowerDNS's packetcache-servfail-ttl ends
	}
}

// writer begins without a writable database, promotes the second one, and then switches over.
func writer(title string, zone source, name string) scenario {
	return scenario{
		name:     title,
		zones:    []source{zone},
		variants: faultVariants,
		config:   `checks: {db: {user: geodns, password: sample, networks: [127.0.0.0/8, "fd64::/96"]}}`,
		setUp: func(r *run) {
			for _, h := range r.hostsOf(name) {
				r.startDatabase(h)
			}
		},
		play: func(r *run) {
			hosts := r.hostsOf(name)
			r.findWriter("no writer", name)
			r.promote(hosts[1], name)
			r.findWriter("writer promoted", name)
			r.outwaitFailures()
			r.findWriter("writer found", name)
			r.setWritable(hosts[1], false)
			r.promote(hosts[0], name)
			r.findWriter("writer switched", name)
		},
		better: []string{"writer found", "writer switched"},
		exceptions: []exception{
			{phase: "writer promoted", client: "unbound", why: "unbound keeps SERVFAIL for 5 seconds"},
			{phase: "writer promoted", client: "powerdns", why: "PowerDNS keeps SERVFAIL for a minute"},
		},
	}
}

var writerRecipe = recipe(steeringPage, "Name the one database that takes writes")

func TestWriter(t *testing.T) {
	t.Parallel()
	compare(t, writer("database", sample("database.example"), "db-write"), writer("writer", writerRecipe, "db"))
}
