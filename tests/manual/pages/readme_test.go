package pages

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

const endOfTour = "Ctrl-C ends the demo."

// TestReadme follows the README in a copy of the source tree, and then the other pages that rely on
// make samples.
func TestReadme(t *testing.T) {
	t.Parallel()
	must(t, harness.NoteSources())
	ports, dir := freePorts(t), newHome(t)
	for _, name := range []string{"Makefile", "go.mod", "go.sum", "cmd", "internal"} {
		source, err := filepath.Abs(project.Path(name))
		must(t, err)
		must(t, os.Symlink(source, filepath.Join(dir, name)))
	}
	must(t, os.CopyFS(filepath.Join(dir, "zones"), os.DirFS(project.Path("zones"))))
	must(t, os.WriteFile(filepath.Join(dir, ".gitignore"), []byte(document(t, ".gitignore", ports)), 0o644))
	first, second := openTerminal(t, dir, ports.Replace("PORT=5353")), openTerminal(t, dir)
	second.expect("unset ${!GIT_@}; git init -q -b main && git add .", "")

	readme := document(t, "README.md", ports)
	run := regexp.MustCompile(`^make install .*\n(make run .*)\nmake test-quick .*\nmake test .*\n`).FindStringSubmatch(blocks(readme, "sh"))
	if run == nil {
		t.Fatal("README.md must begin with four commands: make install, make run, make test-quick and make test")
	}
	first.startDemo(run[1])
	second.expectCalm("bin/geodns status --socket run/control.sock")
	steps, drill := cutDrill(t, blocks(below(t, readme, "Install, run, test"), "console"))
	second.follow(steps, 5)
	second.expectDrill(drill, ports)
	second.expect("git ls-files --modified --others --exclude-standard", "")
	first.end(syscall.SIGTERM)

	first = openTerminal(t, dir, ports.Replace("PORT=5353"))
	first.startDemo("make samples")
	// The samples are not probed, and must not greet a new user with an alarm.
	status, _ := second.start("bin/geodns status --socket run/control.sock", exitMark)
	if headline, _, _ := strings.Cut(status, "\n"); !strings.Contains(headline, "are up") {
		t.Fatalf("the status must begin by saying that the nodes are up:\n%s", status)
	}
	second.follow(blocks(document(t, "docs/demo.md", ports), "console"), 5)
	second.patient = true // edited zones take effect in the background
	steering := document(t, "docs/steering.md", ports)
	if !strings.Contains(steering, "`make samples`") {
		t.Error("docs/steering.md must tell the reader to run make samples, which its examples need")
	}
	recipes, _, _ := strings.Cut(steering, "\n## Where the records go\n")
	second.expect("cat >> zones/db.demo.example <<'END'\n"+blocks(recipes, "zone")+"END", "")
	second.expect("bin/geodns reload --socket run/control.sock", "...")
	second.follow(blocks(steering, "console"), 18)
	second.expect("git ls-files --modified --others --exclude-standard", "")

	// The samples are watched, and their errors reach the terminal.
	second.expect("echo 'new A 192.0.2.1' >> zones/world.example.zone", "")
	second.expect(ports.Replace("dig @127.0.0.1 -p 5353 +short new.world.example"), "192.0.2.1")
	second.expect("echo 'bad A 192.0.2.256' >> zones/world.example.zone", "")
	if before, _ := first.read("192.0.2.256"); strings.Contains(before, "level=INFO") {
		t.Errorf("make samples printed INFO lines after its tour, want only errors:\n%s", before)
	}
	first.end(syscall.SIGTERM)
	second.expect("test ! -e zones/db.demo.example", "")
}

// startDemo runs a target of make that starts the demo, and returns the tour.
func (term *terminal) startDemo(command string) (tour string) {
	term.t.Helper()
	tour, _ = term.start(command, endOfTour)
	// Now that make has finished, the server gets the priority of those in other packages, which would starve it.
	_ = syscall.Setpriority(syscall.PRIO_PGRP, term.group, -10)
	return tour
}

// cutDrill splits the command of a drill from the end of a transcript.
func cutDrill(t *testing.T, transcript string) (steps, drill string) {
	t.Helper()
	found := regexp.MustCompile(`\$ (.* drill run .*)\n\.\.\.\n$`).FindStringSubmatch(transcript)
	if found == nil {
		t.Fatalf("got the transcript\n%s\nwant one that ends with a drill", transcript)
	}
	return strings.TrimSuffix(transcript, found[0]), found[1]
}

