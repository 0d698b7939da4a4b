package remedies

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	if suite.Remedies.Chosen() {
		_ = flag.Set("test.parallel", "10") // most cases wait for the server's timers
	}
	os.Exit(harness.Main(m, &target))
}

// remedy is one way to cause a problem and to end it.
type remedy struct {
	code problem.Code
	// variant tells the cases of one code apart.
	variant string
	// quick is set if the case is cheap, and waits for no timer.
	quick bool
	// delay is how long the cause must last before it is reported, if that is over a minute.
	delay time.Duration
	// play causes the problem, gets its report from server.reports, and does what the report says.
	play func(l *lab)
}

func TestRemedies(t *testing.T) {
	all := slices.Concat(serverCases, storeCases, zoneCases, aliasCases, steeringCases, emptyCases,
		primaryCases, secondaryCases, fleetCases, roleCases, takeoverCases, delegationCases, mootCases)
	for _, c := range all {
		t.Run(strings.TrimSpace(string(c.code)+" "+c.variant), func(t *testing.T) {
			suite.Waits(t, c.delay)
			suite.Remedies.Case(t, c.quick)
			t.Parallel()
			l := newLab(t, c)
			c.play(l)
			if !l.followed {
				t.Fatal("the case neither ran nor quoted a remedy, want a call of report.run or report.says")
			}
			l.awaitNoProblems()
			l.checkEdits()
		})
	}
}

// report is a problem as one server's status prints it.
type report struct {
	from    *server
	line    string
	problem problem.Problem
}

// reports waits until the status has the problem of the case.
func (s *server) reports() report {
	s.lab.Helper()
	return s.reportsOther(s.lab.remedy.code)
}

// reportsOther is like reports, for a problem that comes with that of the case.
func (s *server) reportsOther(code problem.Code) report {
	s.lab.Helper()
	var p problem.Problem
	s.lab.awaitFor(patience+s.lab.remedy.delay, fmt.Sprintf("%s reports %s", s.Name, code), func() (err error) {
		if p, err = s.problem(code); err != nil {
			return err
		}
		return s.checkPrinted(p)
	})
	s.lab.Logf("%s reports %s: %s", s.Name, code, p)
	s.lab.checkWording(p)
	s.noteFiles(code)
	return report{from: s, line: p.String(), problem: p}
}

var errNotReported = errors.New("the problem is not listed")

// problem returns the first problem with a code, or an error if there is none.
func (s *server) problem(code problem.Code) (problem.Problem, error) {
	status, err := s.status()
	for _, p := range status.Problems {
		if p.Code == code {
			return p, checkAudience(code, status.Incidents)
		}
	}
	return problem.Problem{}, cmp.Or(err, fmt.Errorf("%w among %s", errNotReported, describe(status.Problems)))
}

// checkAudience returns an error unless the status has the incident that the code's row promises.
func checkAudience(code problem.Code, incidents []control.Incident) error {
	got := lists.Map(incidents, func(x control.Incident) string { return x.Kind })
	if want := code.Audience().Raises; want != "" && !slices.Contains(got, want) {
		return fmt.Errorf("the incidents are %q, want %s among them", got, want)
	}
	return nil
}

// says checks that the report advises what the case does next, where that is not a command.
func (r report) says(advice string) {
	r.from.lab.Helper()
	r.find(regexp.QuoteMeta(advice))
}

// find returns the last group of a pattern's first match in the report, such as a value to enter.
func (r report) find(pattern string) string {
	l := r.from.lab
	l.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(r.line)
	if match == nil {
		l.Fatalf("the status says %q, want a remedy that matches %q", r.line, pattern)
	}
	l.followed = true
	return match[len(match)-1]
}

// arguments matches the rest of a printed command: flags, and words with a digit, a dot, a slash or an equals sign.
const arguments = `(?: (?:--?[a-z][a-z-]*|[^\s,;()"]*[0-9./=][^\s,;()"]*))*`

// run runs the printed command that has the given beginning, on the server that printed it. It returns the output.
func (r report) run(beginning string) string {
	r.from.lab.Helper()
	return r.runOn(r.from, beginning)
}

// runOn is like run, for a remedy that names another server.
func (r report) runOn(s *server, beginning string) string {
	s.lab.Helper()
	return s.sh(r.command(beginning))
}

// runFailing is like runOn, for a command that shows the cause by failing. Its output must have the given text.
func (r report) runFailing(s *server, beginning, cause string) {
	s.lab.Helper()
	command := r.command(beginning)
	out, err := s.try(command)
	if _, failed := err.(*exec.ExitError); !failed || !strings.Contains(out, cause) {
		s.lab.Fatalf("%s on %s: %v, with the output %q; want a failure that shows %q", command, s.Name, err, out, cause)
	}
}

func (r report) command(beginning string) string {
	r.from.lab.Helper()
	return r.find(regexp.QuoteMeta(beginning) + arguments)
}

// awaitNoProblems also finds a remedy that replaces one problem with another.
func (l *lab) awaitNoProblems() {
	l.Helper()
	l.await("no server reports a problem", func() error {
		for _, s := range l.servers {
			if s.Group == 0 {
				continue
			}
			status, err := s.status()
			if err != nil {
				return err
			}
			if len(status.Problems) > 0 {
				return fmt.Errorf("%s reports %s", s.Name, describe(status.Problems))
			}
		}
		return nil
	})
}

func describe(list []problem.Problem) string {
	var lines []string
	for _, p := range list {
		lines = append(lines, string(p.Code)+": "+p.String())
	}
	return fmt.Sprintf("%q", lines)
}
