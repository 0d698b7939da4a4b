// Package drillrun runs geodns drill run on the guide's fleet, with a signed zone for web and mail.
package drillrun

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"geodns/internal/analyze/drill"
	"geodns/internal/control"
	"geodns/tests/harness"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

const records = `lon._site TXT "v=site1; net=%[1]s/32; net=%[3]s/128"
nyc._site TXT "v=site1; net=%[2]s/32; net=%[4]s/128"
mx1 A %[1]s
mx2 A %[2]s
@ MX 10 mx1
@ MX 10 mx2
_steer TXT "v=steer2; type=MX; check=mail"
queue MX 10 mx1
queue MX 20 mx2
queue._steer TXT "v=steer2; type=MX; check=mail"
mail._check TXT "v=check2; type=smtp; every=2s; timeout=2s"
box A %[1]s
box A %[2]s
box AAAA %[3]s
box AAAA %[4]s
box._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=web"`

type fleet struct {
	*harness.Fleet
	t         *testing.T
	lon, nyc  string
	stopNYC   func() // stops its web server
	secondary *harness.Machine
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{Fleet: harness.NewFleet(t, target, "example.org"), t: t}
	f.AddIPv6()
	f.lon = f.Web[0]
	f.nyc = f.Web[1]
	f.ServeWeb(f.lon)
	f.stopNYC = f.ServeWeb(f.nyc)
	f.serveMail(f.lon)
	f.serveMail(f.nyc)
	f.Clone.Append(f.ZoneFile, fmt.Sprintf(records, f.lon, f.nyc, f.IPv6Of(f.lon), f.IPv6Of(f.nyc)))
	return f
}

func (f *fleet) start() {
	f.Clone.MustShell("geodns check " + f.ZoneFile)
	f.secondary = f.Members[0]
	if f.Start() == f.secondary {
		f.secondary = f.Members[1]
	}
	f.awaitBothSites()
	f.AwaitAnswer("box", f.lon)
}

func (f *fleet) awaitBothSites() { f.AwaitAnswer("www", f.lon+" "+f.nyc) }

func (f *fleet) serveMail(address string) {
	l, err := net.Listen("tcp", address+":25")
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go greet(c)
		}
	}()
}

func greet(c net.Conn) {
	defer c.Close()
	_, _ = io.WriteString(c, "220 mx ESMTP\r\n")
	for lines := bufio.NewScanner(c); lines.Scan(); {
		_, _ = io.WriteString(c, "250 ok\r\n")
	}
}

// outcome is what geodns drill run has printed, and whether it has exited with 0.
type outcome struct {
	drill.Report
	text   string
	passed bool
}

// startDrill drills London, from a secondary.
func (f *fleet) startDrill(flags string) (wait func() outcome) {
	m := f.secondary
	cmd := m.Command(strings.Fields(m.Binary + " drill run --lose lon -o json --socket " + m.Socket + " " + flags)...)
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	if err := cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	return func() (o outcome) {
		o.passed = cmd.Wait() == nil
		o.text = errs.String() + out.String()
		_ = json.Unmarshal(out.Bytes(), &o.Report) // callers find the report empty, and print the text
		return o
	}
}

// listAlarms returns the kinds of a member's incidents about sites, nodes and names that reach a pager.
func (f *fleet) listAlarms(m *harness.Machine) (kinds []string) {
	var status control.Status
	data, err := m.Get("/status")
	if err == nil {
		err = json.Unmarshal(data, &status)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	for _, x := range status.Incidents {
		if x.Level == control.LevelCritical || strings.HasSuffix(x.Kind, "-down") {
			kinds = append(kinds, x.Kind)
		}
	}
	return kinds
}