// expectDrill requires that a drill moves Tokyo's web and mail on all of the demo's name servers, and back. The test
// ends the drill itself and ignores its verdict, because on a busy machine a failover can be late.
func (term *terminal) expectDrill(command string, ports *strings.Replacer) {
	term.t.Helper()
	defer func(was bool) { term.patient = was }(term.patient)
	expectAnswers := func(want string) {
		term.t.Helper()
		for _, server := range []string{"127.0.0.1", "127.0.202.53", "127.0.203.53"} {
			term.expect(ports.Replace("dig @"+server+" -p 5353 -b 127.81.0.1 +short www.demo.example mail.demo.example MX"), want)
		}
	}
	const otherMail = "\n10 lon1.demo.example.\n10 nyc1.demo.example."
	term.expect(command+" --for 10m > $TMPDIR/report &", "")
	expectAnswers("127.0.202.1\n127.0.202.2" + otherMail)
	term.expect("kill $!; wait $!; grep -q VERDICT $TMPDIR/report || cat $TMPDIR/report", "")
	expectAnswers("127.0.203.1\n127.0.203.2\n10 tyo1.demo.example." + otherMail)
}

// expectCalm waits until a status has the headline of README's picture, and no warning.
func (term *terminal) expectCalm(command string) {
	term.t.Helper()
	var status string
	calm := func() bool {
		status, _ = term.start(command, exitMark)
		return strings.Contains(status, "All sites are up.") && !strings.Contains(status, "\n!")
	}
	if !harness.Within(time.Minute, 250*time.Millisecond, calm) {
		term.t.Fatalf("$ %s\nprints\n%s\nbut should say that all sites are up, without a warning", command, status)
	}
}

func TestReadmeZoneIsValidAndServed(t *testing.T) {
	term := withBinary(t)()
	section := below(t, document(t, "README.md", freePorts(t)), "A complete zone")
	zone := blocks(section, "zone")
	term.expect("cat > example.org.zone <<'END'\n"+zone+"END", "")
	term.expect("bin/geodns check --strict example.org.zone", "...")
	term.follow(blocks(section, "console"), 3)
}

// The guide's commands run in tests/install/packages, so the README's set-up may have no others.
func TestReadmeSetUpFollowsTheGuide(t *testing.T) {
	setUp := blocks(below(t, document(t, "README.md", strings.NewReplacer()), "Three name servers"), "sh")
	if want := blocks(document(t, "docs/guide/servers.md", strings.NewReplacer()), "sh"); setUp != want {
		t.Errorf("the README's set-up is\n%s\nwant the guide's\n%s", setUp, want)
	}
}

func TestMakeNeedsARecentGo(t *testing.T) {
	term := withBinary(t)()
	source, err := filepath.Abs(project.Root())
	must(t, err)
	term.expect("cp '"+source+"/Makefile' . && echo 'go 1.26.0' > go.mod", "")
	const build = "make VERSION=1 GO=./go "
	term.refuses(build, `needs Go 1.26 or later, but "./go version" failed.\nInstall Go as https://go.dev/doc/install`)
	install := func(version string) {
		term.expect("echo 'echo go version "+version+" linux/amd64' > go && chmod +x go", "")
	}
	install("go1.19.8")
	term.refuses(build+"run", `needs Go 1.26 or later, but ./go is Go 1.19.\n`)
	for _, version := range []string{"go1.26.0", "go1.27rc1", "go1.100.1"} {
		install(version)
		term.expect(build+"-s go-version", "")
	}
}

// A block of another kind would not be run.
func TestCommandBlocksAreLabelled(t *testing.T) {
	const kinds = "sh|console|zone|text"
	if text := document(t, "README.md", strings.NewReplacer()); blocks(text, kinds) != blocks(text, `\w*`) {
		t.Errorf("README.md has a block that is not labelled %s", kinds)
	}
}

