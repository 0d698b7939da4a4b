package nodes

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

// TestOwnAddress puts a node on a public address of the name server's host. An update key could use
// probes to read services that trust local connections, so the address must be allowed explicitly;
// status and check show the line to add. If the address moves to another host, probing starts
// without a restart.
func TestOwnAddress(t *testing.T) {
	needsNamespaces(t)
	const own = "203.1.114.5"
	run(t, "ip", "address", "add", own+"/32", "dev", "lo")
	c := newCluster(t)
	l, err := net.Listen("tcp", net.JoinHostPort(own, fmt.Sprint(c.port)))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	reached := make(chan bool, 100)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conn.Close()
			reached <- true
		}
	}()
	c.zone("www A " + own + `
tcp._check TXT "v=check2; type=tcp; port=PORT; TIMING"
www._steer TXT "v=steer2; policy=all; check=tcp"
`)
	dir, err := os.MkdirTemp("", "gdown") // Unix socket paths must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	s, err := target.Start(harness.Spec{Dir: c.dir, Probes: 1, Config: `listen: ["127.0.0.1:@PORT@"]
zones: zones
store: geodns.db
keys: [{name: a., algorithm: hmac-sha256, secret: MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE=}]
zone: {"*": {updates: [{key: a.}]}}
control: ` + filepath.Join(dir, "socket") + `
http: ""
probe-allow: [127.0.0.0/8]
`})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	}()
	geodns := func(command string) string {
		out, _ := exec.Command(target.Binary, command, "--config", filepath.Join(c.dir, "geodns.yaml")).CombinedOutput()
		return string(out)
	}
	const line = "probe-allow: [127.0.0.0/8, " + own + "]"
	for _, command := range []string{"status", "check"} {
		if out := geodns(command); !strings.Contains(out, line) {
			t.Errorf("%s does not say %q:\n%s", command, line, out)
		}
	}
	if len(reached) > 0 {
		t.Error("the node was probed")
	}
	// Packets for the address now leave the host and are dropped.
	run(t, "ip", "address", "del", own+"/32", "dev", "lo")
	run(t, "ip", "route", "add", own+"/32", "dev", "lo")
	if !harness.Within(patience, 50*time.Millisecond, func() bool { return strings.Contains(geodns("status"), "down for") }) {
		t.Fatalf("the node is not probed:\n%s", geodns("status"))
	}
}
