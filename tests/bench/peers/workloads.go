//go:build linux

package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/miekg/dns"
)

// The workloads over UDP. Queries come from random public addresses.
const (
	plain   = "plain"   // 90 % addresses of 10,000 hosts, 5 % NXDOMAIN, 5 % MX
	geo     = "geo"     // 200 names, each with the nearest of 4 sites
	subnets = "subnets" // geo, with a client subnet in each query
	mapped  = "mapped"  // the same names, with a site for each continent
	signed  = "signed"  // plain, with DO, from a zone that is signed with ECDSA and NSEC
	single  = "single"  // plain, one query at a time at everyday.Rate; geodns has the settings of geodns init
	small   = "small"   // addresses of 1,000 hosts, drawn uniformly
	large   = "large"   // the same with 10,000,000 hosts
)

func workloadNames() []string {
	return []string{plain, geo, subnets, mapped, signed, single, tcpKept, tcpPipelined, tcpFresh, tlsKept}
}

// comparesCPU reports whether a workload overloads no server, so that its rates are per second of CPU time.
func comparesCPU(workload string) bool { return workload == single || overStream(workload) }

func steered(workload string) bool {
	return workload == geo || workload == subnets || workload == mapped
}

// drawnNames returns the number of hosts from which the generator draws each query's name, or 0 if the
// queries are fixed. Fixed queries are too few to cover a large zone.
func drawnNames(workload string) int { return map[string]int{small: 1000, large: 10_000_000}[workload] }

// drawnZone returns the records of those hosts.
func drawnZone(workload string) string {
	var z strings.Builder
	for i := range drawnNames(workload) {
		fmt.Fprintf(&z, "%0*d A 10.%d.%d.%d\n", nameDigits, i, i>>16, i>>8&255, i&255)
	}
	return z.String()
}

const (
	origin       = "bench.example"
	hosts        = 10_000
	steeredNames = 200
	nameDigits   = 7
)

// site has two nodes, at net.1 and net.2.
type site struct {
	name, net, continent, country string
	latitude, longitude           float64
}

var sites = []site{
	{"fra", "192.0.2", "EU", "DE", 50.1, 8.7},
	{"iad", "198.51.100", "NA", "US", 39, -77.5},
	{"nrt", "203.0.113", "AS", "JP", 35.8, 140.4},
	{"syd", "198.18.0", "OC", "AU", -33.9, 151.2},
}

// publicAddress returns a random address outside the large reserved ranges.
func publicAddress(r *rand.Rand) net.IP {
	for {
		ip := binary.BigEndian.AppendUint32(nil, r.Uint32())
		if ip[0] < 224 && !slices.Contains([]byte{0, 10, 100, 127, 169, 172, 192, 198, 203}, ip[0]) {
			return ip
		}
	}
}

// frames returns a workload's queries as Ethernet frames. They are the same for every server.
func frames(workload string) [][]byte {
	r, be := rand.New(rand.NewPCG(1, 2)), binary.BigEndian
	mac, _ := net.ParseMAC(hardwareAddress)
	list := make([][]byte, queryCount)
	all := make([]byte, 0, queryCount*128) // contiguous, so that reading it costs the generator little
	for id := range list {
		name, kind := fmt.Sprintf("host%d.", r.IntN(hosts)), dns.TypeA
		switch draw := r.IntN(20); {
		case steered(workload):
			name = fmt.Sprintf("www%d.", r.IntN(steeredNames))
		case drawnNames(workload) > 0:
			name = strings.Repeat("0", nameDigits) + "."
		case draw == 0:
			name = "no" + name
		case draw == 1:
			name, kind = "", dns.TypeMX
		}
		m := &dns.Msg{MsgHdr: dns.MsgHdr{Id: uint16(id)}, Question: []dns.Question{{Name: name + origin + ".", Qtype: kind, Qclass: dns.ClassINET}}}
		switch workload {
		case signed:
			m.SetEdns0(1232, true)
		case subnets:
			m.SetEdns0(1232, false).IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: publicAddress(r)}}
		}
		msg, _ := m.Pack()
		ip := slices.Concat[[]byte](be.AppendUint16([]byte{0x45, 0}, uint16(28+len(msg))), []byte{0, 0, 0, 0, 64, 17, 0, 0}, publicAddress(r), net.ParseIP(serverIP).To4())
		sum := 0
		for word := range slices.Chunk(ip, 2) {
			sum += int(be.Uint16(word))
		}
		be.PutUint16(ip[10:], ^uint16((sum-1)%0xffff+1))
		// There is no UDP checksum: a card would verify it at no cost to the server.
		udp := be.AppendUint64(nil, uint64(1024+r.IntN(60000))<<48|53<<32|uint64(8+len(msg))<<16)
		start := len(all)
		all = append(all, slices.Concat[[]byte](mac, mac, []byte{8, 0}, ip, udp, msg)...)
		list[id] = all[start:]
	}
	return list
}

