//go:build packages

package packages

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

// The office also runs the mail servers, and Pebble, which stands for Let's Encrypt.
const guideSetUp = `
rm /usr/bin/geodns; echo 'me ALL=NOPASSWD: ALL' >/etc/sudoers.d/me; mkdir /srv/crashed
systemctl start postfix@- dovecot
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout pebble.key -out pebble.pem
echo '{"pebble": {"listenAddress": "127.0.0.1:14000", "certificate": "/root/pebble.pem", "privateKey": "/root/pebble.key"}}' >pebble.json
systemd-run -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config /root/pebble.json -dnsserver 198.51.100.53:53
printf '%s\n' 'server = https://127.0.0.1:14000/dir' no-verify-ssl agree-tos register-unsafely-without-email >>/etc/letsencrypt/cli.ini`

// londonCutOff drops all packets between London's machines and the others.
const londonCutOff = `table inet outage {
	chain cut {
		ip saddr 192.0.2.10-192.0.2.53 ip daddr != 192.0.2.10-192.0.2.53 drop
		ip daddr 192.0.2.10-192.0.2.53 ip saddr != 192.0.2.10-192.0.2.53 drop
		icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
		ip6 saddr 2001:db8:1::/48 ip6 daddr != 2001:db8:1::/48 drop
		ip6 daddr 2001:db8:1::/48 ip6 saddr != 2001:db8:1::/48 drop
	}
	chain in { type filter hook prerouting priority 0; jump cut; }
}`

// asksOnly matches the commands that change nothing, and so can be repeated until a change has arrived.
var asksOnly = regexp.MustCompile(`^(dig|curl|geodns (status( --peers)?$|explain|dnssec status))`)

// reportsByExitCode matches the commands that exit with 1 for an incident or a difference.
var reportsByExitCode = regexp.MustCompile(`^geodns (status$|diff)`)

// endOfCommand is where a script must be stopped after a failure, because bash -e ignores failures before &&.
var endOfCommand = regexp.MustCompile(`([^\\])\n`)

// reader follows the guide in a company.
type reader struct {
	*company
	// printed is the output of the last block that the reader has typed on the own machine.
	printed string
	joined  bool
	// running are the name servers that can reach the others.
	running []int
}

// TestGuide types every block of docs/guide, in order, and compares the output with the guide's. After each page, all
// servers must be without a warning, and the chat must have only the messages that the page announces.
func TestGuide(t *testing.T) {
	t.Parallel() // it mostly waits
	r := &reader{company: newCompany(t), running: []int{0, 1, 2}}
	r.office.run(guideSetUp)
	messages := map[string]string{"notifications.md": "test test test", "on-call.md": "started ended started ended"}
	steps := readGuide(t)
	for i, step := range steps {
		r.follow(step)
		if endOfPage := i+1 == len(steps) || steps[i+1].page != step.page; endOfPage && r.joined {
			r.awaitCalm()
			r.awaitMessages(messages[step.page])
			t.Logf("%s has sent:\n%s", step.page, r.office.run("cat chat; : >chat"))
		}
	}
	for i, m := range r.servers {
		m.runs("9.0.1")
		r.office.expect("dig @"+publicAddresses[i]+" shop.example", "REFUSED")
	}
}

func (r *reader) follow(step guideStep) {
	r.t.Helper()
	servers := []int{0}
	for _, act := range step.acts {
		if act == "on each server" {
			servers = r.running
		} else if r.act(act, &step) {
			return
		}
	}
	for _, i := range servers {
		text := step.text
		if i != 0 {
			text = strings.NewReplacer(publicAddresses[0], publicAddresses[i], "ns1#", fmt.Sprintf("ns%d#", i+1)).Replace(text)
		}
		switch step.language {
		case "sh":
			r.printed = r.types(endOfCommand.ReplaceAllString(strings.ReplaceAll(text, "https://chat.example/hooks/TOKEN", webhook), "$1 || exit\n"))
			r.joined = r.joined || strings.Contains(r.printed, "Automatic takeover: ready")
			r.pullAfter(text)
		case "console":
			for _, e := range exchanges(text) {
				r.exchange(e)
			}
		default:
			r.t.Fatalf("%s has a block of %q without a comment that says what to do with it:\n%s", step.page, step.language, text)
		}
	}
}

