package nodes

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

// runbooks is the directory of troubleshooting guides. The test runs the commands in their console
// blocks against the sample zone cluster.example, with nodes at the sample's addresses, and
// compares the output with the page. Events are scripted in HTML comments such as "<!-- test: lose
// 127.0.1.0/24 -->".
var runbooks = project.Path("docs/runbooks")

func TestRunbooks(t *testing.T) {
	t.Parallel()
	needsNamespaces(t)                                // the sample's fixed addresses and ports could conflict with the host's
	for _, command := range []string{"curl", "dig"} { // used by the runbooks
		if _, err := exec.LookPath(command); err != nil {
			t.Fatalf("%v: scripts/deps installs it", err)
		}
	}
	pages, err := filepath.Glob(filepath.Join(runbooks, "*.md"))
	updating := suite.Writes()
	if err != nil || len(pages) < 6 && !updating {
		t.Fatalf("%d pages in %s: %v", len(pages), runbooks, err)
	}
	ran := 0
	for _, page := range pages {
		t.Run(strings.TrimSuffix(filepath.Base(page), ".md"), func(t *testing.T) {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			parts := partsOf(string(text))
			if !slices.ContainsFunc(parts, func(p part) bool { return p.command != "" }) {
				return
			}
			d := newDesk(t)
			for i := range parts {
				ran += d.follow(&parts[i])
			}
			if updating && !t.Failed() {
				write(t, runbooks, filepath.Base(page), joined(parts))
			}
		})
	}
	if ran < 30 && !updating {
		t.Errorf("%d commands in all pages: has their form changed?", ran)
	}
}

// part is a section of a page: text, a command with its output, or a scripted event.
type part struct {
	text            string
	command, output string
	event           string
}

// partsOf splits a page into parts, and joined reassembles it.
func partsOf(page string) (parts []part) {
	inside := false
	for line := range strings.Lines(page) {
		command, isCommand := strings.CutPrefix(line, "$ ")
		event, isEvent := strings.CutPrefix(line, "<!-- test: ")
		fence := strings.HasPrefix(line, "```")
		switch last := len(parts) - 1; {
		case inside && isCommand:
			parts = append(parts, part{command: strings.TrimSpace(command)})
		case inside && !fence && last >= 0 && parts[last].command != "":
			parts[last].output += line
		case !inside && isEvent:
			parts = append(parts, part{event: strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(event), "-->"))})
		case last >= 0 && parts[last].text != "":
			parts[last].text += line
		default:
			parts = append(parts, part{text: line})
		}
		if fence {
			inside = strings.HasPrefix(line, "```console")
		}
	}
	return parts
}

func joined(parts []part) string {
	var b strings.Builder
	for _, p := range parts {
		switch {
		case p.command != "":
			fmt.Fprintf(&b, "$ %s\n%s", p.command, p.output)
		case p.event != "":
			fmt.Fprintf(&b, "<!-- test: %s -->\n", p.event)
		default:
			b.WriteString(p.text)
		}
	}
	return b.String()
}

// Splitting and joining a page leaves it unchanged.
func TestPartsOf(t *testing.T) {
	t.Parallel()
	page := "# One\n\n<!-- test: lose X -->\n```console\n$ a | b\n1\n\n2\n$ c\n```\nmore\n```\n$ not run\n```\n"
	parts := partsOf(page)
	if joined(parts) != page {
		t.Errorf("splitting and joining the page gives %q, want %q", joined(parts), page)
	}
	want := []part{{text: "# One\n\n"}, {event: "lose X"}, {text: "```console\n"}, {command: "a | b", output: "1\n\n2\n"}, {command: "c"}, {text: "```\nmore\n```\n$ not run\n```\n"}}
	if !slices.Equal(parts, want) {
		t.Errorf("partsOf(page) = %q, want %q", parts, want)
	}
}

// desk is the environment for a runbook: a shell for its commands, and the simulated network for
// its events.
type desk struct {
	*cluster
	web  map[netip.Addr]*node
	lost []string // unreachable prefixes
	// fresh is set if an event has occurred since the last command.
	fresh bool
	// varies matches what may differ in the output of the next command.
	varies string
}

