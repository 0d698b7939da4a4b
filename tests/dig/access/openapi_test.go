package access

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"geodns/internal/control"
	"geodns/tests/harness/project"
)

type object = map[string]any

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// spec is docs/openapi.yaml.
type spec object

func readSpec(t *testing.T) (s spec) {
	t.Helper()
	data, err := os.ReadFile(project.Path("docs/openapi.yaml"))
	if err == nil {
		err = yaml.Unmarshal(data, &s)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// at returns the object at a path, following references, or nil.
func (s spec) at(path ...string) object {
	o := object(s)
	for _, key := range path {
		o, _ = o[key].(object)
		if ref, ok := o["$ref"].(string); ok {
			o = s.at(strings.Split(ref, "/")[1:]...)
		}
	}
	return o
}

// checkResponse checks that the document has a response's status, and describes its fields.
func (s spec) checkResponse(t *testing.T, method, path string, status int, body object) {
	t.Helper()
	schema := s.at("paths", path, strings.ToLower(method), "responses", fmt.Sprint(status), "content", "application/json", "schema")
	if schema == nil {
		t.Errorf("openapi.yaml lacks status %d of %s %s", status, method, path)
	}
	checkFields(t, path, schema, body)
}

// checkFields checks that a schema with properties has each field of an object, and its type.
func checkFields(t *testing.T, what string, schema, value object) {
	t.Helper()
	properties, listed := schema["properties"].(object)
	for name, v := range value {
		p, _ := properties[name].(object)
		want := map[any]string{"string": "string", "boolean": "bool", "number": "float64", "integer": "float64", "array": "[]interface {}"}[p["type"]]
		if got := fmt.Sprintf("%T", v); listed && got != want {
			t.Errorf("%s: the field %s is a %s, but openapi.yaml has %v", what, name, got, p)
		}
	}
}

// The document has the routes that TestEveryRouteWithEveryToken finds open, which also checks each
// response against it, and exactly the fields of the server's requests and results.
func TestOpenAPI(t *testing.T) {
	s := readSpec(t)
	if got, want := sorted(s.at("paths")), sorted(opened); !slices.Equal(got, want) {
		t.Errorf("openapi.yaml has %v, want %v", got, want)
	}
	some, body := []string{""}, []string{"content", "application/json", "schema"}
	drains := control.DrainResult{Drains: []control.Drain{}, Others: []control.Drain{}, Places: []control.Place{}, Changed: []control.NameChange{}}
	drains.Primaries, drains.Undrained, drains.Withheld = some, some, some
	drains.Remaining = []control.RemainingDrain{{}}
	for where, value := range map[string]any{
		"/v1/drain post requestBody":       control.DrainRequest{Owners: some},
		"/v1/undrain post requestBody":     control.UndrainRequest{Owners: some},
		"/v1/failback post requestBody":    control.FailbackRequest{},
		"/v1/drain post responses 200":     drains,
		"/v1/drain post responses 409":     control.Refusal{Primary: "192.0.2.53:53", Remaining: drains.Remaining},
		"/v1/failback post responses 200":  control.FailbackResult{Failovers: []control.Failback{}, Withheld: some},
		"/v1/switch-off get responses 200": control.SwitchOff{Silent: some, SafeWithoutSilent: true, Condition: "x"},
	} {
		var fields object
		data, _ := json.Marshal(value)
		_ = json.Unmarshal(data, &fields)
		schema := s.at(slices.Concat([]string{"paths"}, strings.Fields(where), body)...)
		checkFields(t, where, schema, fields)
		if properties, _ := schema["properties"].(object); !slices.Equal(sorted(properties), sorted(fields)) {
			t.Errorf("%s: openapi.yaml has %v, want %v", where, sorted(properties), sorted(fields))
		}
	}
}
