package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"geodns/cmd/geodns/internal/geo"
	reviewcmd "geodns/cmd/geodns/internal/review"
	"geodns/cmd/geodns/internal/setup"
	"geodns/internal/analyze/check"
	"geodns/internal/analyze/drill"
	"geodns/internal/analyze/review"
	"geodns/internal/base/problem"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/steertxt"
	"geodns/internal/geo/coverage"
	"geodns/internal/resolver/explain"
	"geodns/internal/status/metrics"
	"geodns/internal/tools/join"
	"geodns/internal/tools/pull"
	"geodns/tests/harness/suite"
)

const inventoryFile = "testdata/inventory.txt"

// TestInventory checks the public interface against a golden list:
// commands, flags, exit codes, configuration keys, steering tags, check rules,
// metrics, problem codes and JSON fields. Nothing may be removed. After an addition:
//
//	make generate
func TestInventory(t *testing.T) {
	var lines []string
	for what, list := range map[string][]string{
		"command": commandsOf(newRoot()), "exit": exitCodes(t), "key": configurationKeys(t),
		"tag": steeringTags(), "rule": checkRules(), "metric": metricNames(), "json": jsonFields(),
		"problem": problemCodes(),
	} {
		for _, text := range list {
			lines = append(lines, what+" "+text)
		}
	}
	slices.Sort(lines)
	got := strings.Join(lines, "\n") + "\n"
	if suite.Writes() {
		if err := os.WriteFile(inventoryFile, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(inventoryFile)
	if err != nil {
		t.Fatal(err)
	}
	had := strings.Split(strings.TrimSuffix(string(want), "\n"), "\n")
	for _, line := range had {
		if !slices.Contains(lines, line) {
			t.Errorf("an interface in the inventory no longer exists: %s", line)
		}
	}
	for _, line := range lines {
		if !slices.Contains(had, line) {
			t.Errorf("new, and not in %s: %s; if that is intended, run make generate", inventoryFile, line)
		}
	}
}

// commandsOf lists a command, its flags and its subcommands.
func commandsOf(c *cobra.Command) []string {
	list := []string{c.CommandPath()}
	flag := func(f *pflag.Flag) {
		text := c.CommandPath() + " --" + f.Name
		if f.Shorthand != "" {
			text += " -" + f.Shorthand
		}
		list = append(list, fmt.Sprintf("%s %s %q", text, f.Value.Type(), f.DefValue))
	}
	c.LocalFlags().VisitAll(flag)
	for _, sub := range c.Commands() {
		list = append(list, commandsOf(sub)...)
	}
	return list
}

// exitCodes returns the exit code for each kind of outcome.
func exitCodes(t *testing.T) (list []string) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"good.example.zone": "@ 60 SOA ns1.example.net. h.example.net. 1 60 60 600 60\n@ 60 NS ns1.example.net.\n@ 60 NS ns2.example.net.\n",
		"bad.example.zone":  "@ 60 A 1.2.3\n",
		"bad.yaml":          "zoness: {}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range []string{
		"version", "zoness", "check good.example.zone", "check bad.example.zone", "check --config bad.yaml", "serve --config bad.yaml", "status --socket none",
	} {
		args := strings.Fields(line)
		for i, arg := range args {
			if _, err := os.Stat(filepath.Join(dir, arg)); err == nil || arg == "none" {
				args[i] = filepath.Join(dir, arg)
			}
		}
		var out bytes.Buffer
		list = append(list, fmt.Sprintf("%d geodns %s", run(args, &out, &out), line))
	}
	return list
}

// configurationKeys returns all keys in the documented configuration, plus the keys of list entries
// from a sample.
func configurationKeys(t *testing.T) []string {
	all := map[string]bool{}
	for _, path := range []string{"../../docs/geodns.yaml", "testdata/lists.yaml"} {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := config.Parse(path, data); err != nil {
			t.Errorf("%s is refused: %v", path, err)
		}
		var tree any
		if err := yaml.Unmarshal(data, &tree); err != nil {
			t.Fatal(err)
		}
		noteKeys(all, "", tree)
	}
	for _, key := range config.RestartKeys() {
		delete(all, key)
		all[key+" at-start"] = true
	}
	return keysOf(all)
}