// TestDemo follows the tour, after a run that was killed in a state that contradicts it.
func TestDemo(t *testing.T) {
	open, ports := withBinary(t), freePorts(t)
	demo, term := ports.Replace("bin/geodns demo --port 5353"), open()
	const socket = " --socket geodns-demo/control.sock"
	// Only the sample traffic has client subnets.
	noTraffic := ports.Replace(`curl -s 127.0.0.1:8053/metrics | grep -c '"ecs"} 0$'`)
	killed := open()
	killed.start(demo+" --traffic=false", endOfTour)
	term.refuses(demo, `already running.* kill \d+`)
	term.expect("bin/geodns drain lon"+socket, "...")
	term.expect("bin/geodns demo stop nyc1", "...")
	term.refuses(ports.Replace("curl -S 127.0.202.1:8054"), `curl: \(7\)`)
	term.refuses(ports.Replace("curl -S smtp://127.0.202.1:8053"), `curl: \(7\)`)
	term.expect(noTraffic, "1")
	term.expect("bin/geodns demo blind ns1 lon1", "...")
	killed.end(syscall.SIGKILL)
	term.refuses("bin/geodns demo stop tyo", "no running demo")

	running := open()
	tour, _ := running.start(demo, endOfTour)
	term.expect("while "+noTraffic+" > /dev/null; do sleep 0.2; done", "")
	term.expect("bin/geodns reload"+socket, "...")
	steps, drill := cutDrill(t, transcriptOf(tour))
	term.follow(steps, 16)
	term.expect(ports.Replace("dig @127.0.202.53 -p 5353 +short mail.demo.example MX"),
		"10 lon1.demo.example.\n10 nyc1.demo.example.\n10 tyo1.demo.example.")
	term.expect(ports.Replace(`printf 'Subject: test\r\n\r\n.\r\nQUIT\r\n' | curl -v -T - smtp://127.0.201.1:8053 `+
		`--mail-from me@example.org --mail-rcpt you@mail.demo.example 2>&1 | grep -c '^< 250 .*discarded'`), "1")
	term.expect("curl -f "+regexp.MustCompile(`http://\S+`).FindString(tour), "...")
	term.expect("bin/geodns demo stop tyo1", "...")
	term.expect("bin/geodns demo start tyo1", "tyo1 has failed recently, so geodns waits for 4 successful probes (flap damping)\n...")
	term.expect(ports.Replace("dig @127.0.0.1 -p 5353 -b 127.81.0.1 +short www.demo.example"), "127.0.203.1\n127.0.203.2")
	term.expect(ports.Replace("dig @127.0.0.1 -p 5353 -b 127.81.0.1 +short shop.demo.example"), "127.0.201.1\n127.0.201.2")
	term.expectDrill(drill, ports)
	// Two blind servers outvote the third, which is a secondary.
	term.expect("bin/geodns demo blind ns1 nyc1; bin/geodns demo blind nyc nyc1", "...")
	third := ports.Replace("dig @127.0.203.53 -p 5353 -b 127.1.0.1 +short www.demo.example")
	term.expect("while "+third+" | grep -qx 127.0.202.1; do sleep 0.2; done; "+third, "127.0.202.2")
	term.expect("bin/geodns demo unblind ns1 nyc1 | grep -o 'finds .* up,'", "finds nyc1 (127.0.202.1) up,")
	running.end(syscall.SIGHUP)
	term.refuses("bin/geodns demo stop tyo", "no running demo")
}

func TestDemoErrors(t *testing.T) {
	term, ports := withBinary(t)(), freePorts(t)
	demo := ports.Replace("bin/geodns demo --port 5353")
	const used = "127.0.0.1:5353 127.0.202.2:8054 127.0.202.1:8053 127.0.0.1:8053 127.0.202.53:5353 127.0.203.53:8054"
	for _, busy := range strings.Fields(ports.Replace(used)) {
		l, err := net.Listen("tcp", busy)
		must(t, err)
		term.refuses(demo, busy+".*already in use.*choose another port with --port")
		must(t, l.Close())
	}
	term.refuses("bin/geodns demo stop paris", "the sites are lon, nyc and tyo")
	term.refuses("bin/geodns demo blind ns4 tyo", "the name servers are ns1, ns2 and ns3")
	term.refuses("bin/geodns demo --port 65000", "--port must be between")
	term.refuses(demo+" --samples", "cannot find the samples")
	term.refuses("chmod 770 geodns-demo; "+demo, "writable by others")
}

