//go:build linux

package main

import (
	"fmt"
	"strings"
)

const (
	mainZone = "z0.example."
	// The name server has a loopback address, because geodns queries the name servers of signed zones.
	zoneHead = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 127.0.0.1\n"
	// smallZone has ten records.
	smallZone = zoneHead + `@ MX 10 mail
mail A 192.0.2.25
mail AAAA 2001:db8::25
www A 192.0.2.1
www A 192.0.2.2
www AAAA 2001:db8::1
ftp CNAME www
`
	sites = `lon._site TXT "v=site1; net=127.1.0.0/16; at=51,0"
nyc._site TXT "v=site1; net=127.2.0.0/16; at=40,-74"
`
)

func zoneName(i int) string { return fmt.Sprintf("z%d.example.", i) }

// served returns the question that shows that a zone is served.
func served(zone string) question { return question{name: "ns1." + zone, address: "127.0.0.1"} }

// allSigned returns the questions that show that n zones are signed.
func allSigned(n int) []question {
	questions := make([]question, n)
	for i := range questions {
		questions[i] = served(zoneName(i))
		questions[i].signed = true
	}
	return questions
}

// repeat joins n pieces of a zone file.
func repeat(n int, piece func(i int) string) string {
	var text strings.Builder
	for i := range n {
		text.WriteString(piece(i))
	}
	return text.String()
}

// hostName gives all hosts names of the same length.
func hostName(i int) string { return fmt.Sprintf("h%06d", i) }

func hosts(n int) string {
	return zoneHead + repeat(n, func(i int) string { return fmt.Sprintf("%s A 10.%d.%d.%d\n", hostName(i), i>>16, i>>8&255, i&255) })
}

// failoverName returns the records of a name that fails over between two of 200 nodes.
func failoverName(name string, i int, tags string) string {
	return fmt.Sprintf("%s A 127.1.0.%d\n A 127.2.0.%[2]d\n%[1]s._steer TXT \"v=steer1; policy=failover; order=lon,nyc; %[3]s\"\n", name, 1+i%100, tags)
}

func (s *side) writeZones(n int, text string) {
	for i := range n {
		s.write(s.zoneFile(zoneName(i)), text)
	}
}

// checkedSites returns two sites, and the check "up", which always passes.
func (s *side) checkedSites() string {
	node := s.startNode("0.0.0.0", newPort(), answerHTTP)
	return sites + fmt.Sprintf("up._check TXT \"v=check1; type=tcp; port=%d; every=10m\"\n", node.port)
}

// writeSteeredZones writes zones that each have a failover, and share the sites of another zone.
func (s *side) writeSteeredZones(n int) {
	s.write(s.zoneFile("sites.example."), zoneHead+s.checkedSites())
	for i := range n {
		s.write(s.zoneFile(zoneName(i)), zoneHead+failoverName("steered0", i, "with=sites.example.; check=up"))
	}
}
