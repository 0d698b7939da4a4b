package nodes

import (
	"database/sql"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// database is a MariaDB node, either writable or read-only.
type database struct {
	*node
	admin *sql.DB
}

// databaseTemplate is the data directory that all databases copy. TestMain removes it.
var databaseTemplate struct {
	sync.Mutex
	dir   string
	ready bool
}

// emptyDatabase returns an initialised MariaDB data directory, which the caller must not change.
func emptyDatabase(t *testing.T) string {
	t.Helper()
	d := &databaseTemplate
	d.Lock()
	defer d.Unlock()
	if d.ready {
		return d.dir
	}
	_ = os.RemoveAll(d.dir) // another test may have failed halfway
	var err error
	if d.dir, err = os.MkdirTemp("", "gdmy"); err != nil {
		t.Fatal(err)
	}
	run(t, "mariadb-install-db", "--no-defaults", "--datadir="+d.dir, "--user="+userName(), "--auth-root-authentication-method=normal",
		"--skip-test-db", "--skip-name-resolve", "--innodb-log-file-size=4M",
		"--tmpdir="+t.TempDir()) // concurrent runs would conflict in /tmp
	d.ready = true
	return d.dir
}

// userName returns the user to run MariaDB as. It only runs as root if that is specified
// explicitly.
func userName() string {
	if os.Geteuid() == 0 {
		return "root"
	}
	return os.Getenv("USER")
}

// database starts a writable database at an address, using a copy of files.
func (c *cluster) database(addr netip.Addr, files string) *database {
	c.t.Helper()
	return c.databaseAt(addr, files, nil)
}

// databaseAt starts a database at a site, or locally if at is nil.
func (c *cluster) databaseAt(addr netip.Addr, files string, at *site) *database {
	c.t.Helper()
	dir, err := os.MkdirTemp("", "gdmy") // Unix socket paths must be short
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	run(c.t, "cp", "-r", files, filepath.Join(dir, "data"))
	users := write(c.t, dir, "users.sql", "CREATE USER IF NOT EXISTS geodns@'%' IDENTIFIED BY 'secret';\n")
	socket := filepath.Join(dir, "socket")
	d := &database{node: &node{t: c.t, addr: addr, port: c.port, at: at, cmd: command{name: "mariadbd", args: []string{
		"--no-defaults", "--user=" + userName(), "--datadir=" + filepath.Join(dir, "data"), "--socket=" + socket, "--pid-file=" + filepath.Join(dir, "pid"),
		"--bind-address=" + addr.String(), fmt.Sprintf("--port=%d", c.port), "--init-file=" + users,
		"--skip-name-resolve", "--performance-schema=OFF", "--innodb-log-file-size=4M", "--innodb-buffer-pool-size=8M",
	}}}}
	d.boot()
	cfg := mysql.NewConfig()
	cfg.User, cfg.Net, cfg.Addr = "root", "unix", socket
	cfg.Logger = &mysql.NopLogger{} // broken connections are expected
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	d.admin = sql.OpenDB(connector)
	c.t.Cleanup(func() { _ = d.admin.Close() })
	return d
}

// readOnly sets or clears read-only mode and returns a time just before the change.
func (d *database) readOnly(yes bool) time.Time {
	d.t.Helper()
	// Retry, because the connection may predate a crash, and MariaDB opens its TCP port before its
	// Unix socket.
	var at time.Time
	err := harness.Retry(patience, 10*time.Millisecond, func() error {
		at = time.Now()
		_, err := d.admin.Exec(fmt.Sprintf("SET GLOBAL read_only = %t", yes))
		return err
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return at
}

// The log messages about the number of writers.
const (
	noWriter    = "no node is writable: queries still get the previous writer; make exactly one node writable"
	manyWriters = "several nodes are writable: queries still get the previous writer; make exactly one node writable"
	oneWriter   = "writer alarm cleared: exactly one node is writable again"
)

// Cluster 8: two databases, one of them writable. Answers contain only the writer's address. If
// neither or both are writable, the answer does not change.
func TestWriters(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	files := emptyDatabase(t)
	one, two := c.database(c.addr(10), files), c.database(c.addr(20), files)
	two.readOnly(true)
	c.zone(`
db 30 A ADDR.10
db 30 A ADDR.20
one._node TXT "v=node2; addr=ADDR.10"
two._node TXT "v=node2; addr=ADDR.20"
db._check TXT "v=check2; type=mysql; port=PORT; use=db; role=writable; SLOWER"
db._steer TXT "v=steer2; policy=failover; order=one,two; failback=manual; check=db"
`)
	c.config = "checks: {db: {user: geodns, password: secret, networks: [127.0.0.0/8]}}\n"
	c.serve()
	w := c.watch("db", dns.TypeA, "")
	promote := func(d *database) {
		at := d.readOnly(false)
		figure(t, "a promoted database in no answer", w.until("names the only writer", at, only(d.addr)).asked.Sub(at), slowerPromise)
	}
	w.until("names the first one", time.Now(), only(one.addr))

	c.logs(noWriter, func() { one.kill() })
	w.keeps("the writer is dead and there is no other: what was answered is held", one.addr)
	promote(two)

	c.logs(manyWriters, one.boot)
	w.keeps("the old writer has returned and takes writes, too: what was answered is held", two.addr)
	c.logs(oneWriter, func() { one.readOnly(true) })
	w.keeps("the old writer has become read-only", two.addr)
	c.logs(noWriter, func() { two.readOnly(true) })
	w.keeps("no database is writable: the answer is held", two.addr)
	promote(one)
	two.freeze()
	w.watchFor(slowerPromise) // a reader that fails is not logged
	w.keeps("the reader hangs", one.addr)
	two.thaw()
	w.judge(nil, 0)
	w.named(one.addr, two.addr, one.addr)
}

// crash kills the server as a power failure would.
func (c *cluster) crash() {
	c.t.Helper()
	if err := syscall.Kill(c.server.Pid(), syscall.SIGKILL); err != nil {
		c.t.Fatal(err)
	}
	if !harness.Within(patience, gap, func() bool { return syscall.Kill(c.server.Pid(), 0) != nil }) {
		c.t.Fatal("timed out waiting for the killed server to exit")
	}
	_ = c.server.Stop() // the error only reports the crash
}

// A name server that has never seen a writable database returns no address. One that crashes while
// the writer is down still returns the writer after restarting, never the remaining replica.
func TestWritersOutliveServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.store = filepath.Join(t.TempDir(), "geodns.db")
	files := emptyDatabase(t)
	one, two := c.database(c.addr(10), files), c.database(c.addr(20), files)
	one.readOnly(true)
	two.readOnly(true)
	c.zone(`
db 30 A ADDR.10
db 30 A ADDR.20
one._node TXT "v=node2; addr=ADDR.10"
two._node TXT "v=node2; addr=ADDR.20"
db._check TXT "v=check2; type=mysql; port=PORT; use=db; role=writable; SLOWER"
db._steer TXT "v=steer2; policy=failover; order=one,two; failback=manual; check=db"
`)
	c.config = "checks: {db: {user: geodns, password: secret, networks: [127.0.0.0/8]}}\n"
	c.serve()
	w := c.watch("db", dns.TypeA, "")
	w.stays(moment, func(s *sighting) string {
		if s.rcode != dns.RcodeServerFailure || len(s.addrs) > 0 {
			return "no database takes writes, and none did before"
		}
		return ""
	})
	at := two.readOnly(false)
	w.until("names the second one, which has been promoted", at, only(two.addr))
	c.logs(noWriter, func() { two.kill() })
	w.keeps("the writer is dead, and is held", two.addr) // also leaves time to store the decision
	w.stop()
	c.crash()

	c.serve()
	w = c.watch("db", dns.TypeA, "")
	c.eventually("the log has the alarm", func() bool { return strings.Contains(c.server.Log(), noWriter) })
	w.keeps("the writer is dead, and what was answered before the crash is held", two.addr)
	at = one.readOnly(false)
	w.until("names the first one, which has been promoted", at, only(one.addr))
	w.judge(nil, 0)
	w.named(two.addr, one.addr)
}
