package config

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/miekg/dns"

	"geodns/internal/base/bulkinput"
)

const (
	// FleetKeySize is the size of a fleet key in bytes.
	FleetKeySize = 32
	// MaxFleetKeys is enough for a rotation. Every junk packet costs one decryption per key.
	MaxFleetKeys = 4
	// maxFleetName keeps a server's name from crowding the verdicts out of a packet.
	maxFleetName = 128
	fleetPort    = 7946
)

// Fleet holds the "fleet" section: the name servers that share verdicts, load and status.
type Fleet struct {
	// Listen is the UDP and TCP address for other servers; the zero value disables the fleet
	// (listen: "").
	Listen netip.AddrPort
	// Advertise is the address at which other servers reach this one, if it is not Listen
	// (advertise: "").
	Advertise netip.AddrPort
	// Join lists other servers as IP:PORT or HOST:PORT. It may include this one (join: []).
	Join    []string
	KeyFile string // the file that holds Keys (key-file: "")
	// Keys all decrypt, and the first one encrypts.
	Keys []Secret
	// Servers lists all name servers, if they share this file (servers: []).
	Servers []Member
	Etcd    Etcd
	// RelayCommands lets a secondary pass commands such as geodns drain to the primary (relay-commands: true).
	RelayCommands bool
	Membership
}

// Enabled reports whether this server belongs to a fleet.
func (f *Fleet) Enabled() bool { return f.Listen.IsValid() }

// Address returns the address at which other servers reach this one.
func (f *Fleet) Address() netip.AddrPort { return cmp.Or(f.Advertise, f.Listen) }

// CountServers returns how many name servers there can be, including this one. Without fleet.servers, any number can join.
func (f *Fleet) CountServers() int {
	if len(f.Servers) == 0 && f.Enabled() {
		return math.MaxInt
	}
	return max(1, len(f.Servers))
}

func fleetSection(f *Fleet) field {
	keys := reread(path("key-file", &f.KeyFile, true))
	keys.value = &f.Keys // compare the keys, not the path, so that a reload detects an edited file
	return section("fleet",
		atStart(optionalAddress("listen", &f.Listen, fleetPort)),
		atStart(optionalAddress("advertise", &f.Advertise, fleetPort)),
		listOf("join", &f.Join, `["198.51.100.53:7946", "ns3.example.org:7946"]`, fleetPeer),
		keys,
		members("servers", &f.Servers),
		boolean("relay-commands", &f.RelayCommands),
		etcdSection(&f.Etcd),
	)
}

// fleetPeer parses n as IP:PORT or HOST:PORT.
func fleetPeer(r *reader, key string, n ast.Node) (string, bool) {
	if s, ok := n.(*ast.StringNode); ok {
		host, port, _ := net.SplitHostPort(s.Value)
		if number, err := strconv.ParseUint(port, 10, 16); isPeerName(host) && err == nil && number > 0 {
			return s.Value, true
		}
		if isPeerName(s.Value) {
			r.fail(key, n, "%s has no port; use %s:%d", quote(s.Value), s.Value, fleetPort)
			return "", false
		}
	}
	a, ok := r.address(key, n, fleetPort)
	return a.String(), ok
}

// isPeerName reports whether s is a host name, and not an attempt at an address.
func isPeerName(s string) bool {
	_, valid := dns.IsDomainName(s)
	return valid && strings.Trim(s, "0123456789.*") != "" &&
		!strings.ContainsFunc(s, func(c rune) bool { return c <= ' ' || c > '~' || c == ':' || c == '/' })
}

// warnUnreachablePeers warns of the first entry of join that no firewall rule can make work.
func warnUnreachablePeers(r *reader, f *Fleet) {
	own := f.Address()
	for i, entry := range f.Join {
		switch a, err := netip.ParseAddrPort(entry); {
		case err != nil:
			continue
		case a.Addr().Is4() != own.Addr().Is4():
			r.warnKey(item("fleet.join", i), "%s cannot be in a fleet with %s; use either IPv4 or IPv6 for all servers", a, own)
		case own.Addr().IsLoopback() && !a.Addr().IsLoopback():
			r.warnKey(item("fleet.join", i), "%s cannot reach this server at %s; set fleet.listen to an address that it can reach", a, own)
		default:
			continue
		}
		return
	}
}

