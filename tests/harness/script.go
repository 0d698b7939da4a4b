package harness

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/rogpeppe/go-internal/testscript"
)

// sessionKey is the testscript value key for a script's session.
type sessionKey struct{}

// session is the state shared by a script's commands.
type session struct {
	target Target
	server *Server
	report func(format string, args ...any)
}

// Params returns testscript parameters with the commands of the harness:
//
//	serve [key=value...]    start the server on zones/*.zone
//	stop                    stop it, and check that it exited cleanly
//	reload                  send the server SIGHUP to reload its files
//	ask [option] FILE...    send the queries in a file and check the replies
//	await FILE...           like ask, but retry until the replies match
//	tcp FILE...             run the TCP conversation in a file
//	dig ARGS...             ask one question; the reply goes to stdout
//	check FILE...           check zone files; the findings go to stdout
//	samples [NAME...]       copy zones of the sample clusters into zones/
//	share N NAME TYPE ...   ask N times, and compare how often each record comes first
//	log                     print the server's output to stdout
//	geodns ARGS...          run a geodns command against the server
func Params(target Target) testscript.Params {
	return testscript.Params{
		ContinueOnError:    true,
		RequireUniqueNames: true,
		Setup: func(env *testscript.Env) error {
			s := &session{target: target, report: reporter(env.T())}
			env.Values[sessionKey{}] = s
			env.Defer(func() { s.stop() })
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"serve":   cmdServe,
			"halt":    cmdStop,
			"reload":  cmdReload,
			"ask":     cmdAsk,
			"await":   cmdAwait,
			"tcp":     cmdTCP,
			"dig":     cmdDig,
			"check":   cmdCheck,
			"samples": cmdSamples,
			"share":   cmdShare,
			"log":     cmdLog,
			"geodns":  cmdGeodns,
		},
		Condition: func(cond string) (bool, error) {
			if slices.Contains([]Kind{Geodns, Knot, NSD, BIND}, Kind(cond)) {
				return Kind(cond) == target.Kind, nil
			}
			return false, fmt.Errorf("%q is no condition: use geodns, knot, nsd or bind", cond)
		},
	}
}

// reporter returns a way to fail the test from a deferred function, where testscript's own methods
// cannot be used.
func reporter(t testscript.T) func(string, ...any) {
	if e, ok := t.(interface{ Errorf(string, ...any) }); ok {
		return e.Errorf
	}
	return func(format string, args ...any) { t.Log(fmt.Sprintf(format, args...)); t.FailNow() }
}

func (s *session) stop() {
	if s.server == nil {
		return
	}
	err := s.server.Stop()
	s.server = nil
	if err != nil {
		s.report("%v", err)
	}
}

func of(ts *testscript.TestScript) *session { return ts.Value(sessionKey{}).(*session) }

// running returns the script's server, or fails the script if none is running.
func running(ts *testscript.TestScript, neg bool) *Server {
	s := of(ts)
	if s.server == nil {
		ts.Fatalf("no server runs: write serve first")
	}
	if neg {
		ts.Fatalf("! means nothing here")
	}
	return s.server
}

func cmdServe(ts *testscript.TestScript, neg bool, args []string) {
	s := of(ts)
	s.stop()
	spec, tiny := Spec{Dir: ts.MkAbs(".")}, false
	for _, a := range args {
		key, value, _ := strings.Cut(a, "=")
		switch key {
		case "config":
			spec.Config = ts.ReadFile(value)
		case "geo":
			if tiny = value == "tiny"; !tiny {
				ts.Fatalf("serve has no geo=%s: use geo=tiny", value)
			}
		case "unloaded":
			spec.Unloaded = strings.Split(value, ",")
		case "nsid":
			spec.NSID = value
		case "version":
			spec.Version = value
		case "id":
			spec.ID = value
		case "idle":
			n, err := strconv.Atoi(value)
			ts.Check(err)
			spec.Idle = n
		case "asks":
			n, err := strconv.Atoi(value)
			ts.Check(err)
			spec.Probes = n
		default:
			ts.Fatalf("serve has no %q: use config=, geo=, unloaded=, nsid=, version=, id=, idle=, asks=", key)
		}
	}
	if tiny || spec.Config == "" && spec.has("networks.csv") {
		// The scenario locates its clients itself or not at all, and the built-in data would take most of its time.
		spec.database = "tiny.mmdb"
		ts.Check(writeTinyDatabase(ts.MkAbs(spec.database)))
	}
	server, err := s.target.Start(spec)
	if neg {
		if err == nil {
			s.server = server
			ts.Fatalf("the server started")
		}
		fmt.Fprintln(ts.Stdout(), err)
		return
	}
	ts.Check(err)
	s.server = server
	ts.Setenv("PORT", strconv.Itoa(server.Port))
	awaitEvent(ts, 0, "server-started") // some warnings are logged after the first answers
}

// awaitEvent waits until geodns logs a matching event after the given offset in its log.
func awaitEvent(ts *testscript.TestScript, offset int, pattern string) {
	s, event := of(ts).server, regexp.MustCompile(`event\W+(`+pattern+`)`)
	if !Within(Patience, pollEvery, func() bool { return !(s.Target.Kind == Geodns && !event.MatchString(s.Log()[offset:])) }) {
		ts.Fatalf("no %s in the log within %v:\n%s", pattern, Patience, s.Log())
	}
}

