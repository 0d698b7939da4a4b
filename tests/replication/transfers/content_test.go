package transfers

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// secrets holds the test client's TSIG keys.
var secrets = map[string]string{keyName: secret, updName: updKey}

// content holds a server's copy of a zone as text records, without the SOA.
type content struct {
	serial  uint32
	records map[string]bool
}

// canonical formats a record for comparison.
func canonical(rr dns.RR) string {
	fields := strings.Fields(rr.String())
	fields[0] = strings.ToLower(fields[0])
	if fields[2] == "CLASS1" {
		fields[2] = "IN" // unknown types are printed with CLASS1
	}
	return strings.Join(fields, " ")
}

// askForAll makes a request like that of a geodns secondary, which gets the hidden records, and changes even after a crash.
func askForAll(m *dns.Msg) *dns.Msg {
	m.SetEdns0(1232, false).IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: 65300}}
	return m
}

// hiddenRecord matches the text of a record that only geodns may get.
var hiddenRecord = regexp.MustCompile(`^(\S*\.)?_(site|node|check|steer|state|sigs)\.|"v=map\d`)

// expectedAt returns the part of a zone's records that a server must have.
func expectedAt(s *server, all map[string]bool) map[string]bool {
	part := maps.Clone(all)
	if s.kind != harness.Geodns && !s.hasFiles {
		maps.DeleteFunc(part, func(text string, _ bool) bool { return hiddenRecord.MatchString(text) })
	}
	return part
}

// publicTransfer returns the records of an AXFR as other software requests it.
func publicTransfer(at, zone string) ([]dns.RR, error) {
	return transfer(at, new(dns.Msg).SetAxfr(zone))
}

// transfer returns the records in the response to an AXFR or IXFR request.
func transfer(at string, m *dns.Msg) (list []dns.RR, err error) {
	m.SetTsig(keyName, dns.HmacSHA256, 300, time.Now().Unix())
	dialer := &net.Dialer{Timeout: 5 * time.Second, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 9)}} // BIND is at 127.0.0.1
	conn, err := dialer.Dial("tcp", at)
	if err != nil {
		return nil, err
	}
	tr := &dns.Transfer{Conn: &dns.Conn{Conn: conn}, TsigSecret: secrets, ReadTimeout: 10 * time.Second}
	defer tr.Close()
	envelopes, err := tr.In(m, at)
	if err != nil {
		return nil, err
	}
	for e := range envelopes {
		if e.Error != nil {
			err = e.Error
		}
		list = append(list, e.RR...)
	}
	return list, err
}

// axfr fetches a server's version of a zone.
func axfr(at, zone string) (*content, error) {
	list, err := transfer(at, askForAll(new(dns.Msg).SetAxfr(zone)))
	if err != nil {
		return nil, err
	}
	return wholeOf(list)
}

// wholeOf builds a zone's content from an AXFR response.
func wholeOf(list []dns.RR) (*content, error) {
	if len(list) < 2 {
		return nil, fmt.Errorf("a transfer of %d records", len(list))
	}
	first, ok := list[0].(*dns.SOA)
	last, ok2 := list[len(list)-1].(*dns.SOA)
	if !ok || !ok2 || canonical(first) != canonical(last) {
		return nil, errors.New("the transfer is not between two equal SOA records")
	}
	c := &content{serial: first.Serial, records: map[string]bool{}}
	for _, rr := range list[1 : len(list)-1] {
		text := canonical(rr)
		if c.records[text] {
			return nil, fmt.Errorf("%s came twice", text)
		}
		c.records[text] = true
	}
	return c, nil
}

