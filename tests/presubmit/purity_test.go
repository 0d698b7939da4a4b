package presubmit

import (
	"slices"
	"strings"
	"testing"
)

// pure packages compute: they reach no sockets, no files, no store, no log, on
// whatever way.
var pure = []string{"internal/dns/alias", "internal/dns/wire", "internal/dns/zone", "internal/dns/catalog", "internal/dns/zonemd", "internal/geo/place", "internal/health", "internal/steer", "internal/steer/snapshot", "internal/resolver", "internal/transfer/divergence"}

// unreachable is what pure packages must not reach, by import path or by the
// beginning of one.
var unreachable = []string{
	"net", "net/http", "log/slog", "os/exec",
	"github.com/miekg/dns", "go.etcd.io/bbolt", "github.com/prometheus/...",
}

// notDirect is what pure packages must not import; the standard library does.
var notDirect = []string{"os", "io/fs", "syscall", "unsafe", "golang.org/x/sys/..."}

// matches reports whether path is rule, or is below it if it ends in "/...".
func matches(rule, path string) bool {
	if base, ok := strings.CutSuffix(rule, "/..."); ok {
		return strings.HasPrefix(path, base+"/")
	}
	return rule == path
}

// reaches returns the chain of imports by which from comes to a path that one
// of the rules forbids; nil if there is none. direct applies to the packages
// of this module on the way, rules to all.
func reaches(all map[string]*pkg, from string, rules, direct []string) []string {
	came := map[string]string{from: ""}
	for queue := []string{from}; len(queue) > 0; queue = queue[1:] {
		p := all[queue[0]]
		if p == nil {
			continue
		}
		for _, path := range p.Imports {
			if _, seen := came[path]; seen {
				continue
			}
			if queue[0] == module+"internal/base/prefetch" && path == "unsafe" {
				continue // it only passes addresses to a CPU hint, and neither reads nor writes them
			}
			came[path] = queue[0]
			bad := func(rule string) bool { return matches(rule, path) }
			if slices.ContainsFunc(rules, bad) || p.ours() && slices.ContainsFunc(direct, bad) {
				var chain []string
				for at := path; at != ""; at = came[at] {
					chain = append([]string{at}, chain...)
				}
				return chain
			}
			if !slices.ContainsFunc(direct, bad) {
				queue = append(queue, path)
			}
		}
	}
	return nil
}

func TestPure(t *testing.T) {
	all := list(t)
	for _, name := range pure {
		if chain := reaches(all, module+name, unreachable, notDirect); chain != nil {
			t.Errorf("%s must not reach %s: %s", name, chain[len(chain)-1], strings.Join(chain, " -> "))
		}
	}
}

func TestPurityChecker(t *testing.T) {
	all := map[string]*pkg{}
	add := func(path string, imports ...string) {
		all[path] = &pkg{ImportPath: path, Standard: !strings.Contains(path, "/"), Imports: imports}
	}
	add("geodns/internal/dns/wire", "errors", "geodns/internal/dns/zone")
	add("geodns/internal/dns/zone", "fmt", "geodns/internal/dns/wire")
	add("geodns/internal/resolver", "geodns/internal/dns/zone", "geodns/internal/steer")
	add("geodns/internal/steer", "example.com/x")
	add("geodns/internal/steer/snapshot", "geodns/internal/health")
	add("geodns/internal/health", "os")
	add("example.com/x", "github.com/prometheus/client_golang")
	add("fmt", "os")

	tests := []struct{ from, want string }{
		{"dns/zone", ""}, // that fmt imports os is no matter
		{"resolver", "geodns/internal/resolver geodns/internal/steer example.com/x github.com/prometheus/client_golang"},
		{"steer/snapshot", "geodns/internal/steer/snapshot geodns/internal/health os"},
	}
	for _, tt := range tests {
		if got := strings.Join(reaches(all, module+"internal/"+tt.from, unreachable, notDirect), " "); got != tt.want {
			t.Errorf("%s reaches %q, want %q", tt.from, got, tt.want)
		}
	}
}
