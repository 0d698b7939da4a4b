package config

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness/suite"

	"github.com/goccy/go-yaml"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

const schemaFile = "../tools/starter/geodns.schema.json"

func contentsOf(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// TestJSONSchema checks that the schema for editors matches the keys that the server reads, with the
// comments and defaults of docs/geodns.yaml.
func TestJSONSchema(t *testing.T) {
	root := aMapping(schema(Default())).or("null")
	describeKeys(t, root)
	var want bytes.Buffer
	out := json.NewEncoder(&want)
	out.SetEscapeHTML(false)
	out.SetIndent("", " ")
	if err := out.Encode(struct {
		Draft string `json:"$schema"`
		Title string `json:"title"`
		*shape
	}{"http://json-schema.org/draft-07/schema#", "geodns.yaml", root}); err != nil {
		t.Fatal(err)
	}
	if suite.Writes() {
		if err := os.WriteFile(schemaFile, want.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if contentsOf(t, schemaFile) != want.String() {
		t.Error("geodns.schema.json is out of date; run make generate")
	}
}

func describeKeys(t *testing.T, root *shape) {
	path := []*shape{root}
	key := regexp.MustCompile(`(?m)^((?: *#.*\n)*)( *)([\w-]+):(.*)`)
	for _, m := range key.FindAllStringSubmatch(contentsOf(t, "../../docs/geodns.yaml"), -1) {
		comment, depth, name, value := m[1], len(m[2])/2, m[3], m[4]
		s := path[depth].Properties[name]
		path = append(path[:depth+1], s)
		s.Description = strings.TrimSpace(regexp.MustCompile(`(?m)^ *# ?`).ReplaceAllString(comment, ""))
		if err := yaml.Unmarshal([]byte(value), &s.Default); err != nil {
			t.Fatal(err)
		}
	}
}

// validator returns a function that checks YAML against the schema's file, as an editor does.
func validator(t *testing.T) func(text string) error {
	compiled, err := jsonschema.NewCompiler().Compile(schemaFile)
	if err != nil {
		t.Fatal(err)
	}
	return func(text string) error {
		var tree any
		if err := yaml.Unmarshal([]byte(text), &tree); err != nil {
			t.Fatalf("%v in:\n%s", err, text)
		}
		return compiled.Validate(tree)
	}
}

func TestSchemaAcceptsExamples(t *testing.T) {
	validate := validator(t)
	// These keys are from Ansible, Prometheus, Alertmanager, cert-manager, CI, Compose and Kustomize.
	foreign := regexp.MustCompile(`(?m)^(- hosts|scrape_configs|rule_files|groups|- matchers|solvers|jobs|steps|services|patches):`)
	shortHash := regexp.MustCompile(`(sha256: "?[0-9a-f]{6})\.\.`)
	blocks := regexp.MustCompile("(?ms)^ *```yaml\n(.*?)^ *```|^  geodns.yaml: \\|\n(.*?)^---")
	for _, pattern := range []string{
		"testdata/valid/*.yaml", "../../cmd/geodns/testdata/lists.yaml", "../../*/geodns.yaml", "../../packaging/container/*.yaml",
		"../../*.md", "../../docs/*.md", "../../docs/*/*.md",
	} {
		files, _ := filepath.Glob(pattern)
		if len(files) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		for _, file := range files {
			texts := []string{contentsOf(t, file)}
			if found := blocks.FindAllStringSubmatch(texts[0], -1); found != nil || filepath.Ext(file) == ".md" {
				texts = nil
				for _, m := range found {
					texts = append(texts, m[1]+m[2])
				}
			}
			for _, text := range texts {
				if foreign.MatchString(text) {
					continue
				}
				if err := validate(shortHash.ReplaceAllString(text, "${1}"+strings.Repeat("0", 58))); err != nil {
					t.Errorf("the schema refuses the example in %s: %v", file, err)
				}
			}
		}
	}
}

// An editor must not mark what the server accepts, whichever key has whichever value.
func TestSchemaAcceptsWhatTheServerDoes(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	validate, accepted := validator(t), 0
	values := []any{
		nil, true, false, 0, 1, 1024, 1 << 30, "", "0", "a", "on", "off", "ns", "50%", "1m30s", "1.5s", "64MiB", "key:own.",
		"192.0.2.1", "192.0.2.1:53", "[2001:db8::1]:53", "2001:DB8::/32",
		[]any{},
		map[string]any{},
	}
	for _, file := range []string{"../../docs/geodns.yaml", "../../cmd/geodns/testdata/lists.yaml"} {
		var tree map[string]any
		if err := yaml.Unmarshal([]byte(contentsOf(t, file)), &tree); err != nil {
			t.Fatal(err)
		}
		for name := range tree {
			part := map[string]any{"keys": tree["keys"], name: tree[name]}
			eachValue(part[name], func(v any) { part[name] = v }, func(set func(any)) {
				for _, v := range values {
					set(v)
					text, _ := json.Marshal(part) // JSON is YAML
					if _, err := Parse("geodns.yaml", text); err != nil {
						continue
					}
					accepted++
					if err := validate(string(text)); err != nil {
						t.Errorf("the schema refuses %s, which the server accepts: %v", text, err)
					}
				}
			})
		}
	}
	if accepted < 500 {
		t.Errorf("the server accepted only %d configurations", accepted)
	}
}

// eachValue calls try with a setter for value, and for each value within it. An empty list gets one item.
func eachValue(value any, set func(any), try func(set func(any))) {
	switch v := value.(type) {
	case map[string]any:
		for key, child := range v {
			eachValue(child, func(to any) { v[key] = to }, try)
		}
	case []any:
		for i, child := range v {
			eachValue(child, func(to any) { v[i] = to }, try)
		}
		if len(v) == 0 {
			try(func(to any) { set([]any{to}) })
		}
	}
	try(set)
	set(value)
}

func TestSchemaRejectsMistakes(t *testing.T) {
	validate := validator(t)
	for text, want := range map[string]string{
		`lisen: ["127.0.0.1:53"]`:                                   "'lisen' not allowed",
		`listen: "127.0.0.1:53"`:                                    "at '/listen'",
		`listen: [localhost]`:                                       "at '/listen/0'",
		`http: localhost:8053`:                                      "at '/http'",
		`level: debug`:                                              "'level' not allowed",
		`log: {level: verbose}`:                                     "at '/log/level'",
		`workers: "4"`:                                              "at '/workers'",
		`limits: {udp-payload: 9000}`:                               "at '/limits/udp-payload'",
		`start-wait: 3`:                                             "at '/start-wait'",
		`shrink-limit: 50`:                                          "at '/shrink-limit'",
		`journal: {zone: 64MB}`:                                     "at '/journal/zone'",
		`cookies: {enabled: "no"}`:                                  "at '/cookies/enabled'",
		`probe-allow: [web.example]`:                                "at '/probe-allow/0'",
		`zones: {example.org: {dnssec: on}}`:                        "at '/zones'",
		`zone: {example.org: {dnsec: on}}`:                          "'dnsec' not allowed",
		`zone: {example.org: {dnssec: yes}}`:                        "at '/zone/example.org/dnssec'",
		`zone: {example.org: {updates: [{names: [www]}]}}`:          "missing property 'key'",
		`secondary: [{zone: example.org, primaries: [ns.example]}]`: "at '/secondary/0/primaries/0'",
		`secondary: [{zone: example.org}]`:                          "missing property 'primaries'",
		`transfer: {allow: [xfer.]}`:                                "at '/transfer/allow/0'",
		`keys: [{name: a., algorithm: sha256, secret-file: a}]`:     "at '/keys/0/algorithm'",
		`checks: {app: {command: /bin/true}}`:                       "at '/checks/app/command'",
		`fleet: {servers: [{name: ns1, address: 192.0.2.53}]}`:      "missing property 'site'",
		`api: {tokens: {deploy: {sha256: geodns_abc}}}`:             "at '/api/tokens/deploy/sha256'",
	} {
		if err := validate(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
		if _, err := Parse("geodns.yaml", []byte(text)); err == nil {
			t.Errorf("%s: the server accepts it", text)
		}
	}
}

// By default, Ajv refuses a schema with an unknown keyword.
func TestSchemaHasOnlyStandardKeywords(t *testing.T) {
	draft := jsonschema.NewCompiler().MustCompile("http://json-schema.org/draft-07/schema") // built into the library
	for f := range reflect.TypeFor[shape]().Fields() {
		if keyword, _, _ := strings.Cut(f.Tag.Get("json"), ","); draft.Properties[keyword] == nil {
			t.Errorf("the schema uses %s, want only keywords of draft 7", keyword)
		}
	}
}
