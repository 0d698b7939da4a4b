package recipes

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

// operator follows one recipe on a fleet that earlier recipes may have changed.
type operator struct {
	*testing.T
	*harness.Fleet
}

func (o operator) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// localize replaces the manual's addresses and paths with the fleet's. Every other server is the test itself.
func (o operator) localize(text string) string {
	return strings.NewReplacer(
		"192.0.2.53", o.Members[0].Addr, "198.51.100.53", o.Members[1].Addr, "203.0.113.53", o.Members[2].Addr,
		"192.0.2.10", o.Web[0], "198.51.100.10", o.Web[1],
		"192.0.2.0/", o.Address(1, 0)+"/", "198.51.100.0/", o.Address(2, 0)+"/",
		"203.0.113.80", o.Web[0], "203.0.113.7", o.Web[0], "10.0.0.0/24", o.Address(1, 0)+"/24",
		"/var/log/geodns", "state", "/usr/local/bin", o.Clone.Path(".."), "/srv/rtt", o.Clone.Path(".."),
	).Replace(text)
}

// section is the text from a heading of the manual to the next heading.
type section struct {
	t           *testing.T
	title, text string
}

func (o operator) readSection(page, title string) section {
	o.Helper()
	text, err := os.ReadFile(project.Path("docs/" + page))
	o.must(err)
	_, below, found := strings.Cut(string(text), "# "+title+"\n")
	if !found {
		o.Fatalf("docs/%s has no heading %q", page, title)
	}
	below, _, _ = strings.Cut(below, "\n##")
	return section{o.T, title, o.localize(below)}
}

var codeBlock = regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```")

// findBlock returns the first code block that contains a text.
func (s section) findBlock(part string) string {
	s.t.Helper()
	for _, match := range codeBlock.FindAllStringSubmatch(s.text, -1) {
		if strings.Contains(match[1], part) {
			return match[1]
		}
	}
	s.t.Fatalf("the section %q has no code block with %q", s.title, part)
	return ""
}

// findCode returns the first code with a prefix, from within a sentence or after a prompt.
func (s section) findCode(prefix string) string {
	s.t.Helper()
	match := regexp.MustCompile("(?m)(?:`|^\\$ |^ns1# )(" + regexp.QuoteMeta(prefix) + "[^`\n]*)").FindStringSubmatch(s.text)
	if match == nil {
		s.t.Fatalf("the section %q has no code that begins with %q", s.title, prefix)
	}
	return match[1]
}

// defineCommands returns the shell functions for a script in the clone. ssh runs a command of geodns on a member.
func (o operator) defineCommands() string {
	var hosts strings.Builder
	for _, m := range o.Members {
		fmt.Fprintf(&hosts, "root@%s) %s \"${@:2}\" --config %s ;;\n", m.Addr, strings.Join(m.Site.Enter(), " "), m.Config)
	}
	// nsupdate uses TCP, because it would send a slow update again over UDP.
	return "ssh() { case $1 in\n" + hosts.String() + "*) false ;; esac; }\n" + `nsupdate() { command nsupdate -v "$@"; }` + "\n"
}

func (o operator) runInClone(script string) string {
	o.Helper()
	out, err := o.Clone.Shell(o.defineCommands() + script)
	o.must(err)
	return out
}

// logIn begins a script that runs in root's home on a member.
const logIn = `config=$PWD/geodns.yaml; geodns() { command geodns "$@" --config "$config"; }; cd` + "\n"

func (o operator) runOn(member *harness.Machine, script string) string {
	o.Helper()
	out, err := member.Shell(logIn + script)
	o.must(err)
	return out
}

// awaitOutput repeats a script that changes nothing, until its output contains a text.
func (o operator) awaitOutput(on *harness.Machine, script, want string) {
	o.Helper()
	var out string
	if !harness.Within(2*time.Minute, 200*time.Millisecond, func() bool {
		out, _ = on.Shell(script) // a failure can be the wanted result
		return strings.Contains(out, want)
	}) {
		o.Fatalf("%s\nprints this on %s:\n%s\nwant %q", script, on, out, want)
	}
}

// awaitDig waits until each member's response to a query contains a text.
func (o operator) awaitDig(arguments, want string) {
	o.Helper()
	for _, m := range o.Members {
		o.awaitOutput(o.Clone, "dig @"+m.Addr+" "+arguments, want)
	}
}

func (o operator) expectText(what, got, want string) {
	o.Helper()
	if !strings.Contains(got, want) {
		o.Fatalf("%s: got %q, want it to contain %q", what, got, want)
	}
}

func (o operator) pushChange() {
	o.Helper()
	o.runInClone(o.readSection("apply.md", "Edit your clone, and push").findBlock("git push"))
}

func (o operator) pullEverywhere() {
	o.Helper()
	o.runInClone(o.readSection("apply.md", "Edit your clone, and push").findBlock("geodns pull"))
}

// applyChange adds examples to geodns.yaml, and follows docs/apply.md. Each pull must succeed.
func (o operator) applyChange(examples ...string) {
	o.Helper()
	o.addSettings(examples...)
	o.pushChange()
	o.pullEverywhere()
}

// addSettings fits examples into geodns.yaml. It writes each key on one line, in flow style.
func (o operator) addSettings(examples ...string) {
	o.Helper()
	for _, example := range examples {
		var present, added map[string]any
		o.must(yaml.Unmarshal([]byte(o.Clone.Read("geodns.yaml")), &present))
		o.must(yaml.Unmarshal([]byte(example), &added))
		for key, value := range added {
			text, err := yaml.MarshalWithOptions(mergeValues(present[key], value), yaml.JSON())
			o.must(err)
			o.Clone.Set(key + ": " + string(text))
		}
	}
}

// mergeValues adds the entries of a list or mapping of YAML to those that are present, and replaces any other value.
func mergeValues(present, added any) any {
	switch present := present.(type) {
	case map[string]any:
		for key, value := range added.(map[string]any) {
			present[key] = mergeValues(present[key], value)
		}
		return present
	case []any:
		for _, entry := range added.([]any) {
			if !slices.ContainsFunc(present, func(old any) bool { return reflect.DeepEqual(old, entry) }) {
				present = append(present, entry)
			}
		}
		return present
	}
	return added
}
