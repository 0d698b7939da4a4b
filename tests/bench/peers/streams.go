//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The workloads over TCP and TLS. dnsperf asks for the addresses of the plain workload, over loopback.
const (
	tcpKept      = "tcp-kept"      // one query at a time on each of 20 open connections
	tcpPipelined = "tcp-pipelined" // 20 at a time on each
	tcpFresh     = "tcp-fresh"     // a new connection for each query, as after a truncated answer
	tlsKept      = "tls-kept"      // tcp-kept, over TLS
)

var dnsperfFlags = map[string]string{
	tcpKept:      "-m tcp -q 20",
	tcpPipelined: "-m tcp -q 400",
	tcpFresh:     "-m tcp -q 20 -O num-queries-per-conn=1",
	tlsKept:      "-m dot -q 20",
}

func overStream(workload string) bool { return dnsperfFlags[workload] != "" }

func supportsStream(server, workload string) bool {
	switch server {
	case knot:
		return workload != tlsKept // Knot 3.2 has no TLS
	case nsd, geodns, geodnsBase:
		return true
	}
	return false
}

// writeStreamData writes dnsperf's queries, and a certificate for the servers.
func (b *bench) writeStreamData() error {
	var queries strings.Builder
	for i := range hosts {
		fmt.Fprintf(&queries, "host%d.%s A\n", i, origin)
	}
	openssl := exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
		"-subj", "/CN="+origin, "-keyout", "key.pem", "-out", "certificate.pem")
	openssl.Dir = b.dir
	return errors.Join(os.WriteFile(filepath.Join(b.dir, "queries"), []byte(queries.String()), 0o644), execute(openssl))
}

var positiveAnswers = regexp.MustCompile(`NOERROR (\d+)`)

// askOverStream gives a server one turn. dnsperf cannot overload a server, so the rate is that of
// positive answers per second of the server's CPU time.
func (b *bench) askOverStream(ctx context.Context, e *entrant) error {
	args := []string{"-c", strconv.Itoa(b.client.cpu), "dnsperf", "-s", serverIP, "-d", filepath.Join(b.dir, "queries"), "-c", "20", "-l", "1", "-t", "1"}
	dnsperf := exec.CommandContext(ctx, "taskset", slices.Concat(args, strings.Fields(dnsperfFlags[e.workload]))...)
	var out []byte
	before := e.cpuTime()
	err := e.lane.server.do(func() (err error) {
		// Otherwise dnsperf runs out of ports. The setting belongs to the lane's namespace.
		if err := os.WriteFile("/proc/sys/net/ipv4/tcp_max_tw_buckets", []byte("0"), 0); err != nil {
			return err
		}
		out, err = dnsperf.CombinedOutput()
		return err
	})
	found := positiveAnswers.FindSubmatch(out)
	if err != nil || found == nil {
		return fmt.Errorf("dnsperf: %w\n%s", cmp.Or(err, errors.New("no positive answer")), out)
	}
	answers, _ := strconv.Atoi(string(found[1]))
	e.rates = append(e.rates, float64(answers)/(e.cpuTime()-before).Seconds())
	return nil
}

// cpuTime returns how long the threads of the process group have run.
func (p *process) cpuTime() (sum time.Duration) {
	for _, dir := range p.members() {
		threads, _ := filepath.Glob(dir + "/task/*/schedstat")
		for _, thread := range threads {
			text, _ := os.ReadFile(thread)
			ran, _, _ := strings.Cut(string(text), " ")
			nanoseconds, _ := strconv.ParseInt(ran, 10, 64)
			sum += time.Duration(nanoseconds)
		}
	}
	return sum
}
