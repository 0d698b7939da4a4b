package builtinetcd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"geodns/internal/base/child"
	"geodns/internal/base/humanize"
	"geodns/internal/cluster/etcd"
	"geodns/internal/config"
)

// etcd runs in a process of its own, because it exits on a bad disk, and that must never stop the answers.

const (
	// BeatEvery is the interval at which the process writes to its standard output, and frozenAfter ends one that has stopped.
	BeatEvery   = time.Second
	frozenAfter = 10 * time.Second
	// StopWithin is how long the process may take to pass on etcd's leadership, once its standard input is closed.
	StopWithin = time.Second
	// healthyAfter is how long a process must run for the failures before it to be forgotten.
	healthyAfter = 15 * time.Second
	maxBackOff   = 5 * time.Second
)

// Command holds the arguments with which this program runs etcd.
var Command = []string{"fleet", "etcd-server"}

// Spec is what the process reads from its standard input, as one line of JSON. It is always the same program.
type Spec struct {
	Name  string `json:"Name"`
	Dir   string `json:"Dir"`
	Token string `json:"Token"`
	// Listen and Address are the fleet's.
	Listen  netip.AddrPort `json:"Listen"`
	Address netip.AddrPort `json:"Address"`
	// Without data, the process founds a cluster if Founds is set, or joins Members.
	Founds  bool          `json:"Founds"`
	Members []etcd.Member `json:"Members"`
	PEM     PEM           `json:"PEM"`
}

// PeerURLs returns where the process listens for the other members, and where they reach it.
func (s *Spec) PeerURLs() (listen, advertise []url.URL) { return s.urls(config.EtcdPeerOffset) }

// ClientURLs is like PeerURLs for clients.
func (s *Spec) ClientURLs() (listen, advertise []url.URL) { return s.urls(config.EtcdClientOffset) }

func (s *Spec) urls(offset uint16) (listen, advertise []url.URL) {
	return []url.URL{*urlAt(s.Listen, offset)}, []url.URL{*urlAt(s.Address, offset)}
}

// supervisor keeps the process running. Only one goroutine may use it.
type supervisor struct {
	log     *slog.Logger
	running *run // nil if there is no process
	failed  int  // in a row
	failure error
	retryAt time.Time
}

// run is one process.
type run struct {
	credentials *credentials
	began       time.Time
	stop        func()
	ended       chan error
}

// keep starts the process unless it runs or has just failed. etcd reads its CAs only once, so new ones restart it.
func (s *supervisor) keep(spec Spec, c *credentials) {
	s.collect()
	if s.running != nil && s.running.credentials != c {
		s.end()
	}
	if s.running != nil || time.Now().Before(s.retryAt) {
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	r := &run{credentials: c, began: time.Now(), stop: stop, ended: make(chan error, 1)}
	spec.PEM = c.pem
	go func() { r.ended <- execute(ctx, &spec) }()
	s.running = r
}

// collect notes that the process has ended, or has proved to work.
func (s *supervisor) collect() {
	if s.running == nil {
		return
	}
	if time.Since(s.running.began) > healthyAfter {
		s.failed, s.failure = 0, nil
	}
	select {
	case err := <-s.running.ended:
		s.running.stop()
		s.running = nil
		s.failed++
		s.failure = err
		s.retryAt = time.Now().Add(min(time.Duration(s.failed-1)*time.Second/2, maxBackOff))
		if s.failed <= discardAfter { // the status shows a failure that lasts
			s.log.Warn("this server's etcd process has ended: starting it again", "event", "etcd-exited", "error", err)
		}
	default:
	}
}

// failures returns how often in a row the process has failed, if it is not running now.
func (s *supervisor) failures() int {
	if s.collect(); s.running != nil {
		return 0
	}
	return s.failed
}

// end stops the process, and waits for that.
func (s *supervisor) end() {
	if s.running != nil {
		s.running.stop()
		<-s.running.ended
	}
	*s = supervisor{log: s.log}
}

// execute runs the process until it ends or ctx is done. It returns why it has ended.
func execute(ctx context.Context, spec *Spec) error {
	// The kernel sends Pdeathsig when the thread that started the process ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	watchdog := time.AfterFunc(frozenAfter, func() { stop(errFrozen) })
	defer watchdog.Stop()

	cmd := exec.CommandContext(ctx, "/proc/self/exe", Command...) // the path may hold a newer release by now
	cmd.Args[0] = os.Args[0]
	cmd.Env = []string{"GOMAXPROCS=1", "GOGC=50"} // a second thread would mostly wake to find no work
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var said firstLine
	cmd.Stdout, cmd.Stderr = beats{watchdog}, &said
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	cmd.Cancel, cmd.WaitDelay = input.Close, 2*StopWithin
	if err := child.Start(cmd); err != nil {
		return err
	}
	_ = json.NewEncoder(input).Encode(spec) // it fails if the process has ended, which Wait reports
	err = child.Wait(cmd)
	if errors.Is(context.Cause(ctx), errFrozen) {
		return errFrozen
	}
	return errors.New(cmp.Or(said.String(), fmt.Sprint(err)))
}

var errFrozen = errors.New("it was frozen")

// beats resets a watchdog with each write.
type beats struct{ watchdog *time.Timer }

func (b beats) Write(p []byte) (int, error) {
	b.watchdog.Reset(frozenAfter)
	return len(p), nil
}

// firstLine keeps the beginning of the process's error output, which is the cause of its end.
type firstLine struct{ text []byte }

func (f *firstLine) Write(p []byte) (int, error) {
	const most = 300
	f.text = append(f.text, p[:min(len(p), most-len(f.text))]...)
	return len(p), nil
}

func (f *firstLine) String() string {
	line, _, _ := bytes.Cut(bytes.TrimSpace(f.text), []byte("\n"))
	return humanize.Text(strings.ReplaceAll(string(line), "\t", " "))
}