// replay updates c by IXFR (RFC 1995 4). Deleted records must exist, and added ones must not.
// incremental is false if the server sent the full zone.
func (c *content) replay(at, zone string) (incremental bool, err error) {
	list, err := transfer(at, askForAll(new(dns.Msg).SetIxfr(zone, c.serial, "ns1."+zone, "hostmaster."+zone)))
	if err != nil {
		return false, err
	}
	newest, ok := list[0].(*dns.SOA)
	switch {
	case !ok:
		return false, errors.New("an IXFR without SOA")
	case len(list) == 1:
		if newest.Serial != c.serial {
			return false, fmt.Errorf("one SOA with %d for somebody with %d", newest.Serial, c.serial)
		}
		return true, nil
	}
	if _, ok := list[1].(*dns.SOA); !ok {
		whole, err := wholeOf(list)
		if err == nil {
			*c = *whole
		}
		return false, err
	}
	return true, c.apply(list[1:len(list)-1], newest.Serial)
}

func (c *content) apply(list []dns.RR, newest uint32) error {
	adding := true
	for _, rr := range list {
		if soa, ok := rr.(*dns.SOA); ok {
			adding = !adding
			if !adding && soa.Serial != c.serial {
				return fmt.Errorf("a change from %d behind %d", soa.Serial, c.serial)
			}
			c.serial = soa.Serial
			continue
		}
		text := canonical(rr)
		if c.records[text] == adding {
			return fmt.Errorf("up to %d: adding=%t, and it was there=%t: %s", c.serial, adding, c.records[text], text)
		}
		if adding {
			c.records[text] = true
		} else {
			delete(c.records, text)
		}
	}
	if !adding || c.serial != newest {
		return fmt.Errorf("the changes lead to %d, not to %d", c.serial, newest)
	}
	return nil
}

// differences describes how got differs from want, or returns "" if they are equal.
func differences(want, got map[string]bool) string {
	var lines []string
	for text := range want {
		if !got[text] {
			lines = append(lines, "missing: "+text)
		}
	}
	for text := range got {
		if !want[text] {
			lines = append(lines, "too much: "+text)
		}
	}
	slices.Sort(lines)
	if len(lines) > 20 {
		lines = append(lines[:20], fmt.Sprintf("and %d more", len(lines)-20))
	}
	return strings.Join(lines, "\n")
}

// has checks and returns a server's copy of a zone. Third-party servers get retries, because NSD
// can send truncated or inconsistent transfers while it replaces its processes.
func has(t *testing.T, s *server, zone string, want map[string]bool) *content {
	t.Helper()
	var limit time.Duration
	if s.kind != harness.Geodns {
		limit = 5 * time.Second
	}
	var c *content
	if err := harness.Retry(limit, 50*time.Millisecond, func() (err error) {
		if c, err = axfr(s.at(), zone); err != nil {
			return fmt.Errorf("AXFR of %s from %s (%s): %w", zone, s.kind, s.addr(), err)
		}
		if d := differences(expectedAt(s, want), c.records); d != "" {
			return fmt.Errorf("%s at %s (%s), serial %d:\n%s", zone, s.kind, s.addr(), c.serial, d)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	return c
}

// serialOf queries a zone's serial. It returns 0 if the zone is not served.
func serialOf(at, zone string) uint32 {
	client := &dns.Client{Timeout: time.Second}
	m := new(dns.Msg).SetQuestion(zone, dns.TypeSOA)
	m.RecursionDesired = false
	r, _, err := client.Exchange(m, at)
	for range 2 { // a datagram may be lost
		if err != nil {
			r, _, err = client.Exchange(m, at)
		}
	}
	if err != nil || r.Rcode != dns.RcodeSuccess || len(r.Answer) == 0 {
		return 0
	}
	if soa, ok := r.Answer[0].(*dns.SOA); ok {
		return soa.Serial
	}
	return 0
}

// reaches waits until a server has a version of a zone, or a newer one, and returns its serial.
func reaches(t *testing.T, s *server, zone string, serial uint32) (have uint32) {
	t.Helper()
	until(t, fmt.Sprintf("%s (%s) has serial %d of %s", s.kind, s.addr(), serial, zone), func() bool {
		have = serialOf(s.at(), zone)
		return have != 0 && int32(have-serial) >= 0
	}, s.log)
	return have
}

// dialFrom returns a UDP dialer with the given source address.
func dialFrom(addr string) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(addr)}, Timeout: 5 * time.Second}
}
