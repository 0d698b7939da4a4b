package releases

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"geodns/internal/analyze/check"
	"geodns/internal/config"
	"geodns/internal/geo"
	"geodns/internal/service/geography"
	"geodns/internal/steer"
	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

// tour runs the steps in testdata/tour.txt against a primary, and returns each outcome as a line of
// an inventory.
func tour(t *testing.T, binary string) (lines []string) {
	both, web := newPair(t, binary), harness.FreePort(t).String()
	p := both.primary
	configure(both, true, false)
	template, err := os.ReadFile(filepath.Join(p.Dir, "template.yaml"))
	must(t, err)
	p.Write("template.yaml", strings.Replace(string(template), `http: ""`, "http: "+web, 1))
	// Without checks, no outcome depends on a probe.
	p.Write("zones/steer.example.zone", strings.ReplaceAll(steeredZone, "; check=tcp", ""))
	p.Write("zones/dyn.example.zone", head)
	both.start(p)
	p.update("a.dyn.example. 60 A 192.0.2.1")
	p.update("b.dyn.example. 60 A 192.0.2.1")

	steps, err := os.ReadFile("testdata/tour.txt")
	must(t, err)
	for step := range strings.Lines(string(steps)) {
		step = strings.TrimSpace(step)
		switch words := strings.SplitN(step, " ", 3); words[0] {
		case "geodns":
			lines = append(lines, fmt.Sprintf("exit %d %s", exitCode(t, p.Dir, binary, strings.Fields(step)[1:]...), step))
		case "GET", "POST":
			lines = append(lines, fmt.Sprintf("route %d %s", p.request(web, append(words, "")), step))
		case "edit":
			text, err := os.ReadFile(filepath.Join(p.Dir, words[1]))
			must(t, err)
			from, to, _ := strings.Cut(words[2], " => ")
			p.Write(words[1], strings.Replace(string(text), from, to, 1))
		}
	}
	return lines
}

func exitCode(t *testing.T, dir, binary string, args ...string) int {
	cmd := exec.Command(binary, args...)
	cmd.Dir = dir
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode()
}

// request sends a method, a path and a body, and returns the status. Paths below /v1 belong to the
// control socket. A path may begin with a hostname.
func (s *server) request(web string, words []string) int {
	host, path, _ := strings.Cut(words[1], "/")
	network, address := "tcp", web
	if strings.HasPrefix(path, "v1/") {
		network, address = "unix", filepath.Join(s.Dir, "control.sock")
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial(network, address)
	}}}
	r, err := http.NewRequest(words[0], "http://localhost/"+path, strings.NewReader(words[2]))
	must(s.t, err)
	if host != "" {
		r.Host = host
	}
	res, err := client.Do(r)
	must(s.t, err)
	_ = res.Body.Close()
	return res.StatusCode
}

// recordInputs archives the configurations and zones of a release's samples and scenarios.
func recordInputs(t *testing.T, commit, archive string) {
	tree, inputs := t.TempDir(), t.TempDir()
	harness.MustRun(t, "sh", "-ec", `git -C "$4" archive "$1" zones docs tests/dig | tar x -C "$2"
		cp -r "$2/zones" "$3/samples"; mkdir -p "$3/defaults/zones"; cp "$2/docs/geodns.yaml" "$3/defaults"`, "record", commit, tree, inputs, project.Root())
	scenarios, err := filepath.Glob(filepath.Join(tree, "tests/dig/*/*.txtar"))
	must(t, err)
	for _, scenario := range scenarios {
		a, err := txtar.ParseFile(scenario)
		must(t, err)
		for _, f := range a.Files {
			if !regexp.MustCompile(`^zones/|\.(yaml|csv|key)$`).MatchString(f.Name) {
				continue
			}
			path := filepath.Join(inputs, strings.TrimSuffix(filepath.Base(scenario), ".txtar"), f.Name)
			must(t, os.MkdirAll(filepath.Dir(path), 0o755))
			must(t, os.WriteFile(path, bytes.ReplaceAll(f.Data, []byte("@PORT@"), []byte("5353")), 0o600))
		}
	}
	harness.MustRun(t, "tar", "czf", archive, "--owner=0", "--group=0", "-C", inputs, ".")
}

// accepted returns a line of an inventory for each configuration and zones directory in an archive
// that passes.
func accepted(t *testing.T, archive string, passes func(path string) bool) (lines []string) {
	dir := t.TempDir()
	harness.MustRun(t, "tar", "xzf", archive, "--no-same-owner", "-C", dir)
	for _, pattern := range []string{"*/*.yaml", "*/zones"} {
		names, err := fs.Glob(os.DirFS(dir), pattern)
		must(t, err)
		for _, name := range names {
			if passes(filepath.Join(dir, name)) {
				lines = append(lines, "accepts "+name)
			}
		}
	}
	return lines
}

// checkedBy runs geodns check on a configuration or a zones directory.
func checkedBy(t *testing.T, binary string) func(path string) bool {
	return func(path string) bool {
		if filepath.Ext(path) == ".yaml" {
			path = "--config=" + path
		}
		return exitCode(t, "", binary, "check", path) == 0
	}
}

// loads is a quick form of checkedBy for this build: it reads the built-in geography only once, and
// runs the command only for the samples and the documented defaults.
func loads(t *testing.T) func(path string) bool {
	table, err := geo.Load(geography.Options(&config.Config{}))
	must(t, err)
	rankings := steer.NewRankings(func() *geo.Table { return table })
	return func(path string) bool {
		if dir := filepath.Base(filepath.Dir(path)); dir == "samples" || dir == "defaults" {
			return checkedBy(t, target.Binary)(path)
		}
		if filepath.Ext(path) == ".yaml" {
			_, err := config.Load(path)
			return err == nil
		}
		o := check.Options{Rankings: rankings, NoWarnings: true, AllZones: true}
		files, err := check.List(path, &o)
		report := check.Files(files, o)
		return err == nil && report.Errors() == 0
	}
}

// remembered calls passes once for inputs that several releases share.
func remembered(t *testing.T, passes func(path string) bool) func(path string) bool {
	known := map[string]bool{}
	return func(path string) bool {
		dir := os.DirFS(filepath.Dir(path))
		key := filepath.Base(filepath.Dir(path)) + "/" + filepath.Base(path)
		must(t, fs.WalkDir(dir, ".", func(name string, _ fs.DirEntry, err error) error {
			text, _ := fs.ReadFile(dir, name) // a directory has none
			key += fmt.Sprintf(" %s:%x", name, sha256.Sum256(text))
			return err
		}))
		if _, ok := known[key]; !ok {
			known[key] = passes(path)
		}
		return known[key]
	}
}
