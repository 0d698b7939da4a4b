package voting

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// database is a real database server at a site without a name server.
type database interface {
	// setWritable returns when the database has the role.
	setWritable(bool)
}

// The sites of the two databases. The name servers are at the three before them.
const firstDatabase, secondDatabase = 3, 4

// borrowedProof is how much later a primary follows a writer that only its peers reach.
const borrowedProof = 800*time.Millisecond + 800*time.Millisecond + heardFor + time.Second

func TestBlindServerFollowsMariaDB(t *testing.T) {
	needs.Programs(t, "mariadbd", "mariadb")
	followWriter(t, "mysql", newMariaDB)
}

func TestBlindServerFollowsPostgreSQL(t *testing.T) {
	suite.Extra.Case(t, measuring || suite.Previous(t) != "") // the vote is the same with MariaDB
	needs.Programs(t, "pg_conftool", "setpriv")
	followWriter(t, "postgres", newPostgres)
}

// followWriter switches the writer while one name server cannot reach the new one. GEODNS_TEST_PREVIOUS
// names the binary of the third name server.
func followWriter(t *testing.T, checkType string, open func(w *world, site int) database) {
	w := newWorld(t, 5)
	databases := map[int]database{firstDatabase: open(w, firstDatabase), secondDatabase: open(w, secondDatabase)}
	writer, standby := firstDatabase, secondDatabase
	databases[standby].setWritable(false)
	for site := range 3 {
		w.add(site).settings = "checks: {db: {user: postgres}}\n"
	}
	primary := w.servers[0]
	primary.serve(w.writerZone(checkType))
	w.servers[2].InstallBinary(cmp.Or(suite.Previous(t), target.Binary))
	w.start()
	w.awaitAnswer("db", w.node(writer))

	blinded := w.servers[:1]
	if measuring {
		blinded = w.servers
	}
	for _, blind := range slices.Backward(blinded) {
		w.firewall(w.blind(blind.site, standby))
		w.awaitVerdict(blind, standby, "down")
		databases[writer].setWritable(false)
		databases[standby].setWritable(true)
		writer, standby = standby, writer
		promoted := time.Now()
		followed := w.awaitAnswer("db", w.node(writer))
		w.figure("all follow the new writer, with "+blind.Name+" blind", followed.Sub(promoted), deadline+borrowedProof)
	}

	// The old writer comes back writable, and the primary alone loses the active one.
	w.steady("a primary that reaches only the outdated writer", "db", w.node(writer), func() {
		w.firewall()
		databases[standby].setWritable(false)
		w.awaitAnswer("db", w.node(writer))
		w.await("the primary reaches the writer itself", func() error { return primary.finds(w.node(writer), "up") })
		databases[standby].setWritable(true)
		w.awaitVerdict(primary, standby, "up")
	}, func() {
		w.firewall(w.blind(primary.site, writer))
		w.awaitOverruled(primary, writer)
		w.hold()
	})
}

func (w *world) writerZone(checkType string) string {
	return fmt.Sprintf(`$TTL 60
@ SOA ns0 hostmaster 1 3600 600 604800 60
@ NS ns0
ns0 A 192.0.2.53
db A %[1]s
db A %[2]s
sql._check TXT "v=check2; type=%[3]s; use=db; role=writable; %[4]s"
db._steer TXT "v=steer2; policy=failover; order=%[1]s,%[2]s; failback=manual; check=sql"
`, w.node(firstDatabase), w.node(secondDatabase), checkType, timing)
}

func (w *world) awaitVerdict(s *server, site int, want string) {
	w.Helper()
	w.await(s.Name+" finds "+w.node(site)+" "+want, func() error { return s.finds(w.node(site), want) })
}

// finds returns an error unless the server's own verdict on an address is the given one.
func (s *server) finds(address, want string) error {
	status, err := s.control.Status(s.w.Context(), true)
	for _, t := range status.Nodes.Targets {
		if t.Address == address && cmp.Or(t.Own, t.Verdict) == want {
			return nil
		}
	}
	return cmp.Or(err, fmt.Errorf("%+v", status.Nodes.Targets))
}

