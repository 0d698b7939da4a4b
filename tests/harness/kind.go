package harness

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// EnvServer names the environment variable that chooses the server under test.
const EnvServer = "GEODNS_TEST_SERVER"

// EnvBuildFlags is the environment variable for extra geodns build flags, such as "-race".
const EnvBuildFlags = "GEODNS_TEST_BUILDFLAGS"

// EnvBinary is the environment variable for the path of a prebuilt geodns.
const EnvBinary = "GEODNS_TEST_BINARY"

// Kind is a server that scenarios can be run against.
type Kind string

// The server under test, and the reference servers used to validate scenarios.
const (
	Geodns Kind = "geodns"
	Knot   Kind = "knot"
	NSD    Kind = "nsd"
	BIND   Kind = "bind"
	// Gdnsd has zone files and a configuration of its own kind, so it cannot run scenarios.
	Gdnsd Kind = "gdnsd"
)

// Target is the server under test.
type Target struct {
	Kind Kind
	// Binary is the program to start.
	Binary string
	// XDP makes UDP queries reach geodns over AF_XDP, in a network namespace. It needs root, and suite.XDP chooses it.
	XDP bool
	// urgent gives servers the priority of those in other packages that call Isolate and run at the same time. Below
	// that, a server gets so little CPU that loading the built-in geography can take longer than Patience.
	urgent bool
	// ports records the ports already assigned to servers.
	ports *sync.Map
}

// NewTarget selects the server from the environment, building geodns into dir if needed. Errors
// include a remedy.
func NewTarget(dir string) (Target, error) {
	kind := Kind(os.Getenv(EnvServer))
	if kind == "" || kind == Geodns {
		bin, err := build(dir)
		return Target{Kind: Geodns, Binary: bin, ports: new(sync.Map)}, err
	}
	return Peer(kind)
}

// Peer finds an installed Knot, NSD, BIND or gdnsd.
func Peer(kind Kind) (Target, error) {
	switch kind {
	case Knot:
		return find(kind, "knotd")
	case NSD:
		return find(kind, "nsd")
	case BIND:
		return find(kind, "named")
	case Gdnsd:
		return find(kind, "gdnsd")
	}
	return Target{}, fmt.Errorf("%s=%q is not a known server: use geodns, knot, nsd or bind", EnvServer, kind)
}

func find(kind Kind, program string) (Target, error) {
	for _, p := range []string{program, "/usr/sbin/" + program} {
		if path, err := exec.LookPath(p); err == nil {
			return Target{Kind: kind, Binary: path, urgent: !benchmarking(), ports: new(sync.Map)}, nil
		}
	}
	return Target{}, fmt.Errorf("%s is not installed: run scripts/deps", program)
}

func build(dir string) (string, error) {
	bin := filepath.Join(dir, "geodns")
	if given := os.Getenv(EnvBinary); given != "" {
		return bin, install(given, bin)
	}
	// Debug information would double the time for linking.
	args := append([]string{"build", "-ldflags=-w"}, strings.Fields(os.Getenv(EnvBuildFlags))...)
	args = append(args, "-o", bin, "geodns/cmd/geodns")
	out, err := exec.Command("go", args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return bin, nil
}

// install copies a program, because tests rely on its name, and open its directory to other users.
func install(program, to string) error {
	from, err := exec.LookPath(program)
	if err != nil {
		return err
	}
	if out, err := exec.Command("install", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("copying %s: %w\n%s", from, err, out)
	}
	return nil
}

// Main implements TestMain. It builds the server once, runs the tests and returns their exit code.
// On a machine that cannot run them, it skips them all.
func Main(m interface{ Run() int }, target *Target) int {
	flag.Parse()
	if needs.SkipsPackage() {
		return 0
	}
	if code, done := Confine(); done {
		return code
	}
	dir, err := os.MkdirTemp("", "geodns-tests")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if *target, err = NewTarget(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	target.XDP = suite.XDP.Chosen()
	target.urgent = !benchmarking()
	return m.Run()
}

// benchmarking reports whether benchmarks run. An urgent server would starve their load.
func benchmarking() bool { return flag.Lookup("test.bench").Value.String() != "" }
