package harness

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"
)

// pollEvery is the polling interval when waiting for a condition.
const pollEvery = 10 * time.Millisecond

// crash matches the output of a crashing Go program, and geodns's log line for a recovered panic.
var crash = regexp.MustCompile(`\bpanick|(?i:\bpanic\b)|fatal error:|DATA RACE|(?m)^goroutine \d+ \[`)

// Server is a running server process.
type Server struct {
	Target Target
	Port   int

	cmd    *exec.Cmd
	state  string
	log    *os.File      // an unlinked file that the server writes directly, so no output is buffered
	done   chan struct{} // closed when the process has ended
	socks  int           // sockets open after startup, plus an allowance for probes
	exited error         // valid after done
}

// Addr returns the server's UDP and TCP address.
func (s *Server) Addr() string { return fmt.Sprintf("127.0.0.1:%d", s.Port) }

// Log returns the server's output so far.
func (s *Server) Log() string {
	text, _ := io.ReadAll(io.NewSectionReader(s.log, 0, math.MaxInt64))
	return string(text)
}

// Pid returns the server's process ID.
func (s *Server) Pid() int { return s.cmd.Process.Pid }

// Start starts a server and waits until it answers. If the port turns out to be in use, it retries
// with another.
func (t Target) Start(spec Spec) (*Server, error) {
	for attempt := 1; ; attempt++ {
		s, err := t.start(spec)
		if err == nil {
			return s, nil
		}
		// NSD's processes sometimes fail to synchronise at startup.
		again := strings.Contains(strings.ToLower(err.Error()), "in use") || strings.Contains(err.Error(), "did not get start signal")
		if attempt == 5 || !again {
			return nil, err
		}
	}
}

func (t Target) start(spec Spec) (*Server, error) {
	port, err := t.freePort()
	if err != nil {
		return nil, err
	}
	// A path under spec.Dir would be too long for a Unix socket.
	state, err := os.MkdirTemp("", "gd")
	if err != nil {
		return nil, err
	}
	command, err := t.command(spec, port, state)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(state))
	}
	if t.XDP {
		if err := divert(port, filepath.Join(spec.Dir, "geodns.yaml")); err != nil {
			return nil, errors.Join(err, os.RemoveAll(state))
		}
	}
	log, err := os.CreateTemp(state, "log")
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(state))
	}
	if err := os.Remove(log.Name()); err != nil {
		return nil, errors.Join(err, os.RemoveAll(state))
	}
	s := &Server{Target: t, Port: port, state: state, log: log, done: make(chan struct{})}
	s.cmd = exec.Command(command[0], command[1:]...)
	s.cmd.Dir = spec.Dir
	s.cmd.Stdout, s.cmd.Stderr = s.log, s.log
	// Kill the server even if the test process is killed.
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: t.urgent}
	if err := s.cmd.Start(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(state))
	}
	if t.urgent {
		// Only a process group names all threads. Without root, Isolate raises no priority either.
		_ = syscall.Setpriority(syscall.PRIO_PGRP, s.Pid(), urgentNice)
	}
	go func() {
		s.exited = s.cmd.Wait()
		close(s.done)
	}()
	if err := s.await(spec); err != nil {
		s.kill()
		return nil, fmt.Errorf("%s: %w\n%s", t.Kind, err, s.Log())
	}
	s.socks = CountSockets(s.Pid()) + spec.Probes
	return s, nil
}

// freePort finds a port that is free, and that this process has not given to another server.
func (t Target) freePort() (int, error) {
	for {
		port, release, err := freePort()
		if err != nil {
			return 0, err
		}
		release() // the server starts at once
		if _, taken := t.ports.LoadOrStore(port, true); !taken {
			return port, nil
		}
	}
}