// checkFleet reports the keys that a fleet needs and lacks.
func checkFleet(r *reader, c *Config) {
	f := &c.Fleet
	checkEtcd(r, f)
	_, listed := r.places["fleet.servers"]
	if !f.Enabled() && !f.Listed() {
		if listed && len(r.errs) > 0 {
			return // the entries have errors
		}
		if !r.failed["fleet.listen"] && (len(f.Join) > 0 || f.KeyFile != "" || f.Advertise.IsValid()) {
			r.failKey("fleet", `listen is missing; add this server's own address, such as listen: "192.0.2.53:7946"`)
		}
		return
	}
	if f.KeyFile == "" && !r.failed["fleet.key-file"] {
		r.failKey("fleet",
			`key-file is missing; run "geodns fleet keygen > fleet.key", copy the file to every server and add key-file: fleet.key`)
	}
	if f.Listed() {
		checkServers(r, c)
		return
	}
	if c.Site == "" && !r.failed["site"] {
		r.failKey("fleet", "each site has one vote, so this server needs a site; add a top-level key such as site: lon")
	}
	if f.Address().Addr().IsUnspecified() && !r.failed["fleet.advertise"] {
		r.failKey("fleet.listen", "other servers cannot reach %s; use this server's own address, or set it as fleet.advertise", f.Address())
	}
	warnUnreachablePeers(r, f)
	if len(c.ServerName()) > maxFleetName {
		r.failKey("fleet", "this server's name is longer than %d characters; set a shorter identity.id-server", maxFleetName)
	}
}

// NewFleetKey returns a random key, as a line of fleet.key-file.
func NewFleetKey() string {
	key := make([]byte, FleetKeySize)
	_, _ = rand.Read(key) // it never fails
	return base64.StdEncoding.EncodeToString(key)
}

// fleetKeyRemedy never suggests a new key, with which a member would be cut off from the others.
const fleetKeyRemedy = "copy the key file from another member of the fleet, or from the clone in which geodns init wrote it"

func readFleetKeys(r *reader, f *Fleet) {
	const key = "fleet.key-file"
	if isSealedFile(f.KeyFile) {
		r.failKey(key, "%s is sealed, but the key that opens sealed files must be plain; %s", f.KeyFile, fleetKeyRemedy)
		return
	}
	data, ok := r.secretFile(key, f.KeyFile, fleetKeyRemedy)
	if !ok {
		return
	}
	var err error
	if f.Keys, err = ParseFleetKeys(f.KeyFile, data); err != nil {
		r.failKey(key, "%v", err)
	}
}

// ReadFleetKeys reads a fleet's key file without a configuration.
func ReadFleetKeys(file string) ([]Secret, error) {
	data, err := readSmallFile(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, fileError(err, "file not found; "+fleetKeyRemedy))
	}
	return ParseFleetKeys(file, bulkinput.Decode(data))
}

// ParseFleetKeys parses a key file in UTF-8, which has one key per line. Its errors quote nothing.
func ParseFleetKeys(file string, data []byte) (keys []Secret, err error) {
	for number, line := range contentLines(data) {
		secret, err := base64.StdEncoding.DecodeString(line)
		switch {
		case strings.Contains(line, "\x00"):
			return nil, fmt.Errorf("%s is binary, or mixes UTF-16 with other text; save it as UTF-8", file)
		case err != nil || len(secret) != FleetKeySize:
			return nil, fmt.Errorf("%s:%d: expected %d bytes in base64; %s", file, number, FleetKeySize, fleetKeyRemedy)
		}
		keys = append(keys, newSecret(secret))
	}
	if n := len(keys); n < 1 || n > MaxFleetKeys {
		return nil, fmt.Errorf("%s has %d keys; expected one, or up to %d during a rotation; %s", file, n, MaxFleetKeys, fleetKeyRemedy)
	}
	return keys, nil
}
