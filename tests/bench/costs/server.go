//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// These settings use only what the previous release knows.
const (
	noStore   = "store: \"\"\n"
	withStore = "store: geodns.db\n"
	noHTTP    = "http: \"\"\n"
	signing   = withStore + "dnssec: {resolver: off}\nzone: {\"*\": {dnssec: on}}\n"
)

// server is a running geodns. Its process is reaped only by stop, so its clock can still be read after it has exited.
type server struct {
	*side
	home    string
	address string
	pid     int
	// launcher enters the network namespace of a server that has its own.
	launcher []string
}

// serve starts a server for the side's zones, and waits until it has answered a question and is idle.
func (s *side) serve(config string, q question) (*server, error) {
	srv, err := s.start(config)
	if err != nil {
		return nil, err
	}
	return srv, srv.finish(q)
}

// start starts a server with a new store.
func (s *side) start(config string) (*server, error) {
	address := newAddress()
	return s.startAt(address, fmt.Sprintf("listen: [%q]\n%s%s", address, noHTTP, config))
}

func (s *side) startAt(address, config string, flags ...string) (*server, error) {
	srv := &server{side: s, home: filepath.Join(s.dir, fmt.Sprint(newPort())), address: address}
	s.write(srv.file("fleet.key"), fleetKey)
	s.write(srv.file("geodns.yaml"), fmt.Sprintf("zones: %s\ncontrol: control\nprobe-allow: [127.0.0.0/8]\n%s", s.zonesDir(), config))
	s.atEnd(srv.stop)
	return srv, srv.launch(flags...)
}

func (s *server) file(name string) string { return filepath.Join(s.home, name) }

func (s *server) prepareCommand(name string, flags ...string) *exec.Cmd {
	line := slices.Concat(s.launcher, []string{s.binary, name, "--config", s.file("geodns.yaml")}, flags)
	return exec.Command(line[0], line[1:]...)
}

func (s *server) launch(flags ...string) error {
	if s.err != nil {
		return s.err
	}
	log, err := os.Create(s.file("log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := s.prepareCommand("serve", flags...)
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return err
	}
	s.pid = cmd.Process.Pid
	return cmd.Process.Release()
}

// stop kills the server, and removes its files.
func (s *server) stop() {
	s.kill()
	_ = os.RemoveAll(s.home)
}

func (s *server) kill() {
	if s.pid == 0 {
		return
	}
	_ = syscall.Kill(s.pid, syscall.SIGKILL)
	_, _ = syscall.Wait4(s.pid, nil, 0, nil)
	s.pid = 0
}

// cpu returns the CPU time of the process, including that of threads that have exited.
func (s *server) cpu() time.Duration {
	// This is the clock that clock_getcpuclockid(3) returns.
	const schedulerClock = 2
	var t unix.Timespec
	if unix.ClockGettime(int32(^s.pid<<3|schedulerClock), &t) != nil {
		return 0 // row.add refuses the resulting cost
	}
	return time.Duration(t.Nano())
}

// cost returns the CPU time that the server uses for some work, until it is idle again.
func (s *server) cost(work func() error) (time.Duration, error) {
	before := s.cpu()
	if err := work(); err != nil {
		return 0, s.failed(err)
	}
	err := s.awaitIdle()
	return s.cpu() - before, err
}

// peak returns the highest resident memory so far, in MiB.
func (s *server) peak() (mib float64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &mib)
	return mib / 1024
}

// state returns the letter for the state in a stat file of /proc, such as R for runnable.
func state(path string) byte {
	stat, _ := os.ReadFile(path)
	if end := bytes.LastIndex(stat, []byte(") ")); end >= 0 {
		return stat[end+2]
	}
	return 'Z'
}

func (s *server) exited() bool { return state(fmt.Sprintf("/proc/%d/stat", s.pid)) == 'Z' }

// busy reports whether a thread wants the CPU. On a loaded machine, a clock that stands still would not prove the opposite.
func (s *server) busy() bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", s.pid))
	for _, path := range threads {
		if letter := state(path); letter == 'R' || letter == 'D' {
			return true
		}
	}
	return false
}

func (s *server) awaitIdle() error {
	const idleLooks = 3
	looks := 0
	return s.await("the end of its work", func() bool {
		if looks++; s.busy() {
			looks = 0
		}
		return looks == idleLooks
	})
}

// await waits for an effect. It looks less often as time passes, so that it hardly disturbs the server.
func (s *server) await(what string, done func() bool) error {
	for began := time.Now(); ; s.sleep(time.Millisecond + time.Since(began)/50) {
		switch {
		case s.ctx.Err() != nil:
			return context.Cause(s.ctx)
		case s.exited():
			return s.failed(fmt.Errorf("the server exited before %s", what))
		case done():
			return nil
		case time.Since(began) > patience:
			return s.failed(fmt.Errorf("waited %v for %s", patience, what))
		}
	}
}

// failed adds the end of the server's log to an error.
func (s *server) failed(err error) error {
	log, _ := os.ReadFile(s.file("log"))
	return fmt.Errorf("%w; the server's log ends with:\n%s", err, log[max(0, len(log)-1000):])
}

// question is a query for an address, and the answer that shows an effect.
type question struct {
	name    string
	address string
	signed  bool
}

func (s *server) answers(q question) bool {
	client := dns.Client{Timeout: time.Second}
	reply, _, err := client.Exchange(new(dns.Msg).SetQuestion(q.name, dns.TypeA).SetEdns0(1232, q.signed), s.address)
	if err != nil || len(reply.Answer) == 0 {
		return false
	}
	_, hasSignature := reply.Answer[len(reply.Answer)-1].(*dns.RRSIG)
	return dns.Field(reply.Answer[0], 1) == q.address && hasSignature == q.signed
}

func (s *server) awaitAnswer(q question) error {
	return s.await(fmt.Sprintf("the answer %s for %s", q.address, q.name), func() bool { return s.answers(q) })
}

// finish waits until the server has answered some questions, and is idle.
func (s *server) finish(questions ...question) error {
	for _, q := range questions {
		if err := s.awaitAnswer(q); err != nil {
			return err
		}
	}
	return s.awaitIdle()
}

// command sends a request to the control socket.
func (s *server) command(method, path string) ([]byte, error) {
	return s.request("unix", s.file("control"), method, path)
}

func (s *server) request(network, address, method, path string) ([]byte, error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial(network, address) }
	client := http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(s.ctx, method, "http://localhost"+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = cmp.Or(err, fmt.Errorf("%s %s gave %s: %s", method, path, response.Status, body))
	}
	return body, err
}

func ms(d time.Duration) float64 { return d.Seconds() * 1e3 }

func us(d time.Duration) float64 { return d.Seconds() * 1e6 }
