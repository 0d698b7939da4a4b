package resolver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnssec"
	"geodns/internal/resolver"
	"geodns/internal/steer/sigtables"
	"geodns/tests/harness/zonegen"
)

// manySRV returns a zone whose host i has the address 10.S.0.i, where S is i modulo 2.
func manySRV(t *testing.T, hosts int, more string) *plainZone {
	text := `c._check TXT "v=check2; type=tcp; port=5060"` + "\n" + `_sip._udp._steer TXT "v=steer2; type=SRV; check=c"` + "\n" + more
	for i := 1; i <= hosts; i++ {
		text += fmt.Sprintf("_sip._udp SRV 10 10 5060 h%d\nh%[1]d A 10.%d.0.%[1]d\n", i, i%2)
	}
	return parsed(t, "example.", text)
}

func TestLargeSignedSetLeavesOutHosts(t *testing.T) {
	const sites = `even._site TXT "v=site1; net=10.0.0.0/16"` + "\n" + `odd._site TXT "v=site1; net=10.1.0.0/16"` + "\n"
	var drained string
	for _, i := range []int{2, 4, 6, 8} {
		drained += fmt.Sprintf("n%d._node TXT \"v=node2; addr=10.0.0.%[1]d; drain=yes\"\n", i)
	}
	for _, tt := range []struct {
		name, more string
		hosts      int
		down       []string // prefixes of addresses with a final dot
		want       int
	}{
		{name: "all up", hosts: 9, want: 9},
		{name: "all down", hosts: 9, down: []string{"10."}, want: 9},
		{name: "one of 9", hosts: 9, down: []string{"10.1.0.9."}, want: 8},
		{name: "three of 9", hosts: 9, down: []string{"10.1.0.1.", "10.0.0.2.", "10.1.0.9."}, want: 6},
		{name: "four of 9", hosts: 9, down: []string{"10.1.0.1.", "10.0.0.2.", "10.1.0.3.", "10.1.0.9."}, want: 6},
		{name: "two of 17", hosts: 17, down: []string{"10.1.0.1.", "10.1.0.17."}, want: 15},
		{name: "a host with two ports", hosts: 40, more: "_sip._udp SRV 10 10 5061 h1\n", down: []string{"10.1.0.1."}, want: 39},
		{name: "a site", hosts: 40, more: sites, down: []string{"10.0."}, want: 20},
		{name: "a site and a host", hosts: 12, more: sites, down: []string{"10.0.", "10.1.0.1."}, want: 5},
		{name: "permanent drains and a host", hosts: 12, more: drained, down: []string{"10.1.0.1."}, want: 7},
		{name: "too many machines", hosts: 160, down: []string{"10.1.0.1."}, want: 160},
	} {
		s := newSigning(t, manySRV(t, tt.hosts, tt.more), steeredSnapshot(t, 1))
		isDown := func(addr string) bool {
			return slices.ContainsFunc(tt.down, func(prefix string) bool { return strings.HasPrefix(addr+".", prefix) })
		}
		q := question("_sip._udp.example.", dns.TypeSRV, dns.ClassINET, 1232, true)
		in := resolver.Request{TCP: true, Now: uint32(signedAt.Unix())}
		unsigned, _ := pathOf(t, s.plain, isDown).ask(t, q, in)
		p := pathOf(t, s.compile(rebuilt(t, s.signed.Zone())), isDown) // as on a secondary
		r, _ := p.ask(t, q, in)
		got := lines(zonegen.Only(r.Answer, dns.TypeSRV))
		isMissing := func(line string) bool { return !slices.Contains(got, line) }
		if len(got) != tt.want || slices.ContainsFunc(lines(unsigned.Answer), isMissing) {
			t.Errorf("%s: got %q, want %d records with all live hosts", tt.name, got, tt.want)
		}
		if err := s.validator.Validate(r, map[string]int{}); err != nil || p.resolver.TableMissing {
			t.Errorf("%s: got the validation error %v, and a missing table: %t; want neither", tt.name, err, p.resolver.TableMissing)
		}
		req, _ := q.Pack()
		if allocs := testing.AllocsPerRun(10, func() { p.answer(req, in) }); allocs != 0 {
			t.Errorf("%s: %v allocations, want none", tt.name, allocs)
		}
		isNoted := len(sigtables.Notes(s.plain, dnssec.MaxGroup)) > 0
		if want := tt.hosts == 160; isNoted != want {
			t.Errorf("%s: geodns check warns: %t, want %t", tt.name, isNoted, want)
		}
	}
}

func TestExpiredPartGivesWholeSet(t *testing.T) {
	s := newSigning(t, manySRV(t, 9, ""), steeredSnapshot(t, 1))
	p := pathOf(t, s.signed, func(addr string) bool { return addr == "10.1.0.1" })
	late := resolver.Request{TCP: true, Now: uint32(signedAt.Add(60 * 24 * time.Hour).Unix())}
	r, _ := p.ask(t, question("_sip._udp.example.", dns.TypeSRV, dns.ClassINET, 1232, true), late)
	if got := len(zonegen.Only(r.Answer, dns.TypeSRV)); got != 9 || !p.resolver.TableMissing {
		t.Errorf("got %d records, and a missing table: %t; want 9 and true", got, p.resolver.TableMissing)
	}
}
