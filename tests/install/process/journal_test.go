package process

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/markdown"
	"geodns/tests/harness/needs"
)

// runJournald hides the machine's own journal. In a new cgroup namespace, the test's processes belong to no unit,
// so journald takes the unit's name from the header of each stream.
const runJournald = `mount -t tmpfs none /run
mount -t tmpfs none /var/log
mkdir -p /run/systemd/journal /run/systemd/journald.conf.d
printf '[Journal]\nStorage=volatile\nReadKMsg=no\nAudit=\nForwardToSyslog=no\n' >/run/systemd/journald.conf.d/zz-test.conf
echo 0123456789abcdef0123456789abcdef >/run/machine-id
mount --bind /run/machine-id /etc/machine-id
echo isolated
SYSTEMD_LOG_TARGET=console exec /lib/systemd/systemd-journald`

// journal is a journald of the test's own.
type journal struct {
	t *testing.T
	*harness.Machine
}

func startJournal(t *testing.T) journal {
	needs.Root(t)
	needs.Programs(t, "journalctl", "unshare", "nsenter")
	if out, err := exec.Command("unshare", "--mount", "--net", "--cgroup", "true").CombinedOutput(); err != nil {
		needs.Unmet(t, "namespaces ("+string(out)+")")
	}
	j := journal{t, harness.NewMachine(t, "journald", "")}
	j.LaunchProgram("unshare", "--mount", "--net", "--cgroup", "sh", "-ec", runJournald)
	j.AwaitLog("isolated") // from here on, its /run is not the machine's
	return j
}

// serve starts a server with its output connected as systemd does for geodns.service.
func (j journal) serve(m *harness.Machine) *exec.Cmd {
	var stream *net.UnixConn
	must(j.t, harness.Retry(harness.Patience, 50*time.Millisecond, func() (err error) {
		stream, err = net.DialUnix("unix", nil, &net.UnixAddr{Name: fmt.Sprintf("/proc/%d/root/run/systemd/journal/stdout", j.Pid())})
		return err
	}))
	defer stream.Close()
	file, err := stream.File()
	must(j.t, err)
	defer file.Close()
	// journald takes the unit only from root, and a header that arrives just after its accept would have no credentials.
	must(j.t, syscall.SetsockoptInt(int(file.Fd()), syscall.SOL_SOCKET, syscall.SO_PASSCRED, 1))
	// The identifier, the unit and the default priority; lines may have a priority prefix; nothing is forwarded.
	_, err = file.WriteString("geodns\ngeodns.service\n6\n1\n0\n0\n0\n")
	must(j.t, err)
	var id syscall.Stat_t
	must(j.t, syscall.Fstat(int(file.Fd()), &id))

	cmd := m.Command(target.Binary, "serve", "--config", m.Config)
	cmd.Env = append(cmd.Env, fmt.Sprintf("JOURNAL_STREAM=%d:%d", id.Dev, id.Ino))
	cmd.Stderr = file
	must(j.t, cmd.Start())
	j.t.Cleanup(func() { kill(cmd) })
	return cmd
}

func kill(cmd *exec.Cmd) {
	_ = cmd.Process.Kill() // it may have ended
	_ = cmd.Wait()
}

// await runs a command until its output matches a pattern, and returns that output.
func (j journal) await(command, pattern string) (out string) {
	j.t.Helper()
	harness.Await(j.t, command+" prints "+pattern, func() bool {
		out = j.run(command)
		return regexp.MustCompile(pattern).MatchString(out)
	}, func() string {
		return "it prints:\n" + out + "the whole journal is:\n" + j.run("journalctl -o with-unit")
	})
	return out
}

// run ignores the exit code, because journalctl fails if -g finds nothing.
func (j journal) run(command string) string {
	out, _ := j.Command("nsenter", "--mount", "--target", strconv.Itoa(j.Pid()), "sh", "-c", command).CombinedOutput()
	return string(out)
}

// newPackagedServer has the package's configuration, with other ports and paths.
func newPackagedServer(t *testing.T) *harness.Machine {
	m := newLoneServer(t)
	m.Write("geodns.yaml", markdown.Read(t, "packaging/geodns.yaml", strings.NewReplacer()))
	m.Set(append(m.LocalSettings(), fmt.Sprintf("listen: [%q]", harness.FreePort(t)), `http: ""`, "probe-allow: [127.0.0.0/8]")...)
	return m
}

// readMorningCommand returns the manual's command for all warnings.
func readMorningCommand(t *testing.T) string {
	section := markdown.Below(t, markdown.Read(t, "docs/on-call.md", strings.NewReplacer()), "What happened last night")
	list := regexp.MustCompile("journalctl [^`\n]+").FindAllString(section, -1)
	if len(list) != 1 {
		t.Fatalf("the section has the commands %q, want one", list)
	}
	return list[0]
}

// Regression: the manual's filter printed nothing for the package's format of the log.
func TestMorningCommands(t *testing.T) {
	for format, settings := range map[string][]string{"packaged": nil, "json": {"log: {format: json}"}} {
		t.Run(format, func(t *testing.T) { readNight(t, settings) })
	}
}

func readNight(t *testing.T, settings []string) {
	const date = `(?m)^.*\d{4}-\d\d-\d\dT.*`
	m := newPackagedServer(t)
	m.Set(settings...)
	j := startJournal(t)
	warnings := readMorningCommand(t)
	port := harness.FreePort(t).Port()
	var web []net.Listener
	for _, address := range []string{"127.0.0.2", "127.0.0.3"} {
		l, err := net.Listen("tcp", fmt.Sprintf("%s:%d", address, port))
		must(t, err)
		defer l.Close()
		web = append(web, l)
		m.Append("zones/example.org.zone", "www A "+address)
	}
	m.Append("zones/example.org.zone", `www._steer TXT "v=steer2; policy=all; check=web"`,
		fmt.Sprintf(`web._check TXT "v=check2; type=tcp; port=%d; every=800ms; timeout=800ms; fall=3"`, port))
	server := j.serve(m)
	j.await("journalctl -u geodns", `127\.0\.0\.2.*to\W+up`)

	must(t, web[0].Close())
	must(t, web[1].Close())
	j.await(warnings, date+`Began \(critical\).*www\.example\.org`)

	kill(server)
	j.serve(m)
	j.await(warnings, date+"did not stop cleanly")
}

// Regression: the reason had the priority info, so journalctl -p warning did not show it.
func TestFailedStartIsAnErrorInTheJournal(t *testing.T) {
	m := newPackagedServer(t)
	m.Set("first-mistake: 1", "second-mistake: 1")
	j := startJournal(t)
	err := j.serve(m).Wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != exitConfig {
		t.Errorf("the start ended with %v, want the exit code %d", err, exitConfig)
	}
	got := j.await("journalctl -u geodns -p err..err -o cat", "(?s)first-mistake.*second-mistake")
	if want, _ := m.Command(target.Binary, "serve", "--config", m.Config).CombinedOutput(); got != string(want) {
		t.Errorf("the journal's errors are\n%s\nwant the output without a journal:\n%s", got, want)
	}
}