func noteKeys(all map[string]bool, at string, tree any) {
	switch v := tree.(type) {
	case map[string]any:
		for key, value := range v {
			if at == "zone" || at == "checks" || at == "checks.NAME.env" {
				key = "NAME"
			}
			key = strings.TrimPrefix(at+"."+key, ".")
			all[key] = true
			noteKeys(all, key, value)
		}
	case []any:
		for _, value := range v {
			noteKeys(all, at+"[]", value)
		}
	}
}

func steeringTags() (list []string) {
	for _, d := range steertxt.Tags() {
		text := fmt.Sprintf("_%s %s=%s", d.Record, d.Tag, d.Values)
		for _, typ := range d.Types {
			text += " " + string(typ)
		}
		list = append(list, text)
	}
	return list
}

func checkRules() (list []string) {
	for _, r := range check.Rules() {
		list = append(list, r.ID+" "+r.Severity.String())
	}
	return list
}

func problemCodes() (list []string) {
	for _, row := range problem.Table() {
		list = append(list, string(row.Code))
	}
	return list
}

func metricNames() (list []string) {
	parts := regexp.MustCompile(`fqName: "([^"]+)".*variableLabels: \{([^}]*)\}`)
	descs := make(chan *prometheus.Desc, 1000)
	metrics.NewRegistry(nil).Describe(descs)
	close(descs)
	for d := range descs {
		m := parts.FindStringSubmatch(d.String())
		list = append(list, m[1]+"{"+m[2]+"}")
	}
	return list
}

// jsonFields returns the fields that commands print with -o json.
func jsonFields() []string {
	all := map[string]bool{}
	for command, v := range map[string]any{
		"api/v1/overview": control.Overview{}, "status": control.Status{}, "status --peers": control.Peers{}, "reload": control.Reload{},
		"drain": control.DrainResult{}, "failback": control.FailbackResult{}, "explain": explain.Report{}, "geo report": coverage.Report{},
		"drill plan": drill.Plan{}, "drill run": drill.Report{},
		"check": reviewcmd.CheckJSON{}, "check --rules": []reviewcmd.RuleJSON{}, "geo lookup": []geo.FoundJSON{},
		"zone status": []control.Zone{}, "zone notify": []control.NotifyStatus{}, "zone history": control.History{}, "zone history --serial": control.ZoneChange{},
		"zone rollback": control.RollbackResult{}, "zone restore": control.RestoreResult{}, "zone export --write": control.WriteResult{},
		"dnssec status": []control.Signing{}, "notifications test": []control.Delivery{}, "backup": setup.BackupResult{},
		"test": reviewcmd.TestReport{}, "diff": review.Diff{}, "join": join.Result{}, "pull": pull.Result{},
	} {
		noteFields(all, command, reflect.TypeOf(v), nil)
	}
	return keysOf(all)
}

func noteFields(all map[string]bool, at string, typ reflect.Type, within []reflect.Type) {
	kind := ""
	switch typ.Kind() {
	case reflect.Pointer:
		noteFields(all, at, typ.Elem(), within)
		return
	case reflect.Slice, reflect.Array:
		if typ.Elem().Kind() != reflect.Uint8 {
			noteFields(all, at+"[]", typ.Elem(), within)
			return
		}
		kind = "text"
	case reflect.Map:
		noteFields(all, at+"[KEY]", typ.Elem(), within)
		return
	case reflect.Bool:
		kind = "boolean"
	case reflect.String:
		kind = "text"
	case reflect.Interface:
		kind = "any"
	case reflect.Struct:
		if typ == reflect.TypeFor[time.Time]() || typ.Implements(reflect.TypeFor[json.Marshaler]()) || typ.NumField() > 0 && !typ.Field(0).IsExported() {
			kind = "text"
			break
		}
		if slices.Contains(within, typ) {
			kind = "as above"
			break
		}
		for i := range typ.NumField() {
			f := typ.Field(i)
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			switch {
			case f.Anonymous && name == "":
				noteFields(all, at, f.Type, append(within, typ))
			case f.IsExported() && name != "-":
				if name == "" {
					name = f.Name
				}
				noteFields(all, at+" ."+name, f.Type, append(within, typ))
			}
		}
		return
	default:
		kind = "number"
	}
	all[at+" "+kind] = true
}

func keysOf(all map[string]bool) (list []string) {
	for key := range all {
		list = append(list, key)
	}
	return list
}