// newDesk starts the nodes of cluster.example and serves the zone as if installed in /etc/geodns.
func newDesk(t *testing.T) *desk {
	d := &desk{cluster: newCluster(t), web: map[netip.Addr]*node{}, fresh: true}
	d.port = 80
	sample, err := os.ReadFile(project.Path("zones/cluster.example.zone"))
	if err != nil {
		t.Fatal(err)
	}
	// The default timing is too slow for a test. A declared smtp check replaces the built-in one.
	timing := either("every=200ms; timeout=150ms; fall=3; rise=2", stallProof)
	faster := strings.Replace(string(sample), "path=/healthz", "path=/healthz; "+timing, 1) +
		`smtp._check TXT "v=check2; type=smtp; ` + timing + "\"\n"
	write(t, d.dir, "zones/cluster.example.zone", faster)
	for _, text := range []string{"127.0.1.10", "127.0.2.10"} {
		a := netip.MustParseAddr(text)
		d.web[a] = d.cluster.web(a, nil)
	}
	// Mail servers and remote nodes are simulated in this process.
	for _, text := range []string{"127.0.1.25:25", "127.0.2.25:25"} {
		greeter(t, text, "220 mx.cluster.example ESMTP\r\n", "250 mx.cluster.example\r\n")
	}
	for _, text := range []string{"127.0.8.1:443", "127.0.9.1:443"} {
		greeter(t, text)
	}
	d.config = runbookConfig
	d.serveAsInstalled()
	t.Cleanup(func() { d.mend() })
	return d
}

const runbookConfig = `listen: ["127.0.0.1:@PORT@", "127.0.0.1:53"]
zones: zones
store: geodns.db
control: control.sock
http: 127.0.0.1:8053
site: lon
anchors: ["tcp://127.0.8.1:443", "tcp://127.0.9.1:443"]
probe-allow: [127.0.0.0/8]
`

// serveAsInstalled starts the server and creates geodns and dig wrappers that connect to it.
func (d *desk) serveAsInstalled() {
	d.t.Helper()
	dir, err := os.MkdirTemp("", "gdrb") // Unix socket paths must be short
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Rename(filepath.Join(d.dir, "zones"), filepath.Join(dir, "zones")); err != nil {
		d.t.Fatal(err)
	}
	d.dir = dir
	d.server, err = target.Start(harness.Spec{Dir: dir, Config: d.config, Probes: 16})
	if err != nil {
		d.t.Fatal(err)
	}
	script := fmt.Sprintf("#!/bin/sh\nexec %s \"$@\" --socket %s/control.sock\n", target.Binary, dir)
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o755); err != nil {
		d.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "bin", "geodns"), []byte(script), 0o755); err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() {
		if err := d.server.Stop(); err != nil {
			d.t.Error(err)
		} else if d.t.Failed() {
			d.t.Logf("the server printed:\n%s", d.server.Log())
		}
	})
}

// greeter starts a server that sends the first line on connect and one more line per request, then
// reads until the peer disconnects.
func greeter(t *testing.T, at string, lines ...string) {
	t.Helper()
	l, err := net.Listen("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				_ = c.SetDeadline(time.Now().Add(patience))
				for i, line := range lines {
					if i > 0 {
						if _, err := c.Read(make([]byte, 512)); err != nil {
							return
						}
					}
					_, _ = io.WriteString(c, line)
				}
				_, _ = io.Copy(io.Discard, c)
			}()
		}
	}()
}

// follow executes one part of a page and returns the number of commands run.
func (d *desk) follow(p *part) int {
	d.t.Helper()
	switch {
	case p.event != "":
		d.happen(p.event)
		d.fresh = true
		return 0
	case p.command == "":
		return 0
	case suite.Writes():
		if d.fresh {
			time.Sleep(8 * time.Second) // let all checks detect the event
		}
		d.fresh = false
		p.output = d.typed(p.command)
		return 1
	}
	// Retry, because events take time to detect. Do not retry commands with side effects, or after
	// an earlier mismatch.
	limit := patience
	if changes.MatchString(p.command) || d.t.Failed() {
		limit = 0
	}
	varies := regexp.MustCompile(d.varies)
	d.varies = ""
	var got string
	if !harness.Within(limit, either(every/2, commandGap), func() bool {
		got = d.typed(p.command)
		return slices.Equal(blurred(varies.ReplaceAllString(got, "")), blurred(varies.ReplaceAllString(p.output, "")))
	}) {
		d.t.Errorf("$ %s\nprints\n%s\nbut the page shows\n%s\n(%s=1 go test ./tests/failover/nodes -run Runbooks writes the pages' outputs anew)",
			p.command, got, p.output, suite.EnvWrite)
	}
	return 1
}

// changes matches commands with side effects, which are not retried.
var changes = regexp.MustCompile(`^geodns (drain|undrain|failback|reload|drill run)\b`)

// typed runs a shell command and returns its output.
func (d *desk) typed(command string) string {
	cmd := exec.Command("bash", "-c", command)
	cmd.Dir = d.dir
	cmd.Env = append(os.Environ(), "PATH="+d.dir+"/bin:"+os.Getenv("PATH")+":/usr/sbin", "LC_ALL=C", "TZ=UTC")
	out, _ := cmd.CombinedOutput() // some commands are expected to fail; their output shows it
	text := strings.ReplaceAll(string(out), d.dir, "/etc/geodns")
	host, _ := os.Hostname()
	text = strings.NewReplacer(d.server.Target.Binary, "geodns", " --socket /etc/geodns/control.sock", "", "network of "+host, "network of ns1").Replace(text)
	return strings.ReplaceAll(text, fmt.Sprintf("127.0.0.1:%d ", d.server.Port), "")
}

