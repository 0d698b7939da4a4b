package lab

import (
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/smtp"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"geodns/tests/harness"
)

const postfixMaster = "/usr/lib/postfix/sbin/master"

// postfixSettings is the part of main.cf that all instances share.
const postfixSettings = `compatibility_level = 3.6
mydestination =
mynetworks =
alias_maps =
local_header_rewrite_clients =
smtpd_peername_lookup = no

# Only a flush retries a message, so that the test knows which attempt it counts.
queue_run_delay = 1h
minimal_backoff_time = 1h

# Each message stands for another sender, so it must not benefit or suffer from the previous one.
smtp_connection_cache_on_demand = no
default_destination_concurrency_failed_cohort_limit = 100000
default_destination_concurrency_negative_feedback = 0
initial_destination_concurrency = 5
default_destination_concurrency_limit = 5

# Messages and probes arrive much faster than in real life.
in_flow_delay = 0
smtpd_client_connection_count_limit = 0
max_use = 100000
max_idle = 1h
`

// postfixServices is master.cf. Nothing runs in a chroot, which would hide the resolver.
const postfixServices = `smtp inet n - n - 100 smtpd
smtp unix - - n - 5 smtp
relay unix - - n - 5 smtp
discard unix - - n - 1 discard
error unix - - n - 1 error
retry unix - - n - 1 error
pickup unix n - n - 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n - 1 qmgr
rewrite unix - - n - 1 trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
flush unix n - n - 0 flush
proxymap unix - - n - 1 proxymap
tlsmgr unix - - n - 1 tlsmgr
postlog unix-dgram n - n - 1 postlogd
`

// postfix is one instance of Postfix. Its queue and its log survive faults.
type postfix struct {
	r     *run
	name  string
	dir   string
	addrs []netip.Addr
	// settings are the lines of main.cf that give the instance its role.
	settings []string
	// services are further lines of master.cf.
	services []string
	// resolvers are used in turn, one for each start.
	resolvers []*client

	log    *postfixLog
	starts int
	master *exec.Cmd // nil while the instance is killed
	slowed bool
}

// install creates the directories of a new instance.
func (p *postfix) install() {
	p.r.Helper()
	account, err := user.Lookup("postfix")
	p.r.must(err)
	owner, err := strconv.Atoi(account.Uid)
	p.r.must(err)
	for _, name := range strings.Fields("etc data pid private public maildrop incoming active deferred defer bounce flush hold corrupt") {
		path := filepath.Join(p.dir, name)
		p.r.must(os.MkdirAll(path, 0o755))
		if name == "etc" || name == "pid" {
			continue
		}
		p.r.must(os.Chown(path, owner, -1))
	}
	p.configure("master.cf", postfixServices+strings.Join(p.services, "\n")+"\n")
	p.log = newPostfixLog(p.logFile())
}

func (p *postfix) etc() string     { return filepath.Join(p.dir, "etc") }
func (p *postfix) logFile() string { return filepath.Join(p.dir, "maillog") }

func (p *postfix) configure(name, text string) {
	p.r.Helper()
	file := filepath.Join(p.etc(), name)
	p.r.must(os.WriteFile(file, []byte(text), 0o644))
	// Postfix waits until a file that has just changed is a second old.
	old := time.Now().Add(-time.Minute)
	p.r.must(os.Chtimes(file, old, old))
}

// mainCF returns the text of main.cf. A later line overrides an earlier one.
func (p *postfix) mainCF() string {
	var interfaces []string
	for _, addr := range p.addrs {
		interfaces = append(interfaces, addr.String())
	}
	protocols := "ipv4"
	if p.r.dual || p.addrs[0].Is6() {
		protocols = "all"
	}
	lines := []string{
		postfixSettings,
		"myhostname = " + p.name + ".postfix.example",
		"inet_interfaces = " + strings.Join(interfaces, ", "),
		"inet_protocols = " + protocols,
		"queue_directory = " + p.dir,
		"data_directory = " + filepath.Join(p.dir, "data"),
		"maillog_file_prefixes = " + p.dir,
		"maillog_file = " + p.logFile(),
	}
	if p.addrs[0].Is4() {
		// Postfix does not choose a loopback address as its source by itself.
		lines = append(lines, "smtp_bind_address = "+p.addrs[0].String())
	}
	lines = append(lines, p.settings...)
	if p.slowed {
		// The greeting comes too late for a probe, but a sender waits five minutes for it.
		seconds := (slowDelay + time.Second - 1) / time.Second
		lines = append(lines, "smtpd_delay_reject = no", fmt.Sprintf("smtpd_client_restrictions = sleep %d", seconds))
	}
	return strings.Join(lines, "\n") + "\n"
}

// start starts the instance, and waits until it accepts connections.
func (p *postfix) start() {
	p.r.Helper()
	p.configure("main.cf", p.mainCF())
	resolver := p.resolvers[p.starts%len(p.resolvers)]
	p.starts++
	p.master = p.r.daemon("postfix-"+p.name, resolver, postfixMaster, "-d", "-c", p.etc())
	for _, addr := range p.addrs {
		harness.Await(p.r, "Postfix listens at "+addr.String(), func() bool {
			conn, err := net.Dial("tcp", netip.AddrPortFrom(addr, 25).String())
			return err == nil && conn.Close() == nil
		}, p.logTail)
	}
}

func (p *postfix) kill() {
	p.r.Helper()
	if p.master == nil {
		return
	}
	group := p.master.Process.Pid
	if err := syscall.Kill(-group, syscall.SIGKILL); err != nil {
		p.r.Fatalf("cannot kill Postfix %s: %v\n%s", p.name, err, p.logTail())
	}
	// The children of the master hold its port too.
	p.r.must(harness.AwaitGroup(group))
	_ = p.master.Wait()
	p.master = nil
}

func (p *postfix) slow() {
	p.kill()
	p.slowed = true
	p.start()
}

func (p *postfix) repair() {
	if p.slowed {
		p.kill()
		p.slowed = false
	}
	if p.master == nil {
		p.start()
	}
}

// submit queues a message for each recipient. The sender is empty, so a bounce causes no further mail.
func (p *postfix) submit(recipients []string) error {
	session, err := smtp.Dial(netip.AddrPortFrom(p.addrs[0], 25).String())
	if err != nil {
		return err
	}
	defer session.Close()
	for _, recipient := range recipients {
		if err := session.Mail(""); err != nil {
			return err
		}
		if err := session.Rcpt(recipient); err != nil {
			return err
		}
		body, err := session.Data()
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(body, "To: %s\n\nHello.\n", recipient); err != nil {
			return err
		}
		if err := body.Close(); err != nil {
			return err
		}
	}
	return session.Quit()
}

// flush retries the deferred messages, if there are any.
func (p *postfix) flush() {
	p.r.Helper()
	if p.master != nil && p.hasDeferred() {
		harness.MustRun(p.r, "/usr/sbin/postqueue", "-c", p.etc(), "-f")
	}
}

func (p *postfix) hasDeferred() bool {
	files, _ := fs.Glob(os.DirFS(p.dir), "deferred/*/*")
	return len(files) > 0
}

func (p *postfix) logTail() string {
	text, _ := os.ReadFile(p.logFile())
	lines := strings.SplitAfter(string(text), "\n")
	return "the log of Postfix " + p.name + " ends with:\n" + strings.Join(lines[max(0, len(lines)-8):], "")
}