// act does what a comment says. It reports whether that is all that the step needs.
func (r *reader) act(act string, step *guideStep) (done bool) {
	r.t.Helper()
	verb, file, _ := strings.Cut(act, " ")
	if slices.Contains([]string{"write", "append", "edit", "set"}, verb) {
		r.edit(verb, file, step.text)
		return true
	}
	switch act {
	case "an example":
	case "start the demo":
		r.office.run("systemd-run --unit demo --uid me " + step.text)
		r.office.await("journalctl -u demo", "Ctrl-C ends the demo")
	case "end the demo":
		r.office.run("systemctl stop demo")
	case "add the deploy key":
		r.allow(r.printed, readOnly)
		r.allow(r.types("geodns fleet public"), readOnly)
		return false
	case "skip the wait":
		step.text = strings.Replace(step.text, "dnssec ds", "dnssec ds --force", 1)
		return false
	case "open the page":
		r.office.run("systemd-run --unit tunnel --uid me " + step.text)
		r.office.await("curl -sf 127.0.0.1:8053", "All sites are up")
		r.office.run("systemctl stop tunnel")
	case "crash web1":
		r.office.run("touch /srv/crashed/{192.0.2.10,2001:db8:1::10}")
		r.awaitMessages("started")
	case "repair web1":
		r.office.run("rm /srv/crashed/*")
		r.awaitMessages("started ended")
	case "lose London":
		r.servers[0].await("geodns status | grep -q '^primary .*this server' || geodns promote; geodns status", "^takeover +protected")
		r.inOfficeNetwork("nft", londonCutOff)
		r.running = []int{1, 2}
		r.awaitMessages("started ended started")
		r.servers[0].expect("geodns status --short || true", `\Ans1 hears no name server at another site, so it may be cut off`)
	case "London returns":
		r.inOfficeNetwork("nft", "delete table inet outage")
		r.running = []int{0, 1, 2}
		for _, m := range r.servers {
			r.patiently(func() error { return m.match("geodns status || true", `^targets: \d+ up, 0 down, 0 unknown`) })
		}
	case "a new release":
		r.office.run("cp /dist/9.0.1/*.deb ~me/geodns.deb")
		return false
	case "replace ns3":
		r.rent(2)
		return false
	default:
		r.t.Fatalf("%s has the unknown comment %q", step.page, act)
	}
	return true
}

// edit changes a file as the reader would in an editor.
func (r *reader) edit(verb, file, block string) {
	r.t.Helper()
	if !strings.HasPrefix(file, "/") {
		file = "/home/me/dns/" + file
	}
	old, _ := os.ReadFile(r.office.path(file)) // a file that is written may be new
	text := string(old)
	replace := func(from, to string) {
		if from == "" || strings.Count(text, from) != 1 {
			r.t.Fatalf("%s is\n%s\nwant the line %q once", file, text, from)
		}
		text = strings.Replace(text, from, to, 1)
	}
	switch verb {
	case "write":
		text = block
		if strings.Contains(block, "SECRET") {
			text = strings.Replace(block, "SECRET", r.office.run(`sed -n 's/.*secret "\(.*\)";/\1/p' ~me/dns/acme.key`), 1)
		}
	case "append":
		text += block
	case "set":
		key, _, _ := strings.Cut(block, ":")
		replace(regexp.MustCompile("(?m)^"+key+":.*\n").FindString(text), block)
	case "edit":
		for _, change := range regexp.MustCompile(`(?m)^-(.*\n)(?:\+(.*\n))?`).FindAllStringSubmatch(block, -1) {
			replace(change[1], change[2])
		}
	}
	r.office.must(os.WriteFile(r.office.path(file), []byte(text), 0o644))
}

// pullAfter spares the test the minute until the timers pull what a command has pushed.
func (r *reader) pullAfter(command string) {
	if !r.joined || !strings.Contains(command, "git push") {
		return
	}
	for _, i := range r.running {
		// The first start may only join a pull that began before the push. One commit is bad on purpose.
		r.servers[i].run("for _ in 1 2; do systemctl start geodns-pull || true; done")
	}
}

// exchange types a command in a terminal, because geodns prints another format without one.
func (r *reader) exchange(e exchange) {
	r.t.Helper()
	m := r.office
	if strings.HasPrefix(e.prompt, "ns") {
		m = r.servers[e.prompt[2]-'1']
	}
	command, reboots := strings.CutSuffix(e.command, " && reboot")
	script := "NO_COLOR=1 GIT_PAGER=cat script -qec '" + strings.ReplaceAll(command, "'", `'\''`) + "' /dev/null </dev/null"
	if e.prompt == "$" {
		script = r.asOperator(script)
	}
	var out string
	try := func() (err error) {
		out, err = m.try(script)
		if reportsByExitCode.MatchString(e.command) && e.fits(out) {
			return nil
		}
		if err == nil && !e.fits(out) {
			err = fmt.Errorf("%s printed\n%s\nbut the guide shows\n%s", e.command, out, strings.Join(e.shown, "\n"))
		}
		return err
	}
	if asksOnly.MatchString(e.command) {
		r.patiently(try)
	} else if err := try(); err != nil {
		r.t.Error(err)
	}
	r.t.Logf("%s %s\n%s", e.prompt, e.command, out)
	r.pullAfter(e.command)
	if reboots {
		m.run("systemd-run --no-block reboot")
		m.awaitBoot()
		m.await("systemctl is-active geodns-pull.timer", "^active$")
	}
}

// patiently allows for the product's longest waits in the guide: 30 good probes, flap damping, and the wait of a notification.
func (r *reader) patiently(try func() error) {
	r.t.Helper()
	r.office.must(harness.Retry(4*time.Minute, time.Second, try))
}

// calm matches a status without a warning. The only note that the guide announces is that about its removed domain.
const calm = `\n  Nothing to do\. .*\n(! shop\.example\. removed .*\n)?\nThis is .* Automatic takeover: ready\.`

func (r *reader) awaitCalm() {
	r.t.Helper()
	for _, m := range r.servers {
		r.patiently(func() error {
			return m.match("geodns status --short", calm)
		})
	}
}

// awaitMessages waits until the chat has these events, and no others.
func (r *reader) awaitMessages(events string) {
	r.t.Helper()
	const list = `python3 -c 'import json; print(*(json.loads(m)["event"] for m in open("chat") if m.strip()))'`
	r.patiently(func() error {
		if got := r.office.run(list); got != events {
			return fmt.Errorf("the chat has %q, want %q:\n%s", got, events, r.office.run("cat chat"))
		}
		return nil
	})
}