// databaseDir returns a directory that a database's own user may use, with a short path for its socket.
func (w *world) databaseDir() string {
	dir, err := os.MkdirTemp("", "db")
	w.must(err)
	w.Cleanup(func() { _ = os.RemoveAll(dir) })
	w.must(os.Chmod(dir, 0o777))
	return dir
}

// daemon starts a program at a site. stop ends it with a signal, and waits.
func (w *world) daemon(site int, words ...string) (stop func(syscall.Signal)) {
	words = append(w.sites[site].Enter(), words...)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	w.must(cmd.Start())
	stop = func(signal syscall.Signal) {
		_ = cmd.Process.Signal(signal)
		_ = cmd.Wait()
	}
	return stop
}

// runProgram runs a program. An error includes its output.
func runProgram(words ...string) error {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = "/"
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", words, err, out)
	}
	return nil
}

type mariaDB struct {
	w      *world
	socket string
}

func newMariaDB(w *world, site int) database {
	dir := w.databaseDir()
	d := &mariaDB{w, filepath.Join(dir, "socket")}
	stop := w.daemon(site, "mariadbd", "--no-defaults", "--user=root", "--datadir="+dir, "--tmpdir="+dir, "--socket="+d.socket,
		"--bind-address="+w.node(site), "--skip-grant-tables", "--skip-name-resolve", "--skip-innodb", "--default-storage-engine=Aria")
	w.Cleanup(func() { stop(syscall.SIGKILL) })
	d.setWritable(true)
	return d
}

func (d *mariaDB) setWritable(writable bool) {
	d.w.await("MariaDB has its role", func() error {
		return runProgram("mariadb", "--no-defaults", "--socket="+d.socket, "--execute", fmt.Sprintf("SET GLOBAL read_only = %t", !writable))
	})
}

// postgres becomes a standby by a restart, and a writer by a promotion.
type postgres struct {
	w        *world
	site     int
	dir, bin string
	writable bool
	stop     func(syscall.Signal)
}

func newPostgres(w *world, site int) database {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if found == nil {
		w.Fatal("found no release of PostgreSQL in /usr/lib/postgresql")
	}
	d := &postgres{w: w, site: site, dir: w.databaseDir(), bin: found[len(found)-1], writable: true}
	w.must(runProgram(d.command("initdb", "--no-sync", "--no-locale", "--auth=trust", "--username=postgres", d.data(""))...))
	w.must(os.WriteFile(d.data("pg_hba.conf"), []byte("local all all trust\nhost all all all trust\n"), 0o600))
	d.start()
	w.Cleanup(func() { d.stop(syscall.SIGQUIT) })
	return d
}

func (d *postgres) data(name string) string { return filepath.Join(d.dir, "data", name) }

// command returns a command of PostgreSQL, which refuses to run as root.
func (d *postgres) command(name string, args ...string) []string {
	asNobody := []string{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--pdeathsig=QUIT"}
	return slices.Concat(asNobody, []string{filepath.Join(d.bin, name)}, args)
}

func (d *postgres) start() {
	d.stop = d.w.daemon(d.site, d.command("postgres", "-D", d.data(""), "-k", d.dir, "-h", d.w.node(d.site), "-F", "-c", "shared_buffers=1MB")...)
	d.w.await("PostgreSQL has started", func() error { return d.execute("SELECT 1") })
}

func (d *postgres) execute(statement string) error {
	return runProgram(filepath.Join(d.bin, "psql"), "--no-psqlrc", "--host", d.dir, "--username=postgres", "--command", statement, "postgres")
}

func (d *postgres) setWritable(writable bool) {
	switch {
	case writable == d.writable:
	case writable:
		d.w.must(d.execute("SELECT pg_promote()"))
	default:
		d.stop(syscall.SIGINT)
		d.w.must(os.WriteFile(d.data("standby.signal"), nil, 0o644))
		d.w.must(os.Chown(d.data("standby.signal"), 65534, 65534))
		d.start()
	}
	d.writable = writable
}
