package updates

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness/project"
)

// rotationSettings has what the manual's configurations leave out.
const rotationSettings = `listen: ["127.0.0.1:@PORT@"]
zones: zones
store: geodns.db
control: control.sock
http: ""
`

const firstKeyOnly = `keys: [{file: acme.key}]
zone: {example.org: {updates: [{key: acme., acme: true}]}}
`

// codeBlock matches a block of commands or settings in the manual.
var codeBlock = regexp.MustCompile("(?s)```(?:sh|yaml)\n(.*?)```\n")

// forSingleServer adapts examples as "Without git" in docs/apply.md says. tests/manual/recipes follows them on a fleet.
func forSingleServer(text string) string {
	return regexp.MustCompile(`(?m)^(git|geodns seal) .*\n|\.age\b`).ReplaceAllString(text, "")
}

// rotation is a server whose operator follows docs/update.md.
type rotation struct {
	*server
	page string
	// sent is the number of updates that the test's own client has sent.
	sent int
}

// The old key works until the last step of "Rotate an update key", and the new key from the first reload.
func TestKeyRotation(t *testing.T) {
	t.Parallel()
	r := startRotation(t)
	steps := r.blocks("## Rotate an update key", 4)
	create, bothKeys, try, history := steps[0], steps[1], steps[2], steps[3]

	r.run(create)
	r.configure(bothKeys)
	r.refuses("acme2.key", "BADKEY")

	if out := r.run("geodns reload\n" + try); !strings.Contains(out, "keys") {
		t.Errorf("the reload printed %q, want it to name the changed keys", out)
	}
	if left := r.challenges(); len(left) != 0 {
		t.Errorf("the trial of the new key left the records %v, want none", left)
	}
	byOldKey := r.accepts("client.key")
	r.accepts("acme2.key")

	out := r.run(history)
	for _, want := range []string{" BY ", " acme. ", " acme2. "} {
		if !strings.Contains(out, want) {
			t.Errorf("the history lacks %q:\n%s", want, out)
		}
	}

	r.configure(strings.ReplaceAll(firstKeyOnly, " acme.", " acme2."))
	r.run("rm acme.key; geodns reload")
	r.refuses("client.key", "BADKEY")
	r.accepts("acme2.key")
	if got := r.challenges(); !slices.Contains(got, byOldKey) {
		t.Errorf("after the rotation, the name has %v, want it to keep the old key's %s", got, byOldKey)
	}
}

// A replaced key file takes effect at the reload, and not before.
func TestLeakedKey(t *testing.T) {
	t.Parallel()
	r := startRotation(t)
	r.run(r.blocks("### Replace a leaked key", 1)[0])
	r.accepts("client.key")
	r.refuses("acme.key", "BADSIG")

	r.run("geodns reload")
	r.refuses("client.key", "BADSIG")
	r.accepts("acme.key")
}

// startRotation creates the manual's first key, and starts a server that accepts it. client.key is a copy of that key.
func startRotation(t *testing.T) *rotation {
	t.Helper()
	page, err := os.ReadFile(project.Path("docs/update.md"))
	if err != nil {
		t.Fatal(err)
	}
	zone := strings.ReplaceAll(base, "zone.example", "example.org")
	r := &rotation{server: startWith(t, rotationSettings, 0, map[string]string{"example.org": zone}), page: forSingleServer(string(page))}
	r.run("geodns tsig keygen acme acme.key; cp acme.key client.key")
	r.configure(firstKeyOnly)
	r.run("geodns reload")
	return r
}

// blocks returns the code blocks between a heading and the next one.
func (r *rotation) blocks(heading string, want int) (list []string) {
	r.t.Helper()
	_, section, _ := strings.Cut(r.page, "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, match := range codeBlock.FindAllStringSubmatch(section, -1) {
		list = append(list, match[1])
	}
	if len(list) != want {
		r.t.Fatalf("docs/update.md has %d blocks below %q, want %d", len(list), heading, want)
	}
	return list
}

// configure replaces the keys and grants in geodns.yaml, without a reload.
func (r *rotation) configure(settings string) {
	r.t.Helper()
	write(r.t, strings.ReplaceAll(rotationSettings, "@PORT@", fmt.Sprint(r.Port))+settings, r.dir, "geodns.yaml")
}

// shell runs commands of the manual, with the test's server in place of the manual's.
func (r *rotation) shell(script string) (string, error) {
	host, port, err := net.SplitHostPort(r.Addr())
	if err != nil {
		return "", err
	}
	script = strings.ReplaceAll(script, "192.0.2.53", host+" "+port)
	// nsupdate uses TCP, because it would send a slow update again over UDP.
	const commands = `geodns() { if [ "$1" = tsig ]; then "$0" "$@"; else "$0" "$@" --socket control.sock; fi; }
nsupdate() { command nsupdate -v "$@"; }
`
	binary, err := filepath.Abs(target.Binary)
	if err != nil {
		return "", err
	}
	cmd := exec.Command("sh", "-ec", commands+script, binary)
	cmd.Dir = r.dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run is like shell for commands that must succeed.
func (r *rotation) run(script string) string {
	r.t.Helper()
	out, err := r.shell(script)
	if err != nil {
		r.t.Fatalf("%s\nfailed with %v:\n%s", script, err, out)
	}
	return out
}

// update sends a new challenge with nsupdate. It returns the record's text, and what nsupdate printed.
func (r *rotation) update(keyFile string) (text, out string, err error) {
	r.sent++
	text = fmt.Sprintf(`"update %d"`, r.sent)
	out, err = r.shell(fmt.Sprintf(`nsupdate -k %s <<'END'
server 192.0.2.53
zone example.org
update add _acme-challenge.example.org 60 TXT %s
send
END
`, keyFile, text))
	return text, out, err
}

// challenges returns the texts that the server answers for the updated name.
func (r *rotation) challenges() []string {
	r.t.Helper()
	return data(r.ask("_acme-challenge.example.org.", dns.TypeTXT), dns.TypeTXT)
}

// accepts requires that an update with a key is served, and returns the text of its record.
func (r *rotation) accepts(keyFile string) string {
	r.t.Helper()
	text, out, err := r.update(keyFile)
	if got := r.challenges(); err != nil || !slices.Contains(got, text) {
		r.t.Fatalf("after an update with %s (%v: %s), the name has %v, want %s", keyFile, err, out, got, text)
	}
	return text
}

// refuses requires that an update with a key fails with a TSIG error, and changes nothing.
func (r *rotation) refuses(keyFile, tsigError string) {
	r.t.Helper()
	text, out, err := r.update(keyFile)
	if want := "NOTAUTH(" + tsigError + ")"; err == nil || !strings.Contains(out, want) {
		r.t.Fatalf("an update with %s printed %q (%v), want %s", keyFile, out, err, want)
	}
	if got := r.challenges(); slices.Contains(got, text) {
		r.t.Fatalf("after a refused update with %s, the name has %v, want no %s", keyFile, got, text)
	}
}