// await waits until the server answers for every loadable zone and accepts TCP connections.
func (s *Server) await(spec Spec) error {
	zs, err := spec.zones()
	if s.Target.Kind == Gdnsd {
		zs, err = gdnsdZones(spec.Dir)
	}
	if err != nil {
		return err
	}
	client := &dns.Client{Timeout: time.Second}
	if s.Target.XDP {
		if err := s.awaitXDP(client); err != nil {
			return err
		}
	}
	for _, z := range zs {
		wanted := true
		for _, u := range spec.Unloaded {
			wanted = wanted && u != z.name
		}
		if err := s.awaitAnswer("for "+z.name, func() bool { return s.answers(client, z.name, wanted) }); err != nil {
			return err
		}
	}
	var c net.Conn
	Within(Patience, pollEvery, func() bool {
		c, err = net.DialTimeout("tcp", s.Addr(), Patience)
		return s.Target.Kind != Gdnsd || !errors.Is(err, syscall.ECONNREFUSED) // gdnsd listens on TCP only after it serves UDP
	})
	if err != nil {
		return err
	}
	return c.Close()
}

// awaitAnswer waits until answered returns true, or the server ends.
func (s *Server) awaitAnswer(how string, answered func() bool) (err error) {
	if !Within(Patience, pollEvery, func() bool {
		if answered() {
			return true
		}
		select {
		case <-s.done:
			err = fmt.Errorf("ended before it answered %s: %w", how, orExited(s.exited))
		default:
		}
		return err != nil
	}) {
		return fmt.Errorf("did not answer %s within %v", how, Patience)
	}
	return err
}

func orExited(err error) error {
	if err == nil {
		return errors.New("exit status 0")
	}
	return err
}

// answers reports whether the server responds for a zone. If wanted is set, the response must
// contain the zone's SOA.
func (s *Server) answers(client *dns.Client, name string, wanted bool) bool {
	m := new(dns.Msg)
	m.SetQuestion(name, dns.TypeSOA)
	m.RecursionDesired = false
	r, _, err := client.Exchange(m, s.Addr())
	if err != nil || r == nil {
		return false
	}
	return !wanted || r.Rcode == dns.RcodeSuccess && len(r.Answer) > 0
}

// Stop stops the server. It returns an error if the server crashed, panicked, leaked sockets or did
// not exit cleanly.
func (s *Server) Stop() error {
	defer s.kill()
	select {
	case <-s.done:
		return fmt.Errorf("%s died during the test: %w\n%s", s.Target.Kind, orExited(s.exited), s.Log())
	default:
	}
	var errs []error
	if s.Target.Kind == Geodns {
		errs = append(errs, s.leaks())
	}
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		errs = append(errs, err)
	}
	select {
	case <-s.done:
		if s.Target.Kind == Geodns && s.exited != nil {
			errs = append(errs, fmt.Errorf("geodns did not exit with 0 after SIGTERM: %w", s.exited))
		}
	case <-time.After(Patience):
		errs = append(errs, fmt.Errorf("%s still ran %v after SIGTERM", s.Target.Kind, Patience))
	}
	if s.Target.Kind == Geodns && crash.MatchString(s.Log()) {
		errs = append(errs, errors.New("geodns printed a panic"))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w\n%s", err, s.Log())
	}
	return nil
}

// kill terminates the server and cleans up after it.
func (s *Server) kill() {
	select {
	case <-s.done:
	default:
		_ = s.cmd.Process.Kill()
		<-s.done
	}
	_ = os.RemoveAll(s.state)
}

// leaks reports sockets that are still open shortly after the clients have disconnected.
func (s *Server) leaks() error {
	return Retry(5*time.Second, pollEvery, func() error {
		if now := CountSockets(s.Pid()); now > s.socks {
			return fmt.Errorf("geodns leaks sockets: %d open after the start, %d now that all clients are gone", s.socks, now)
		}
		return nil
	})
}

// CountSockets returns the number of sockets that a process holds.
func CountSockets(pid int) int {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0
	}
	n := 0
	for _, e := range entries {
		if to, err := os.Readlink(filepath.Join(dir, e.Name())); err == nil && strings.HasPrefix(to, "socket:") {
			n++
		}
	}
	return n
}
