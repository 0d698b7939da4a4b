package steertxt

import (
	"fmt"
	"strings"
	"testing"
)

// apex is cluster.example.
var apex = []byte("\x07cluster\x07example\x00")

// problemsOf parses a record of any kind.
func problemsOf(record, text string, o Origin) (problems []Problem) {
	switch record {
	case site:
		_, problems = ParseSite([]byte(text), o)
	case node:
		_, problems = ParseNode([]byte(text), o)
	case check:
		_, problems = ParseCheck([]byte(text), o)
	case steer:
		_, problems = ParseSteer([]byte(text), o)
	case siteMap:
		_, problems = ParseMap([]byte(text), o)
	case state:
		_, problems = ParseState([]byte(text), o)
	}
	return problems
}

// show formats problems, one per line.
func show(problems []Problem) string {
	var lines []string
	for _, p := range problems {
		line := fmt.Sprintf("%d %s: %s; %s", p.At, p.Tag, p.Text, p.Remedy)
		if p.Warning {
			line = "warning " + line
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

type problemCase struct{ text, want string }

func testProblems(t *testing.T, o Origin, cases []problemCase) {
	t.Helper()
	for _, c := range cases {
		record := strings.TrimLeft(c.text, " ")
		record = record[2:strings.IndexAny(record, "12;")]
		if got := show(problemsOf(record, c.text, o)); got != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.text, got, c.want)
		}
	}
}

func TestSiteProblems(t *testing.T) {
	testProblems(t, Origin{Apex: apex}, []problemCase{
		{
			`v=site1; nett=192.0.2.0/24`,
			`9 nett: unknown tag nett= in _site records; did you mean net=?`,
		},
		{
			`v=site1; check=web`,
			`9 check: unknown tag check= in _site records; check= belongs in a _steer record`,
		},
		{
			`v=site1; colour=red`,
			`9 colour: unknown tag colour= in _site records; remove the tag (a ";" in a value must be escaped as %3B); valid tags are v, net, at, subdivision, country, asn, continent, drain, capacity, fleet-capacity, name, check-port, check-host, check-path, must`,
		},
		{
			`v=site1; net`,
			`9 net: net= has no value; use net=192.0.2.0/24 (values: PREFIX), or remove the tag`,
		},
		{
			`v=site1; net=`,
			`9 net: net= has no value; use net=192.0.2.0/24 (values: PREFIX), or remove the tag`,
		},
		{
			`v=site1; at=1,2; at=3,4`,
			`17 at: at= appears twice; remove the duplicate`,
		},
		{
			`v=site1; net=192.0.2.1/24`,
			`13 net: 192.0.2.1/24 has host bits set; use 192.0.2.0/24`,
		},
		{
			`v=site1; net=192.0.2.1`,
			`13 net: "192.0.2.1" has no prefix length; use 192.0.2.1/32 for a single address`,
		},
		{
			`v=site1; net=2001:db8::1`,
			`13 net: "2001:db8::1" has no prefix length; use 2001:db8::1/128 for a single address`,
		},
		{
			`v=site1; net=192.0.2.0/33`,
			`13 net: "192.0.2.0/33" is not a valid network prefix; use CIDR notation, as in 192.0.2.0/24 or 2001:db8::/32`,
		},
		{
			`v=site1; net=192.0.2.0/24,198.51.100.0/24`,
			`13 net: net="192.0.2.0/24,198.51.100.0/24" has several values; use one net= for each, separated by ";"`,
		},
		{
			`v=site1; net=::ffff:192.0.2.0/120`,
			`13 net: "::ffff:192.0.2.0/120" is an IPv4 prefix in IPv6 form; use an IPv4 prefix`,
		},
		{
			`v=site1; net=192.0.2.0/24; net=192.0.2.0/24`,
			`31 net: net=192.0.2.0/24 appears twice; remove the duplicate`,
		},
		{
			`v=site1; at=51.51`,
			`12 at: at="51.51" is not a valid latitude,longitude pair; use positive degrees for north and east, as in at=51.51,-0.13`,
		},
		{
			`v=site1; at=north,2`,
			`12 at: "north" is not a valid latitude; use decimal degrees, as in 51.51 or -0.13`,
		},
		{
			`v=site1; at=1e1,2`,
			`12 at: "1e1" is not a valid latitude; use decimal degrees, as in 51.51 or -0.13`,
		},
		{
			`v=site1; at=NaN,Inf`,
			`12 at: "NaN" is not a valid latitude; use decimal degrees, as in 51.51 or -0.13
16 at: "Inf" is not a valid longitude; use decimal degrees, as in 51.51 or -0.13`,
		},
		{
			`v=site1; at=90.1,0`,
			`12 at: the latitude 90.1 is outside the range -90 to 90; put latitude (north) before longitude (east)`,
		},
		{
			`v=site1; at=51, -180.5`,
			`16 at: the longitude -180.5 is outside the range -180 to 180; put latitude (north) before longitude (east)`,
		},
		{
			`v=site1; country=USA`,
			`17 country: "USA" is not a valid country code; use a two-letter ISO 3166-1 code, as in US`,
		},
		{
			`v=site1; country=US,CA`,
			`17 country: country="US,CA" has several values; use one country= for each, separated by ";"`,
		},
		{
			`v=site1; country=UK`,
			`warning 17 country: unknown country code UK; use GB for the United Kingdom`,
		},
		{
			`v=site1; country=QQ`,
			`warning 17 country: unknown country code QQ; correct the code, unless your geolocation database uses it`,
		},
		{
			`v=site1; country=us; country=US`,
			`29 country: country=US appears twice; remove the duplicate`,
		},
		{
			`v=site1; subdivision=CA`,
			`21 subdivision: "CA" is not a valid subdivision code; use an ISO 3166-2 code, as in US-CA`,
		},
		{
			`v=site1; subdivision=US-CALI`,
			`21 subdivision: "US-CALI" is not a valid subdivision code; use an ISO 3166-2 code, as in US-CA`,
		},
		{
			`v=site1; subdivision=UK-ENG`,
			`warning 21 subdivision: unknown country code UK; use GB for the United Kingdom`,
		},
		{
			`v=site1; subdivision=US-CA; subdivision=us-ca`,
			`40 subdivision: subdivision=us-ca appears twice; remove the duplicate`,
		},
		{
			`v=site1; continent=EUROPE`,
			`19 continent: "EUROPE" is not a valid continent code; use AF, AN, AS, EU, NA, OC or SA`,
		},
		{
			`v=site1; continent=EU; continent=eu`,
			`33 continent: continent=eu appears twice; remove the duplicate`,
		},
		{
			`v=site1; asn=0`,
			`13 asn: "0" is not a valid AS number; use a number from 1 to 4294967295`,
		},
		{
			`v=site1; asn=ASX`,
			`13 asn: "ASX" is not a valid AS number; use a number from 1 to 4294967295`,
		},
		{
			`v=site1; asn=4294967296`,
			`13 asn: "4294967296" is not a valid AS number; use a number from 1 to 4294967295`,
		},
		{
			`v=site1; asn=64500; asn=AS64500`,
			`24 asn: asn=AS64500 appears twice; remove the duplicate`,
		},
		{
			`v=site1; drain=maybe`,
			`15 drain: drain="maybe" is not a valid value; valid values are yes, no`,
		},
		{
			`v=site1; drain=ye`,
			`15 drain: drain="ye" is not a valid value; did you mean yes? Valid values are yes, no`,
		},
		{
			`v=site1; capacity=0`,
			`18 capacity: capacity="0" is not a number from 1 to 1000000000; use a whole number, without a sign or unit`,
		},
		{
			`v=site1; capacity=10/s`,
			`18 capacity: capacity="10/s" is not a number from 1 to 1000000000; use a whole number, without a sign or unit`,
		},
		{
			`v=site1; net=192.0.2.0/24; !x=1`,
			`27 : "!x" is not a valid tag; use key=value pairs separated by ";", and escape a ";" in a value as %3B`,
		},
		{
			`v=site1; must=country`,
			`warning 14 must: must= lists country=, which the record does not have; add the tag, or remove it from must=`,
		},
		{
			`v=site1; must=net,colour; net=192.0.2.0/24`,
			`18 must: unknown tag colour= in _site records; remove the tag (a ";" in a value must be escaped as %3B); valid tags are v, net, at, subdivision, country, asn, continent, drain, capacity, fleet-capacity, name, check-port, check-host, check-path, must`,
		},
		{
			`v=site1; must=at,,at; at=1,2`,
			`17 must: "" is not a valid tag name; list tag names separated by commas
18 must: at is listed twice; remove the duplicate`,
		},
		{
			`v=site1; must=at,at; at=1,2`,
			`17 must: at is listed twice; remove the duplicate`,
		},
	})
}

func TestLenientProblems(t *testing.T) {
	testProblems(t, Origin{Apex: apex, Lenient: true}, []problemCase{
		{
			`v=site1; colour=red`,
			`warning 9 colour: unknown tag colour= is ignored; use a geodns version that supports it, or remove the tag`,
		},
		{
			`v=site1; colour=red; must=colour`,
			`9 colour: unknown tag colour= in _site records is required by must=; remove the tag (a ";" in a value must be escaped as %3B); valid tags are v, net, at, subdivision, country, asn, continent, drain, capacity, fleet-capacity, name, check-port, check-host, check-path, must`,
		},
		{
			`v=site1; must=colour`,
			`warning 14 must: unknown tag colour= in _site records; remove the tag (a ";" in a value must be escaped as %3B); valid tags are v, net, at, subdivision, country, asn, continent, drain, capacity, fleet-capacity, name, check-port, check-host, check-path, must`,
		},
		{
			`v=site1; net=1`,
			`13 net: "1" is not a valid network prefix; use CIDR notation, as in 192.0.2.0/24 or 2001:db8::/32`,
		},
	})
}

func TestNodeProblems(t *testing.T) {
	testProblems(t, Origin{Apex: apex}, []problemCase{
		{
			`v=node2`,
			`0 addr: the _node record has no addr=; add addr=192.0.2.10 (values: ADDRESS), or target= for a host`,
		},
		{
			`v=node2; addr=192.0.2`,
			`14 addr: "192.0.2" is not a valid IP address; use an IPv4 or IPv6 address, as in 192.0.2.1 or 2001:db8::1`,
		},
		{
			`v=node2; addr=0.0.0.0`,
			`14 addr: 0.0.0.0 is not a host address; use a unicast address`,
		},
		{
			`v=node2; addr=255.255.255.255`,
			`14 addr: 255.255.255.255 is not a host address; use a unicast address`,
		},
		{
			`v=node2; addr=224.0.0.1`,
			`14 addr: 224.0.0.1 is not a host address; use a unicast address`,
		},
		{
			`v=node2; addr=fe80::1%eth0`,
			`14 addr: the address "fe80::1%eth0" has an IPv6 zone ID; remove the % suffix`,
		},
		{
			`v=node2; addr=::ffff:192.0.2.1`,
			`14 addr: "::ffff:192.0.2.1" is an IPv4 address in IPv6 form; use 192.0.2.1`,
		},
		{
			`v=node2; addr=192.0.2.1; addr=192.0.2.1`,
			`30 addr: addr=192.0.2.1 appears twice; remove the duplicate`,
		},
		{
			`v=node2; addr=192.0.2.1; probe=10.0.0.1; probe=10.0.0.1`,
			`47 probe: probe=10.0.0.1 appears twice; remove the duplicate`,
		},
		{
			`v=node2; addr=192.0.2.1; need=1`,
			`30 need: need= requires probe=; add probe= addresses, or remove need=`,
		},
		{
			`v=node2; need=2; addr=192.0.2.1; probe=10.0.0.1`,
			`14 need: need=2 exceeds the number of probe= addresses (1); lower need=, or add probe= addresses`,
		},
		{
			`v=node2; addr=192.0.2.1; probe=10.0.0.1; need=0`,
			`46 need: need="0" is not a number from 1 to 65535; use a whole number, without a sign or unit`,
		},
		{
			`v=node2; addr=192.0.2.1; weight=65536`,
			`32 weight: weight="65536" is not a number from 0 to 65535; use a whole number, without a sign or unit`,
		},
		{
			`v=node2; addr=192.0.2.1; weight=-1`,
			`32 weight: weight="-1" is not a number from 0 to 65535; use a whole number, without a sign or unit`,
		},
		{
			`v=node2; addr=192.0.2.1,192.0.2.2`,
			`14 addr: addr="192.0.2.1,192.0.2.2" has several values; use one addr= for each, separated by ";"`,
		},
		{
			`v=node2; addr=192.0.2.1; site=lon._site`,
			`30 site: "lon._site" is not a valid site, node or check name; use the single label before _site, _node or _check (letters, digits, hyphens and underscores only)`,
		},
		{
			`v=node2; addr=192.0.2.1; net=192.0.2.0/24`,
			`25 net: unknown tag net= in _node records; net= belongs in a _site record`,
		},
	})
}
