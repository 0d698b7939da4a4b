package lab

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// scenario is a set of zones, the faults that they go through, and what steering must achieve.
type scenario struct {
	name  string
	zones []source
	// outside has the records of other people's zones, with absolute names.
	outside []string
	// config is appended to geodns.yaml, and zoneConfig has the settings of the first zone.
	config     string
	zoneConfig string

	places    []place         // default: london
	resolvers []*resolverKind // default: allResolvers, or uncachingResolvers if uncached is set
	variants  []variant       // default: allVariants
	// uncached sets the TTLs to 0, so that each request is an independent draw.
	uncached bool
	// busy marks runs that keep a CPU busy, instead of mostly waiting.
	busy bool
	// underLoad marks runs that must keep up with a rate of requests, even beside other tests.
	underLoad bool
	// waits is the length of a run that takes minutes, so that make conformance starts it in time.
	waits time.Duration
	// realTimes keeps the zones' own TTLs and probe intervals.
	realTimes bool
	// quick scenarios run in make test.
	quick bool
	// steeredOnly omits the run with plain DNS, and so the comparison.
	steeredOnly bool

	// setUp starts the hosts' servers. Name servers and resolvers start after it.
	setUp func(r *run)
	// play applies the faults, and counts what succeeds.
	play func(r *run)

	// better lists the phases, by prefix, in which steering must succeed more often than plain DNS.
	better     []string
	exceptions []exception
}

// exception lets steering do worse than plain DNS. The manual must state it at the recipe.
type exception struct {
	phase   string  // a prefix
	client  string  // a part of the client's name; empty for all clients
	atLeast float64 // the share of requests that must still succeed
	behind  float64 // if set, how far that share may be below plain DNS's
	why     string
	// warning, if set, is the rule of geodns check that must warn if any request fails.
	warning string
}

type variant struct {
	signed bool
	dual   bool // hosts have IPv4 and IPv6 addresses
}

var (
	oneFamily   = []variant{{}, {signed: true}}
	twoFamilies = []variant{{dual: true}, {signed: true, dual: true}}
	allVariants = append(oneFamily[:2:2], twoFamilies...)
)

func (v variant) String() string {
	name := "unsigned"
	if v.signed {
		name = "signed"
	}
	if v.dual {
		name += "+ipv6"
	}
	return name
}

// These variables tell a child process which run it is.
const (
	envRunDir     = "GEODNS_TEST_RUN_DIR"
	envRunSteered = "GEODNS_TEST_RUN_STEERED"
)

// A run leaves its counts and its figures in these files.
const (
	countsFile  = "counts.json"
	figuresFile = "figures.txt"
)

func insideRun() bool { return os.Getenv(envRunDir) != "" }

// busyRuns allows one busy comparison for each CPU. More would starve the resolvers, and even plain DNS would lose mail.
var busyRuns = make(chan struct{}, runtime.NumCPU())

// compare runs each variant of the scenarios with and without steering, and judges the counts.
// Each run executes the calling test again, in a process with its own namespaces.
func compare(t *testing.T, scenarios ...scenario) {
	for _, s := range scenarios {
		s.setDefaults()
		for _, v := range s.variants {
			t.Run(s.name+"/"+v.String(), func(t *testing.T) {
				if s.busy {
					suite.Busy(t)
				}
				if s.waits > 0 {
					suite.Waits(t, s.waits)
				}
				suite.Lab.Case(t, s.quick)
				if insideRun() {
					perform(t, &s, v)
					return
				}
				t.Parallel()
				if s.busy {
					busyRuns <- struct{}{}
					defer func() { <-busyRuns }()
				}
				compareVariant(t, &s)
			})
		}
	}
}

func (s *scenario) setDefaults() {
	if s.places == nil {
		s.places = []place{london}
	}
	if s.resolvers == nil && s.uncached {
		s.resolvers = uncachingResolvers
	}
	if s.resolvers == nil {
		s.resolvers = allResolvers
	}
	if s.variants == nil {
		s.variants = allVariants
	}
}

var noteSources = sync.OnceValue(harness.NoteSources)

func compareVariant(t *testing.T, s *scenario) {
	needs.Root(t)
	harness.NeedsNamespaces(t)
	needs.Programs(t, "ip", "curl", unbound.program)
	for _, kind := range s.resolvers {
		needs.Programs(t, kind.program)
	}
	// The cache of go test does not see what a child process reads.
	if err := noteSources(); err != nil {
		t.Fatal(err)
	}
	for _, z := range s.zones {
		z.text(t)
	}

	if s.steeredOnly {
		summary.add(s.name, launch(t, true), nil)
		return
	}
	var steered, plain counts
	var runs sync.WaitGroup
	runs.Go(func() { steered = launch(t, true) })
	runs.Go(func() { plain = launch(t, false) })
	runs.Wait()
	if steered == nil || plain == nil {
		return
	}
	for _, problem := range judge(s, steered, plain) {
		t.Error(problem)
	}
	summary.add(s.name, steered, plain)
}

// launch performs one run of the current test in a child process. It returns nil if the run did not finish.
func launch(t *testing.T, steered bool) (result counts) {
	// The path of t.TempDir is too long for a Unix socket.
	dir, err := os.MkdirTemp("", "lab")
	if err != nil {
		t.Error(err)
		return nil
	}
	defer os.RemoveAll(dir)

	cmd := exec.Command(os.Args[0], "-test.run", suite.Pattern(t.Name()), "-test.timeout", "15m")
	cmd.Env = append(os.Environ(),
		envRunDir+"="+dir,
		fmt.Sprint(envRunSteered, "=", steered),
		harness.EnvBinary+"="+target.Binary)
	// As process 1 of its namespace, the child takes all its servers with it when it ends.
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		Unshareflags: syscall.CLONE_NEWNS,
		Pdeathsig:    syscall.SIGKILL,
	}
	if suite.Lab.Chosen() {
		// A long run must not take the machine over. The child inherits this thread's priority.
		runtime.LockOSThread()
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, syscall.Gettid(), 0)
	}
	output, runErr := cmd.CombinedOutput()
	if figures, err := os.ReadFile(filepath.Join(dir, figuresFile)); err == nil {
		t.Logf("measured:\n%s", figures)
	}
	text, err := os.ReadFile(filepath.Join(dir, countsFile))
	if err == nil {
		err = json.Unmarshal(text, &result)
	}
	if runErr != nil || err != nil {
		kind := map[bool]string{true: "steered", false: "plain"}[steered]
		t.Errorf("the %s run failed:\n%s", kind, output)
	}
	return result
}