func TestInit(t *testing.T) {
	term := withBinary(t)()
	const initA = "bin/geodns init --dir a "
	for _, args := range []string{"../x", "192.0.2.1", "a.test www", "a.test fe80::1%lo", "--listen 53", "--web-port 0"} {
		term.refuses(initA+args, "valid")
	}
	for _, args := range []string{"", "--listen 0.0.0.0:53", "--listen [::]:65535", "A.Test. 10.0.0.1 10.0.0.1 2001:db8::"} {
		term.expect(initA+args+" && bin/geodns check --strict --ignore ns-single --config a/geodns.yaml && rm -r a", "...")
	}
	for _, file := range []string{"a/geodns.yaml", "a/zones/example.org.zone"} {
		term.refuses("mkdir -p a/zones; echo mine > "+file+"; "+initA, file+" already exists")
		term.expect("grep -r '' a && rm -r a", file+":mine")
	}
}

// withBinary makes a test parallel, and returns a function that opens terminals in a directory
// with only bin/geodns in it.
func withBinary(t *testing.T) func() *terminal {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has these commands")
	}
	t.Parallel()
	must(t, harness.NoteSources())
	dir := newHome(t)
	must(t, os.Mkdir(filepath.Join(dir, "bin"), 0o755))
	must(t, os.Symlink(target.Binary, filepath.Join(dir, "bin", "geodns")))
	return func() *terminal { return openTerminal(t, dir, "XDG_CACHE_HOME="+dir) }
}

func document(t *testing.T, file string, ports *strings.Replacer) string {
	text, err := os.ReadFile(project.Path(file))
	must(t, err)
	return ports.Replace(string(text))
}

// blocks joins the code blocks whose label matches a pattern.
func blocks(text, label string) (joined string) {
	for i, part := range strings.Split(text, "\n```") {
		if kind, body, _ := strings.Cut(part, "\n"); i%2 == 1 && regexp.MustCompile("^("+label+")$").MatchString(kind) {
			joined += body + "\n"
		}
	}
	return joined
}

// transcriptOf returns the tour's commands and their output, which are indented.
func transcriptOf(tour string) (transcript string) {
	for line := range strings.Lines(tour) {
		if rest, ok := strings.CutPrefix(line, "    "); ok {
			transcript += rest
		}
	}
	return transcript
}

// freePorts maps the ports in the documents to free ones. They are below the range of
// harness.FreePort, which could otherwise hand one out before its server has started.
func freePorts(t *testing.T) *strings.Replacer {
	for {
		// Holding the first port of a block reserves the block against parallel tests.
		base := 6000 + 4*rand.IntN(300)
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", base))
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = l.Close() })
		var pairs []string
		free := true
		for shown, offset := range map[string]int{"5353": 1, "8053": 2701, "8054": 2702, "5301": 3, "8001": 2703, "8002": 2704} {
			pairs = append(pairs, shown, fmt.Sprint(base+offset))
			free = free && isFree(fmt.Sprint(":", base+offset))
		}
		if free {
			return strings.NewReplacer(pairs...)
		}
	}
}

// The server and nsupdate both read the file that geodns tsig keygen writes.
func TestTSIGKeygen(t *testing.T) {
	term, ports := withBinary(t)(), freePorts(t)
	term.expect(ports.Replace("bin/geodns init --dir a --listen 127.0.0.1:5301"), "...")
	term.expect("bin/geodns tsig keygen deploy a/deploy.key && bin/geodns tsig keygen deploy other.key", "...")
	term.expect(`sed -i 's/^zone: .*/zone: {example.org: {updates: [{key: deploy}]}}\nkeys: [{file: deploy.key}]/' a/geodns.yaml`, "")
	term.expect("bin/geodns check --strict --ignore ns-single --config a/geodns.yaml", "...")
	term.expect("bin/geodns serve --config a/geodns.yaml 2> a/log &", "")
	term.expect(ports.Replace("dig @127.0.0.1 -p 5301 +short example.org NS"), "ns1.example.org.")
	term.expect(ports.Replace(`printf 'server 127.0.0.1 5301\nzone example.org\nadd new.example.org 60 A 192.0.2.1\nsend\n' > update`), "")
	term.refuses("nsupdate -k other.key update", "BADSIG")
	term.expect("nsupdate -k a/deploy.key update", "")
	term.expect(ports.Replace("dig @127.0.0.1 -p 5301 +short new.example.org"), "192.0.2.1")
}