// plainZone returns the records that every server gets.
func plainZone(hosts int) string {
	var z strings.Builder
	z.WriteString("$ORIGIN " + origin + ".\n$TTL 300\n@ SOA ns1 hostmaster 1 3600 600 604800 300\n")
	for i := 1; i <= 2; i++ {
		fmt.Fprintf(&z, "@ NS ns%d\nns%[1]d A 192.0.2.5%[1]d\n@ MX %[1]d0 mx%[1]d\nmx%[1]d A 192.0.2.2%[1]d\n", i)
	}
	for i := range hosts {
		fmt.Fprintf(&z, "host%d A 198.19.%d.%d\n", i, i/256, i%256)
	}
	return z.String()
}

// writeData prepares the signed zone and the database, if a workload needs them.
func (b *bench) writeData() error {
	if slices.Contains(b.workloads, signed) {
		sign := exec.Command("sh", "-c", "dnssec-keygen -q -a ECDSAP256SHA256 -f KSK $0 && dnssec-signzone -q -S -z -O full -o $0 -f signed plain", origin)
		sign.Dir = b.dir
		if err := errors.Join(os.WriteFile(filepath.Join(b.dir, "plain"), []byte(plainZone(hosts)), 0o644), execute(sign)); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(b.workloads, steered) {
		return nil
	}
	read := generateDatabase
	if b.database != "" {
		read = func() ([]byte, error) { return os.ReadFile(b.database) }
	}
	content, err := read()
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(b.dir, "city.mmdb"), content, 0o644)
}

// generateDatabase returns a database that puts random networks in 5,000 cities around the sites.
func generateDatabase() ([]byte, error) {
	const networks = 300_000
	r := rand.New(rand.NewPCG(3, 4))
	cities := make([]mmdbtype.Map, 5000)
	for i := range cities {
		s := sites[i%len(sites)]
		cities[i] = mmdbtype.Map{
			"continent": mmdbtype.Map{"code": mmdbtype.String(s.continent)},
			"country":   mmdbtype.Map{"iso_code": mmdbtype.String(s.country)},
			"location":  mmdbtype.Map{"latitude": mmdbtype.Float64(s.latitude + 20*r.Float64() - 10), "longitude": mmdbtype.Float64(s.longitude + 40*r.Float64() - 20)},
		}
	}
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "GeoIP2-City", Description: map[string]string{"en": "generated"}, IncludeReservedNetworks: true})
	// Shorter prefixes come first, and cover nearly everything.
	for i := 0; i < networks && err == nil; i++ {
		mask := net.CIDRMask(12+i*13/networks, 32)
		err = tree.Insert(&net.IPNet{IP: publicAddress(r).Mask(mask), Mask: mask}, cities[r.IntN(len(cities))])
	}
	var file bytes.Buffer
	if err == nil {
		_, err = tree.WriteTo(&file)
	}
	return file.Bytes(), err
}
