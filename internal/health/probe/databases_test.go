package probe

import (
	"bytes"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// unprivileged returns a command that sees itself as an ordinary user, as databases require.
func unprivileged(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 1, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 1, HostID: os.Getgid(), Size: 1}},
		Pdeathsig:   syscall.SIGKILL,
	}
	return cmd
}

// succeed repeats a command until it succeeds, because a database may still be starting.
func succeed(t *testing.T, name string, args ...string) {
	t.Helper()
	var out []byte
	err := harness.Retry(harness.Patience, 50*time.Millisecond, func() (err error) {
		out, err = unprivileged(name, args...).CombinedOutput()
		return err
	})
	if err != nil {
		t.Fatalf("%s %q: %v; scripts/deps installs what the tests need\n%s", name, args, err, out)
	}
}

// daemon starts a database, and returns a function that stops it with the signal.
func daemon(t *testing.T, signal syscall.Signal, name string, args ...string) (stop func()) {
	t.Helper()
	var out bytes.Buffer
	cmd := unprivileged(name, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() { cmd.Process.Signal(signal); cmd.Wait() }
	t.Cleanup(func() {
		if stop(); t.Failed() {
			t.Log(&out)
		}
	})
	return stop
}

// becomes probes until the reason contains says, and returns that result.
func becomes(t *testing.T, to Target, says string) Result {
	t.Helper()
	var res Result
	matches := func() bool {
		res = ask(t, to, plenty)
		return strings.Contains(res.Reason, says)
	}
	if !harness.Within(harness.Patience, 50*time.Millisecond, matches) {
		t.Fatalf("%+v; want %q", res, says)
	}
	return res
}

// grant waits for a local failure with the given advice, and returns the statement that it advises.
func grant(t *testing.T, to Target, advice string) string {
	t.Helper()
	res := becomes(t, to, advice)
	if !res.Local {
		t.Errorf("a missing privilege counts against the node: %+v", res)
	}
	return res.Reason[strings.Index(res.Reason, "GRANT"):]
}

func TestRealMariaDB(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "mariadb-install-db", "mariadb")
	harness.NeedsNamespaces(t)
	dir := t.TempDir()
	socket := filepath.Join(dir, "s")
	options := []string{"--no-defaults", "--datadir=" + filepath.Join(dir, "data"), "--tmpdir=" + dir, "--skip-name-resolve", "--innodb-log-file-size=4M", "--innodb-buffer-pool-size=16M"}
	succeed(t, "mariadb-install-db", append(options, "--skip-test-db", "--auth-root-authentication-method=normal")...)
	daemon(t, syscall.SIGKILL, "/usr/sbin/mariadbd", append(options, "--socket="+socket, "--bind-address=127.0.9.1", "--server-id=2", "--read-only")...)
	sql := func(text string) {
		t.Helper()
		succeed(t, "mariadb", "--no-defaults", "-uroot", "-S", socket, "-e", text)
	}
	sql("CREATE USER probe@'127.%' IDENTIFIED BY 'secret'; CREATE DATABASE `my-shop`")
	to := target(t, netip.MustParseAddrPort("127.0.9.1:3306"), "type=mysql; use=db; lag=10s")
	to.Entry = &Entry{User: "probe", Password: "secret", Database: "my-shop", Networks: home}
	sql(grant(t, to, "ON `my-shop`.*"))
	sql("SET GLOBAL read_only = OFF")
	wantOK(t, ask(t, to, plenty), "GRANT REPLICA MONITOR")
	sql("SET GLOBAL read_only = ON")
	sql(grant(t, to, "GRANT REPLICA MONITOR"))
	wantOK(t, ask(t, to, plenty), "read-only")
	sql("CHANGE MASTER 'east' TO MASTER_HOST='127.0.9.2', MASTER_USER='repl'")
	wantFail(t, ask(t, to, plenty), `replication from "east" has stopped`)
	sql("ALTER USER probe@'127.%' PASSWORD EXPIRE")
	if res := ask(t, to, plenty); !res.Local {
		t.Errorf("an expired password gives %+v, want a local failure", res)
	}
}

func TestRealPostgres(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "pg_conftool")
	harness.NeedsNamespaces(t)
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		t.Fatal("PostgreSQL is not installed; scripts/deps installs what the tests need")
	}
	bin, dir := filepath.Dir(found[0])+"/", t.TempDir()+"/"
	const primary, standby = "127.0.9.11", "127.0.9.12"
	start := func(at string) func() {
		return daemon(t, syscall.SIGINT, bin+"postgres", "-D", dir+at, "-h", at, "-k", "", "-c", "fsync=off", "-c", "shared_buffers=1MB")
	}
	sql := func(at, text string) {
		t.Helper()
		succeed(t, bin+"psql", "-X", "-h", at, "-U", "postgres", "-c", text)
	}
	succeed(t, bin+"initdb", "-N", "-A", "trust", "-U", "postgres", "--wal-segsize=1", "-D", dir+primary)
	succeed(t, "pg_conftool", dir+primary+"/postgresql.conf", "set", "autovacuum", "off")
	stopPrimary := start(primary)
	sql(primary, `CREATE USER "the-probe"; REVOKE CONNECT ON DATABASE postgres FROM public;
		REVOKE SELECT ON pg_stat_wal_receiver FROM public; REVOKE EXECUTE ON FUNCTION pg_is_in_recovery FROM public`)
	succeed(t, bin+"pg_basebackup", "-h", primary, "-U", "postgres", "-D", dir+standby, "-R", "-N", "-c", "fast")
	stopStandby := start(standby)
	to := target(t, netip.MustParseAddrPort(standby+":5432"), "type=postgres; use=db; role=replica; lag=1s")
	to.Entry = &Entry{User: "the-probe", Database: "postgres"}
	for _, advice := range []string{"GRANT CONNECT", "GRANT SELECT", "GRANT EXECUTE"} {
		sql(primary, grant(t, to, advice))
	}
	becomes(t, to, "read-only, 0s behind")

	// Streaming resumes at the start of a segment, so the standby has replayed more than it received.
	stopStandby()
	start(standby)
	wantOK(t, becomes(t, to, "read-only, 0s behind"), "")
	stopPrimary()
	wantFail(t, becomes(t, to, "exceeds lag=1s"), "")
}
