package nodes

import (
	"fmt"
	"net"
	"net/smtp"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// debianPostfix runs Postfix with Debian's default files on the address $0. Its queue is a small disk, and its log is the output.
// It has no chroot, asks no resolver, and treats loopback clients as strangers.
const debianPostfix = `
mkdir etc queue data
mount -t tmpfs -o size=20m,mode=755 none queue
(cd queue; mkdir active bounce corrupt defer deferred flush hold incoming maildrop private public trace; chown postfix * ../data; mkdir pid)
chmod a+rx . ..
cp /usr/share/postfix/main.cf.debian etc/main.cf
cp /usr/share/postfix/master.cf.dist etc/master.cf
cat >>etc/main.cf <<END
queue_directory = $PWD/queue
data_directory = $PWD/data
maillog_file = /dev/stdout
myhostname = mx.example.org
mynetworks = 192.0.2.0/24
inet_protocols = ipv4
alias_maps =
smtpd_peername_lookup = no
$1
END
sed -Ei "s/^smtp +inet/$0 inet/; s/ y / n /" etc/master.cf
touch -d '1 minute ago' etc/*
exec /usr/lib/postfix/sbin/master -d -s -c "$PWD/etc"
`

// startDebianPostfix adds the settings to main.cf.
func startDebianPostfix(t *testing.T, address string, settings ...string) *harness.Machine {
	m := harness.NewMachine(t, "postfix", "")
	m.LaunchProgram("unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", debianPostfix, address, strings.Join(settings, "\n"))
	m.AwaitLog("daemon started")
	return m
}

// offerMail does what a sender does first.
func offerMail(address string) error {
	client, err := smtp.Dial(address)
	if err != nil {
		return err
	}
	defer func() { _ = client.Quit() }()
	return client.Mail("sender@example.net")
}

// fillQueue fills the disk of the Postfix at address, and returns the file that does so.
func fillQueue(t *testing.T, mx *harness.Machine, address string) (filler string) {
	filler = fmt.Sprintf("/proc/%d/root%s", mx.Pid(), mx.Path("queue/filler"))
	harness.Fill(t, filler)
	if err := offerMail(address); err == nil || !strings.HasPrefix(err.Error(), "452") {
		t.Fatalf("with a full queue, a sender got %v, want 452", err)
	}
	return filler
}

func TestFullMailQueue(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	needs.Programs(t, "postfix", "fail2ban-regex")
	c := newCluster(t)
	first := net.JoinHostPort(c.addr(10).String(), fmt.Sprint(c.port))
	mx := startDebianPostfix(t, first)
	startDebianPostfix(t, net.JoinHostPort(c.addr(11).String(), fmt.Sprint(c.port)))
	c.zone(`
mx 30 A ADDR.10
mx 30 A ADDR.11
mx._check TXT "v=check2; type=smtp; port=PORT; mail=yes; every=500ms; timeout=5s; fall=2; rise=1; flaky=report"
mx._steer TXT "v=steer2; policy=all; check=mx"
`)
	c.serve()
	w := c.watch("mx", dns.TypeA, "")
	hasBoth := func(s *sighting) bool { return s.has(c.addr(10)) && s.has(c.addr(11)) }
	c.finds("up", c.addr(10), c.addr(11))

	filler := fillQueue(t, mx, first)
	w.until("has only the other node", time.Now(), func(s *sighting) bool { return !s.has(c.addr(10)) && s.has(c.addr(11)) })
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	w.until("has both nodes again", time.Now(), hasBoth)
	if err := offerMail(first); err != nil {
		t.Errorf("after the repair, a sender got %v, want no error", err)
	}
	mx.AwaitLog("mail=1 quit=1", "mail=0/1 quit=1")
	expectNoBan(t, mx)
}

// expectNoBan adds one line that fail2ban must match, to prove that it can read the log.
func expectNoBan(t *testing.T, mx *harness.Machine) {
	log := mx.Log()
	prefix := regexp.MustCompile(`.*postfix/smtpd\[\d+\]: `).FindString(log)
	mx.Write("mail.log", prefix+"too many errors after RCPT from unknown[192.0.2.66]\n"+log)
	if got := strings.TrimSpace(mx.MustShell("fail2ban-regex --usedns=no -o ip mail.log postfix")); got != "192.0.2.66" {
		t.Errorf("fail2ban matches %q, want only the added 192.0.2.66, in the log:\n%s", got, log)
	}
}
