package presubmit

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// module is the path of the module; packages are called by what follows it.
const module = "geodns/"

// pkg is what go list says of a package.
type pkg struct {
	ImportPath string
	Dir        string
	Standard   bool
	Export     string   // file with export data, if asked for
	GoFiles    []string // without tests
	Imports    []string // of GoFiles
}

// name is the path in the module, such as internal/dns/wire.
func (p *pkg) name() string { return strings.TrimPrefix(p.ImportPath, module) }

// ours reports whether the package is of this module.
func (p *pkg) ours() bool { return strings.HasPrefix(p.ImportPath, module) }

// files are the full names of GoFiles.
func (p *pkg) files() []string {
	out := make([]string, len(p.GoFiles))
	for i, f := range p.GoFiles {
		out[i] = filepath.Join(p.Dir, f)
	}
	return out
}

// testFiles returns the full names of the test files, whatever their build tags.
func (p *pkg) testFiles() []string {
	files, _ := filepath.Glob(filepath.Join(p.Dir, "*_test.go"))
	return files
}

// root is the directory of go.mod.
func root(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(string(output(t, "go", "list", "-m", "-f", "{{.Dir}}")))
}

// outputs remembers what each command printed, because most tests list the same packages.
var outputs sync.Map

func output(t *testing.T, name string, args ...string) []byte {
	t.Helper()
	cmd := exec.Command(name, args...)
	if out, ok := outputs.Load(cmd.String()); ok {
		return out.([]byte)
	}
	out, err := cmd.Output()
	if err != nil {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			t.Fatalf("running %s %s failed: %v\n%s", name, strings.Join(args, " "), err, exit.Stderr)
		}
		t.Fatal(err)
	}
	outputs.Store(cmd.String(), out)
	return out
}

// list returns the packages of the module and all that they depend on, by
// import path. flags are further flags of go list.
func list(t *testing.T, flags ...string) map[string]*pkg {
	t.Helper()
	args := append([]string{"list", "-pgo=off", "-e", "-deps", "-json=ImportPath,Dir,Standard,Export,GoFiles,Imports"}, flags...)
	out := map[string]*pkg{}
	for d := json.NewDecoder(strings.NewReader(string(output(t, "go", append(args, module+"...")...)))); ; {
		p := &pkg{}
		switch err := d.Decode(p); err {
		case nil:
			out[p.ImportPath] = p
		case io.EOF:
			if len(out) == 0 {
				t.Fatal("go list knows no packages")
			}
			return out
		default:
			t.Fatalf("go list: %v", err)
		}
	}
}
