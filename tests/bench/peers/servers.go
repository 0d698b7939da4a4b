//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"geodns/tests/bench/everyday"
	"geodns/tests/harness/thirdparty"
)

// The servers. Each has one UDP worker, and otherwise its default settings.
const (
	gdnsd      = "gdnsd"
	nsd        = "nsd"
	knot       = "knot"
	geodns     = "geodns"
	geodnsXDP  = "geodns-xdp"
	geodnsLog  = "geodns-log"  // logs every response to a file, on the same CPU
	geodnsBase = "geodns-base" // another build
	geodnsOpen = "geodns-open" // has no rate limit
)

func serverNames() []string { return []string{gdnsd, nsd, knot, geodns, geodnsXDP} }

func supports(server, workload string) bool {
	if drawnNames(workload) > 0 {
		return ours(server)
	}
	if overStream(workload) {
		return supportsStream(server, workload)
	}
	switch server {
	case gdnsd:
		return workload != signed
	case nsd, knot:
		return !steered(workload)
	}
	return true
}

// setup is how to run a server: its command, and the files in its directory.
type setup struct {
	command []string
	peer    thirdparty.Server // gives the command, if set
	files   map[string]string
}

func gdnsdSetup(dir, workload, zone string) setup {
	config := fmt.Sprintf("options => { listen => %s:53, udp_threads => 1, tcp_threads => 1, run_dir => %s, state_dir => %[2]s }\n", serverIP, dir)
	if steered(workload) {
		var names, choice, nodes string
		for _, s := range sites {
			names += s.name + ","
			nodes += fmt.Sprintf("%s => [%s.1, %[2]s.2],", s.name, s.net)
			if workload == mapped {
				choice += fmt.Sprintf("%s => [%s],", s.continent, s.name)
			} else {
				choice += fmt.Sprintf("%s => [%g, %g],", s.name, s.latitude, s.longitude)
			}
		}
		key := "auto_dc_coords"
		if workload == mapped {
			key = "map"
		}
		config += fmt.Sprintf("plugins => { geoip => {\n maps => { world => { geoip2_db => %s/city.mmdb, datacenters => [%s], %s => {%s} } }\n"+
			" resources => { www => { map => world, dcmap => {%s} } }\n} }\n", filepath.Dir(dir), names, key, choice, nodes)
		for i := range steeredNames {
			zone += fmt.Sprintf("www%d 30 DYNA geoip!www\n", i)
		}
	}
	return setup{command: []string{"gdnsd", "-c", dir, "start"}, files: map[string]string{"config": config, "zones/" + origin: zone}}
}

func nsdSetup(dir, zone string) setup {
	return setup{files: map[string]string{"zone": zone}, peer: thirdparty.NSD{
		Dir:    dir,
		Listen: []string{serverIP, serverIP + ":853"},
		// By default, NSD would add name servers to each answer, and so send at least twice as much as the others.
		Options: fmt.Sprintf("minimal-responses: yes\ntls-service-key: %s/../key.pem\ntls-service-pem: %[1]s/../certificate.pem", dir),
		Config:  fmt.Sprintf("zone:\n  name: %s\n  zonefile: zone\n", origin),
	}}
}

func knotSetup(dir, zone string) setup {
	return setup{files: map[string]string{"zone": zone}, peer: thirdparty.Knot{
		Dir:      dir,
		Listen:   []string{serverIP},
		LogLevel: "warning",
		Options:  "  udp-workers: 1\n  tcp-workers: 1\n  background-workers: 1",
		Config:   fmt.Sprintf("zone:\n  - domain: %s\n    file: %s/zone\n", origin, dir),
	}}
}