// happen triggers an event scripted in a page.
func (d *desk) happen(event string) {
	d.t.Helper()
	words := strings.Fields(event)
	switch what, args := words[0], words[1:]; what {
	case "varies": // a regular expression
		d.varies = strings.Join(args, " ")
	case "lose": // make prefixes unreachable
		d.lose(args)
	case "mend":
		d.mend()
	case "kill": // the web server at an address
		d.at(args[0]).kill()
	case "boot":
		d.at(args[0]).boot()
	case "restart": // the name server
		d.restart()
	case "edit": // edit the zone with a sed script
		run(d.t, "sed", append([]string{"-i", "-e", strings.Join(args, " ")}, filepath.Join(d.dir, "zones/cluster.example.zone"))...)
	case "until": // geodns status matches a regular expression
		pattern := regexp.MustCompile(strings.Join(args, " "))
		d.eventuallyPrints(event, func() bool { return pattern.MatchString(d.typed("geodns status")) })
	default:
		d.t.Fatalf("the runbook has the unknown test event %q", event)
	}
}

func (d *desk) at(address string) *node {
	d.t.Helper()
	n := d.web[netip.MustParseAddr(address)]
	if n == nil {
		d.t.Fatalf("there is no web server at %s", address)
	}
	return n
}

func (d *desk) lose(prefixes []string) {
	d.t.Helper()
	d.lost = append(d.lost, prefixes...)
	run(d.t, "nft", "add table inet runbooks; flush table inet runbooks; add chain inet runbooks in { type filter hook input priority 0; }; add rule inet runbooks in ip daddr { "+strings.Join(d.lost, ", ")+" } drop")
}

func (d *desk) mend() {
	d.t.Helper()
	d.lost = nil
	run(d.t, "nft", "add table inet runbooks; flush table inet runbooks")
}

// restart restarts the server with the same store.
func (d *desk) restart() {
	d.t.Helper()
	if err := d.server.Stop(); err != nil {
		d.t.Fatal(err)
	}
	var err error
	if d.server, err = target.Start(harness.Spec{Dir: d.dir, Config: d.config, Probes: 16}); err != nil {
		d.t.Fatal(err)
	}
}

// differing lists patterns that vary between runs, and their placeholders.
var differing = []struct {
	what *regexp.Regexp
	to   string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT[0-9:.]+(Z|[+-]\d\d:\d\d)`), "TIME"},
	{regexp.MustCompile(`(\d{4}-\d\d-\d\d )?\b\d\d:\d\d(:\d\d)?\b`), "TIME"},
	{regexp.MustCompile(`\b(\d+(\.\d+)?(ms|µs|us|s|m|h|d))+\b`), "SPAN"},
	{regexp.MustCompile(`\b\d+(\.\d+)? ?(seconds?|ms|s)\b`), "SPAN"},
	{regexp.MustCompile(`^geodns \S+`), "geodns VERSION"},
	{regexp.MustCompile(`\bpid \d+`), "pid N"},
	{regexp.MustCompile(`\bid: \d+`), "id: N"},
	{regexp.MustCompile(`\b\d+ of \d+ (successful probes|failures)`), "N $1"},
	{regexp.MustCompile(`\b1 query\b`), "N queries"},
	{regexp.MustCompile(`\b1 response\b`), "N responses"},
	{regexp.MustCompile(`\d+(\.\d+)? (queries|connections?|responses|per second)`), "N $2"},
	{regexp.MustCompile(`\b(UDP|TCP) \d+`), "$1 N"},
	{regexp.MustCompile(`\s(now|never)\s`), " SPAN "}, // time of the next probe
	// Right after a health change, the last probe error can take several forms.
	{regexp.MustCompile(`(timeout after SPAN while|connect: |the connection was )[^;]*`), "FAILED"},
	{regexp.MustCompile(`(, damped)?$`), ""},
	{regexp.MustCompile(`, \d+ damped`), ""},
	{regexp.MustCompile(`; N (successful probes|failures)|: N (successful probes|failures)`), ""},
}

// blurred returns the output as sorted lines, with the variable parts masked.
func blurred(output string) (lines []string) {
	for line := range strings.Lines(output) {
		line = strings.TrimSpace(line)
		for _, d := range differing {
			line = d.what.ReplaceAllString(line, d.to)
		}
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	slices.Sort(lines)
	return lines
}