func cmdStop(ts *testscript.TestScript, neg bool, _ []string) {
	err := running(ts, neg).Stop()
	of(ts).server = nil
	ts.Check(err)
}

// askerOf parses a command's options and returns the remaining arguments.
func askerOf(server *Server, args []string) (asker, []string) {
	who := asker{port: server.Port}
	for len(args) > 0 {
		key, value, ok := strings.Cut(args[0], "=")
		switch {
		case ok && key == "from":
			who.from = value
		case ok && key == "key":
			who.key = value
		default:
			return who, args
		}
		args = args[1:]
	}
	return who, args
}

func cmdAsk(ts *testscript.TestScript, neg bool, args []string) {
	server := running(ts, neg)
	who, args := askerOf(server, args)
	for _, f := range args {
		wrong, err := ask(server, who, ts.MkAbs(f), f)
		ts.Check(err)
		if len(wrong) > 0 {
			ts.Fatalf("%d of the replies are wrong:\n%s", len(wrong), strings.Join(wrong, "\n"))
		}
	}
}

// cmdAwait repeats the queries until all replies match, for changes that are not immediate.
func cmdAwait(ts *testscript.TestScript, neg bool, args []string) {
	server := running(ts, neg)
	for _, f := range args {
		var wrong []string
		if !Within(Patience, pollEvery, func() bool {
			var err error
			wrong, err = Ask(server, ts.MkAbs(f), f)
			ts.Check(err)
			return len(wrong) == 0
		}) {
			ts.Fatalf("after %v, %d of the replies are still wrong:\n%s", Patience, len(wrong), strings.Join(wrong, "\n"))
		}
	}
}

func cmdTCP(ts *testscript.TestScript, neg bool, args []string) {
	server := running(ts, neg)
	for _, f := range args {
		ts.Check(TalkTCP(server, ts.MkAbs(f), f))
	}
}

func cmdDig(ts *testscript.TestScript, neg bool, args []string) {
	replies, err := asker{port: running(ts, neg).Port}.dig([][]string{args})
	ts.Check(err)
	fmt.Fprint(ts.Stdout(), replies[0])
}

// cmdCheck runs the server's zone file checker and sends its combined output to stdout.
func cmdCheck(ts *testscript.TestScript, neg bool, args []string) {
	target := of(ts).target
	for _, f := range args {
		path := ts.MkAbs(f)
		origin := strings.TrimSuffix(filepath.Base(path), ".zone")
		var cmd *exec.Cmd
		switch target.Kind {
		case Geodns:
			cmd = exec.Command(target.Binary, "check", f)
		case NSD:
			cmd = exec.Command("nsd-checkzone", origin, path)
		default: // Debian's Knot has no kzonecheck.
			cmd = exec.Command("named-checkzone", "-k", "ignore", "-i", "none", origin, path)
		}
		var out bytes.Buffer
		cmd.Dir, cmd.Stdout, cmd.Stderr = ts.MkAbs("."), &out, &out
		cmd.Env = append(os.Environ(), "LC_ALL=C")
		err := cmd.Run()
		fmt.Fprint(ts.Stdout(), out.String())
		if crash.Match(out.Bytes()) {
			ts.Fatalf("the checker printed a panic")
		}
		switch {
		case neg && err == nil:
			ts.Fatalf("%s was accepted", f)
		case neg && target.Kind == Geodns && cmd.ProcessState.ExitCode() != 1:
			ts.Fatalf("exit code %d; the rule is 1 for a bad zone file", cmd.ProcessState.ExitCode())
		case !neg && err != nil:
			ts.Fatalf("%s was refused: %v", f, err)
		}
	}
}

// cmdReload makes the server read its files again.
func cmdReload(ts *testscript.TestScript, neg bool, _ []string) {
	server := running(ts, neg)
	keepXDP(ts)
	offset := len(server.Log())
	ts.Check(server.cmd.Process.Signal(syscall.SIGHUP))
	awaitEvent(ts, offset, "reload-finished|reload-failed")
}

// cmdGeodns runs a command against the server and sends its combined output to stdout. With "!",
// the command must fail.
func cmdGeodns(ts *testscript.TestScript, neg bool, args []string) {
	target := of(ts).target
	if target.Kind != Geodns {
		ts.Fatalf("%s has no such command", target.Kind)
	}
	keepXDP(ts)
	var out bytes.Buffer
	cmd := exec.Command(target.Binary, append(args, "--config", "geodns.yaml")...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = ts.MkAbs("."), &out, &out
	err := cmd.Run()
	fmt.Fprint(ts.Stdout(), out.String())
	switch {
	case crash.Match(out.Bytes()):
		ts.Fatalf("it printed a panic")
	case neg && err == nil:
		ts.Fatalf("it succeeded")
	case neg && cmd.ProcessState.ExitCode() != 1 && cmd.ProcessState.ExitCode() != 78:
		ts.Fatalf("exit code %d, want 1, or 78 for an invalid configuration", cmd.ProcessState.ExitCode())
	case !neg && err != nil:
		ts.Fatalf("it failed: %v", err)
	}
}
