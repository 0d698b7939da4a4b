//go:build linux

package main

import (
	"context"
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"geodns/tests/harness/builder"
)

// budget limits the measurements of a run. The builds come before it.
const budget = 20 * time.Minute

type options struct {
	previous string
	old, new string
	rows     string
	inside   string
}

func main() {
	var o options
	flag.StringVar(&o.previous, "previous", "", "the commit or tag to build, unless -old is given; it also selects the exceptions")
	flag.StringVar(&o.old, "old", "", "the binary to compare with")
	flag.StringVar(&o.new, "new", "", "the binary to judge; by default, this tree is built")
	flag.StringVar(&o.rows, "rows", "", "a regular expression that chooses rows")
	flag.StringVar(&o.inside, "inside", "", "the working directory; the program sets this when it enters its namespaces")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "costs:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	chosen, err := choose(o.rows, o.previous)
	if err != nil {
		return err
	}
	if o.inside != "" {
		return measure(ctx, o, chosen)
	}
	if os.Geteuid() != 0 {
		return errors.New("the servers need their own network namespace; run as root")
	}
	if o.inside, err = os.MkdirTemp("", "costs"); err != nil {
		return err
	}
	defer os.RemoveAll(o.inside)
	if err := o.build(ctx); err != nil {
		return err
	}
	return isolate(ctx, o)
}

// choose returns the scenes that have a matching row.
func choose(rows, previous string) ([]*contest, error) {
	pattern, err := regexp.Compile(rows)
	if err != nil {
		return nil, fmt.Errorf("ROWS is not a regular expression: %w", err)
	}
	var chosen []*contest
	var names []string
	for _, s := range scenes {
		c := &contest{scene: s}
		for i, f := range s.figures {
			names = append(names, f.name)
			if pattern.MatchString(f.name) {
				c.rows = append(c.rows, &row{figure: f, index: i, exception: findException(previous, f.name)})
			}
		}
		if len(c.rows) > 0 {
			chosen = append(chosen, c)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("no row matches %q; the rows are %s", rows, strings.Join(names, ", "))
	}
	return chosen, nil
}

// build builds the binaries that were not given, and says which are compared.
func (o *options) build(ctx context.Context) (err error) {
	if o.old == "" {
		fmt.Println("building", o.previous)
		if o.old, err = builder.Release(ctx, o.inside, o.previous); err != nil {
			return err
		}
	}
	if o.new == "" {
		fmt.Println("building this tree")
		o.new = filepath.Join(o.inside, "geodns")
		if err := builder.Server(ctx, ".", o.new); err != nil {
			return err
		}
	}
	return errors.Join(describe("old", o.old), describe("new", o.new))
}

// describe prints how a binary was built, because the compiler and its profile change the costs too.
func describe(role, binary string) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return fmt.Errorf("%s must be a geodns binary: %w", strings.ToUpper(role), err)
	}
	profile := "without"
	for _, s := range info.Settings {
		if s.Key == "-pgo" {
			profile = "with"
		}
	}
	fmt.Printf("%s: %s (%s, %s profile-guided optimisation)\n", role, binary, info.GoVersion, profile)
	return nil
}

// isolate runs this program again, on one CPU and as process 1 of new namespaces.
func isolate(ctx context.Context, o options) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cpu, err := lastCPU()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "taskset", "--cpu-list", strconv.Itoa(cpu),
		"unshare", "--net", "--pid", "--mount-proc", "--kill-child",
		self, "-inside", o.inside, "-previous", o.previous, "-old", o.old, "-new", o.new, "-rows", o.rows)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // GOGC would hide the servers' own tuning, and NOTIFY_SOCKET reaches the host
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("the comparison did not pass: %w", err)
	}
	return nil
}

func lastCPU() (cpu int, err error) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return 0, err
	}
	for ; allowed.Count() > 1 || !allowed.IsSet(cpu); cpu++ {
		allowed.Clear(cpu)
	}
	return cpu, nil
}

// measure is the part of the program that runs in the namespaces.
func measure(ctx context.Context, o options, chosen []*contest) error {
	binaries, err := furnish(o)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, budget, fmt.Errorf("the run has used its %.0f minutes", budget.Minutes()))
	defer cancel()
	began := time.Now()
	printHeading(os.Stdout)
	playAll(ctx, chosen, binaries)
	var rows []*row
	for _, c := range chosen {
		rows = append(rows, c.rows...)
	}
	fmt.Printf("\nMeasured for %v.\n", time.Since(began).Round(time.Second))
	return judge(rows)
}

// furnish prepares the namespaces, and returns copies of the old and the new binary.
// It keeps the files in memory, so that the disk adds no noise.
func furnish(o options) (binaries [2]string, err error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return binaries, err
	}
	isUp := func(i net.Interface) bool { return i.Flags&net.FlagUp != 0 }
	if os.Getpid() != 1 || slices.ContainsFunc(interfaces, isUp) {
		return binaries, errors.New("-inside works only in new namespaces; omit it")
	}
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		return binaries, fmt.Errorf("cannot bring up loopback with ip, from the package iproute2: %w\n%s", err, out)
	}
	memory := filepath.Join(o.inside, "memory")
	if err := os.Mkdir(memory, 0o700); err != nil {
		return binaries, err
	}
	if err := unix.Mount("tmpfs", memory, "tmpfs", 0, "mode=700"); err != nil {
		return binaries, fmt.Errorf("cannot mount a tmpfs on %s: %w", memory, err)
	}
	for i, given := range []string{o.old, o.new} {
		program, err := os.ReadFile(given)
		if err != nil {
			return binaries, err
		}
		binaries[i] = filepath.Join(memory, roles[i])
		if err := os.WriteFile(binaries[i], program, 0o755); err != nil {
			return binaries, err
		}
	}
	return binaries, nil
}
