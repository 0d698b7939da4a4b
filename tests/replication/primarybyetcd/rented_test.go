package primarybyetcd

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// newRented returns one machine with only private addresses, and the public address that it lacks.
func newRented(t *testing.T) (m *machine, public string) {
	c := &cluster{TB: t, fleet: harness.NewFleet(t, target, origin)}
	m = c.addMachine(c.fleet.Members[0])
	m.Write(keyFile, secret+"\n")
	m.Write(zoneFile, zoneText)
	return m, c.address(9)
}

func (m *machine) configureRented(more string) {
	m.Write(configFile, harness.WithSettings("http: ''\n"+more+"\n", m.LocalSettings()...))
}

// oneMember returns the settings of a fleet with one member. known lets the server find its entry by itself.
func oneMember(address string, known bool) string {
	text := fmt.Sprintf("fleet: {key-file: fleet.key, servers: [{name: rented, address: %s, site: fra}]}", address)
	if known {
		text += "\nidentity: {id-server: rented}"
	}
	return text
}

// geodns check fails on the server exactly if the start would.
func TestCheckFindsWhatStopsTheStart(t *testing.T) {
	t.Parallel()
	m, public := newRented(t)
	var resolver *os.File
	m.Site.Within(func() error {
		l, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 53), Port: 53})
		if err == nil {
			resolver, err = l.File()
			_ = l.Close()
		}
		return err
	})
	defer resolver.Close()
	for _, tt := range []struct{ settings, want string }{
		{fmt.Sprintf(`listen: ["%s:53"]`, public), "behind NAT, listen on " + m.Addr + ":53"},
		{`listen: ["0.0.0.0:53"]`, "address already in use"},
		{`listen: ["[2001:db8::53]:53"]`, "cannot listen on [2001:db8::53]:53"},
		{oneMember("192.0.2.53", true), "does not have that address"}, // the machine has no route there
		{oneMember("192.0.2.53", false), "write this server's name into"},
	} {
		m.configureRented(tt.settings)
		out, err := m.RunWithConfig("check", "--user", "root")
		if err == nil || !strings.Contains(out, tt.want) {
			t.Errorf("%s: check gives %v and prints %q, want it to fail with %q", tt.settings, err, out, tt.want)
		}
		if out, err := m.RunWithConfig("serve"); err == nil || !strings.Contains(out, tt.want) {
			t.Errorf("%s: serve gives %v, want it to fail with %q", tt.settings, err, tt.want)
		}
		if _, err := m.RunWithConfig("check", "--strict", "--ignore", "ns-single"); err != nil {
			t.Errorf("%s: got %v, want a check to pass where nothing shows that the machine is the server", tt.settings, err)
		}
	}
}

// A member answers at its private addresses, and at its public address once the machine gets that.
func TestAddressArrivesLate(t *testing.T) {
	t.Parallel()
	m, public := newRented(t)
	m.configureRented(oneMember(public, true))
	m.startServer()
	answersAt := func(address string) {
		t.Helper()
		for _, network := range []string{"udp", "tcp"} {
			m.c.await("the server answers at "+address+" over "+network, func() error {
				_, _, err := (&dns.Client{Net: network}).Exchange(new(dns.Msg).SetQuestion(origin, dns.TypeSOA), address+":53")
				return err
			})
		}
	}
	answersAt(m.Addr)
	answersAt(strings.TrimSuffix(m.Addr, "0") + "5")
	if out, err := m.RunWithConfig("check", "--user", "root"); err != nil || !strings.Contains(out, "expects NAT") {
		t.Errorf("beside the running server, check gives %v and prints %q; want only a note about NAT", err, out)
	}

	// DHCP gives the machine another address.
	leased := strings.TrimSuffix(m.Addr, "10") + "77"
	m.Site.IP("address add "+leased+"/24 dev uplink", "route replace 10.0.0.0/8 via "+strings.TrimSuffix(m.Addr, "0")+" src "+leased)
	answersAt(leased)

	m.Site.IP("address add " + public + "/32 dev uplink")
	harness.MustRun(t, "ip", "route", "add", public, "via", m.Addr)
	answersAt(public)
	m.c.await("the server has followed both changes", func() error {
		if n := strings.Count(m.WholeLog(), "server-started"); n < 3 {
			return fmt.Errorf("it has started %d times", n)
		}
		return nil
	})
	answersAt(public)
	answersAt(m.Addr)
	if out, err := m.RunWithConfig("reload"); err != nil || strings.Contains(out, "restart") {
		t.Errorf("reload gives %v and prints %q, want no request for a restart", err, out)
	}
}