func (b *bench) geodnsSetup(server, workload, zone string) (setup, error) {
	config := fmt.Sprintf("listen: [\"%s:53\"]\nworkers: 1\nzones: zones\nstore: geodns.db\ncontrol: control.sock\n", serverIP)
	if server == geodnsXDP {
		config += "xdp: {interfaces: [server]}\n"
	}
	if workload == tlsKept {
		config += fmt.Sprintf("tls: {listen: [\"%s:853\"], certificate: ../certificate.pem, key: ../key.pem}\n", serverIP)
	}
	if server == geodnsOpen {
		config += "rrl: {mode: off}\n"
	}
	if server == geodnsLog {
		config += "dnstap: {file: dnstap, max-size: 256MiB}\n"
	}
	if steered(workload) {
		config += "geo: {database: ../city.mmdb}\n"
		policy := "v=steer2; policy=nearest; check=none" // the nodes do not exist
		if workload == mapped {
			policy += "; map=world"
		}
		for _, s := range sites {
			zone += fmt.Sprintf("%s._site TXT \"v=site1; net=%s.0/24; at=%g,%g\"\n", s.name, s.net, s.latitude, s.longitude)
			if workload == mapped {
				zone += fmt.Sprintf("world._map TXT \"v=map1; order=%s; continent=%s\"\n", s.name, s.continent)
			}
			for i := range steeredNames {
				zone += fmt.Sprintf("www%d 30 A %s.1\nwww%[1]d 30 A %[2]s.2\n", i, s.net)
			}
		}
		for i := range steeredNames {
			zone += fmt.Sprintf("www%d._steer TXT %q\n", i, policy)
		}
	}
	binary := b.geodns
	if server == geodnsBase {
		binary = b.base
	}
	if workload == single {
		settings, err := everyday.ReadSettings(binary)
		if err != nil {
			return setup{}, err
		}
		config += settings
	}
	files := map[string]string{"geodns.yaml": config, "zones/" + origin + ".zone": zone}
	return setup{command: []string{binary, "serve", "--config", "geodns.yaml"}, files: files}, nil
}

// process is a running server, which leads a process group.
type process struct {
	pid  int
	dir  string
	done chan struct{}
}

func (b *bench) start(at *place, server, workload string) (*process, error) {
	dir, err := os.MkdirTemp(b.dir, server)
	if err != nil {
		return nil, err
	}
	zone := plainZone(hosts)
	if drawnNames(workload) > 0 {
		zone = plainZone(0) + drawnZone(workload)
	}
	if workload == signed {
		text, err := os.ReadFile(filepath.Join(b.dir, "signed"))
		if zone = string(text); err != nil {
			return nil, err
		}
	}
	var s setup
	switch server {
	case gdnsd:
		s = gdnsdSetup(dir, workload, zone)
	case nsd:
		s = nsdSetup(dir, zone)
	case knot:
		s = knotSetup(dir, zone)
	default:
		if s, err = b.geodnsSetup(server, workload, zone); err != nil {
			return nil, err
		}
	}
	err = os.Mkdir(filepath.Join(dir, "zones"), 0o755)
	if s.peer != nil && err == nil {
		s.command, err = s.peer.Prepare()
	}
	for name, text := range s.files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	log, logErr := os.Create(filepath.Join(dir, "log"))
	if err := errors.Join(err, logErr); err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(s.command[0], s.command[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := at.do(cmd.Start); err != nil {
		return nil, err
	}
	p := &process{pid: cmd.Process.Pid, dir: dir, done: make(chan struct{})}
	go func() {
		_ = cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

func (p *process) log() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "log"))
	return string(text)
}

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *process) stop() {
	_ = syscall.Kill(-p.pid, syscall.SIGTERM)
	select {
	case <-p.done:
	case <-time.After(patience):
		_ = syscall.Kill(-p.pid, syscall.SIGKILL)
	}
}

// members returns the /proc directories of the process group.
func (p *process) members() (dirs []string) {
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range all {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if group, _ := syscall.Getpgid(pid); group == p.pid {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// settle waits until the server has finished the work that follows its start, such as storing a zone.
func (p *process) settle(ctx context.Context) {
	const interval, userTime = 250 * time.Millisecond, 11 // the field after the name; see proc_pid_stat(5)
	for last, end := "", time.Now().Add(patience); ctx.Err() == nil && time.Now().Before(end); time.Sleep(interval) {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.pid))
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		if len(fields) <= userTime || fields[userTime] == last {
			return
		}
		last = fields[userTime]
	}
}

// pin moves every thread to a CPU.
func (p *process) pin(cpu int) error {
	for _, dir := range p.members() {
		threads, _ := os.ReadDir(dir + "/task")
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			if err := pin(id, cpu); err != nil && !errors.Is(err, syscall.ESRCH) {
				return err
			}
		}
	}
	return nil
}

var pss = regexp.MustCompile(`\nPss: +(\d+) kB`)

// memory returns the proportional set size of the process group, in MiB.
func (p *process) memory() (sum float64) {
	for _, dir := range p.members() {
		text, _ := os.ReadFile(dir + "/smaps_rollup")
		if m := pss.FindSubmatch(text); m != nil {
			kib, _ := strconv.Atoi(string(m[1]))
			sum += float64(kib) / 1024
		}
	}
	return sum
}

func ours(server string) bool { return strings.HasPrefix(server, geodns) }
