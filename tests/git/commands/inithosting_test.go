package commands

import "testing"

func TestInitGivesMail(t *testing.T) {
	term := inClone(t)
	term.Expect(initClone+"> ../steps; git add .", "")
	for records, want := range map[string]string{
		`@ MX 10 mx1\n@ MX 20 mx2\nmx1 A 192.0.2.25\nmx2 A 192.0.2.26\n@ TXT "v=spf1 ip4:192.0.2.25 ~all"`: `@ MX 10 mx1.example.org.
			@ MX 20 mx2.example.org.
			@ TXT "v=spf1 include:example.org ~all"
			_steer TXT "v=steer2; type=MX; check=smtp; with=example.org"`,
		`@ MX 10 mx1\n@ MX 20 mx2\nmx1 A 192.0.2.25\nmx2 A 192.0.2.26\n_steer TXT "v=steer2; type=MX; check=smtp; backup=delivers"`: `@ MX 10 mx1.example.org.
			@ MX 20 mx2.example.org.
			_steer TXT "v=steer2; type=MX; check=smtp; backup=delivers; with=example.org"`,
		`@ MX 10 mx1\nmx1 A 192.0.2.25\n@ TXT "token"`: "@ MX 10 mx1.example.org.",
		// A mail provider would bounce the mail of a domain that it does not know.
		`@ MX 10 example-org.provider.example.\n@ TXT "v=spf1 include:provider.example -all"`: "none",
	} {
		term.Expect("git clean -qf; git checkout -q zones; echo -e '"+records+"' >> zones/example.org.zone; geodns init shop.example > ../steps; "+
			passesReview+"; grep ' MX \\| TXT ' zones/shop.example.zone || echo none", want)
	}
}

func TestInitSharesInclude(t *testing.T) {
	term := inClone(t)
	const shown = "; " + passesReview + "; grep -v '^;\\|^\\$[OT]' zones/new.example.zone; grep '^web' ../steps"
	term.Expect(initClone+`> ../steps; mkdir zones/include
		echo 'office A 192.0.2.99' > zones/include/hosts.inc; echo '$INCLUDE include/hosts.inc' >> zones/example.org.zone
		printf '%s\n' '@ 30 ALIAS www.example.org.' 'www CNAME www.example.org.' > zones/include/customer.inc
		printf '%s\n' '$TTL 300' '@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60' '@ NS ns1.example.org.' \
			'@ NS ns.provider.example.' > zones/include/head.inc
		add() { printf '$INCLUDE include/%s.inc\n' "${@:2}" > zones/$1.example.zone; }
		add a head customer hosts; git add .`, "")

	// One zone is no pattern, and a file without web servers may hold anything.
	term.Expect("geodns init new.example > ../steps; grep -c INCLUDE zones/new.example.zone", "0")

	term.Expect("git clean -qf; add b head customer hosts; git add .; geodns init new.example > ../steps"+shown,
		`@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60
		@ NS ns1.example.org.
		@ NS ns.provider.example.
		$INCLUDE include/customer.inc
		web servers: those in zones/include/customer.inc`)
	term.Expect("git clean -qf; geodns init new.example 203.0.113.10 > ../steps; grep -c INCLUDE zones/new.example.zone", "0")

	term.Expect("git clean -qf; cat zones/include/{head,customer}.inc > zones/include/whole.inc; rm zones/include/head.inc; "+
		"add a whole; add b whole; geodns init new.example > ../steps"+shown, "$INCLUDE include/whole.inc\nweb servers: those in zones/include/whole.inc")
}

// hostCustomers defines "add NAME INCLUDE" and "own NAME", which write a zone with and without an include.
const hostCustomers = initClone + `> ../steps; mkdir zones/include
	printf '%s\n' '@ 30 ALIAS www.example.org.' 'www CNAME www.example.org.' '@ MX 10 www.example.org.' '@ TXT "v=spf1 mx -all"' > zones/include/customer.inc
	begin() { printf '%s\n' '$TTL 300' '@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60' '@ NS '{ns1,ns2}.example.org.; }
	add() { { begin; echo "\$INCLUDE include/$2.inc"; } > zones/$1.example.zone; }
	own() { { begin; echo 'www A 203.0.113.7'; } > zones/$1.example.zone; }
`

func TestInitIgnoresIncludeOfFewZones(t *testing.T) {
	term := inClone(t)
	const count = "; git add .; geodns init new.example > ../steps; grep -c INCLUDE zones/new.example.zone; git clean -qf"
	term.Expect(hostCustomers+"add a customer; add b customer; own c; own d"+count, "0")
	term.Expect("add c customer"+count, "1")
	// Zones without a web site, and subzones, are no customers.
	term.Expect("own lb.a; own lb.b; for n in e f; do begin > zones/$n.example.zone; done"+count, "1")
}

func TestInitPassesOverBrokenCustomer(t *testing.T) {
	term := inClone(t)
	term.Expect(hostCustomers+"for n in a b c d; do add $n customer; done; git add .", "")
	const initAfter = "git checkout -q zones; git clean -qf; try() { geodns init $1 2>&1 | grep -o 'warning: .*a.example.zone\\|nothing was written'; }; "
	term.Expect(initAfter+"echo 'x A y' >> zones/a.example.zone; try new.example; grep INCLUDE zones/new.example.zone",
		"warning: skipped the zone files with errors: zones/a.example.zone\n$INCLUDE include/customer.inc")

	// The new zone would need these files.
	term.Expect(initAfter+"echo 'x A y' >> zones/a.example.zone; try sub.a.example", "nothing was written")
	term.Expect(initAfter+"echo 'x A y' >> zones/include/customer.inc; try new.example", "nothing was written")
	term.Expect(initAfter+"own a; own b; own c; own d; echo 'x A y' >> zones/example.org.zone; try new.example", "nothing was written")
}

func TestInitGuardsSharedRecords(t *testing.T) {
	term := inClone(t)
	term.Expect(hostCustomers+"add a customer; add b customer; geodns init new.example > ../steps; git add .; "+passesReview, "")
	for line, want := range map[string]string{"ALIAS": "@ A", "CNAME": "www A", "MX": "@ MX", "spf1": "@ TXT"} {
		term.Expect("git checkout -q zones; sed -i /"+line+"/d zones/include/customer.inc; "+
			"geodns test 2>&1 | sed -n 's/.*new.example.expect.*failed: world \\(.*\\) never.*/\\1/p'", want)
	}

	// A shared include without IPv4 must not fail the new zone's test.
	term.Expect("git checkout -q zones; git rm -qf zones/new.*; echo 'six AAAA 2001:db8::1' >> zones/example.org.zone; "+
		"sed -i s/www.example/six.example/ zones/include/customer.inc; geodns init new.example > ../steps; "+
		"geodns test > ../log 2>&1 || cat ../log; grep -c AAAA zones/new.example.expect", "2")
}

// A customer's domain can expire or move away, so a new customer must not depend on it.
func TestInitTakesNothingFromACustomer(t *testing.T) {
	term := inClone(t)
	term.Expect(`geodns init lb.example.org 192.0.2.10 --git --server geo1=192.0.2.54@lon --server geo2=198.51.100.54@nyc > ../steps
		mkdir zones/include; printf '%s\n' '@ 30 ALIAS www.lb.example.org.' > zones/include/web.inc
		printf '%s\n' '@ NS ns1' 'ns1 A 192.0.2.54' > zones/include/ns.inc; git add .
		add() { printf '%s\n' '$TTL 300' '@ SOA ns1 hostmaster 1 3600 600 1209600 60' '@ MX 10 mail' 'mail A 192.0.2.25' "${@:2}" > zones/$1.example.zone; }`, "")
	const own, hosts = `'@ NS ns1' 'ns1 A 192.0.2.54' `, `'@ NS ns1.host.example.' `
	for _, c := range []struct{ zones, want string }{
		{"add $n " + own + "'$INCLUDE include/web.inc'", "geo1.new.example, geo2.new.example"},
		{"add $n " + own + "'www A 192.0.2.10'", "geo1.new.example, geo2.new.example"},
		{"add $n " + own + "'www A 192.0.2.10'; [ $n != d ] || geodns init acme.example 203.0.113.7 > ../steps", "geo1.new.example, geo2.new.example"},
		{"add $n " + hosts + "'www A 192.0.2.10'; add a " + own, "ns1.host.example"},
		{"add $n '$INCLUDE include/all.inc'; cat zones/include/{ns,web}.inc > zones/include/all.inc", "ns1.new.example"},
	} {
		term.Expect("git clean -qf; git checkout -q zones; for n in a b c d; do "+c.zones+"; done; "+
			"{ geodns init new.example || geodns init new.example 192.0.2.10; } 2> ../log | sed -n 's/^for the registrar: *//p'; "+
			"grep '[ :.]\\([a-d]\\|acme\\).example' zones/new.example.zone", c.want)
	}
}

func TestInitFindsTheMainDomain(t *testing.T) {
	term := inClone(t)
	term.Expect(initClone+`> ../steps; git add .
		add() { printf '%s\n' '$TTL 300' '@ SOA ns.provider.example. hostmaster 1 3600 600 1209600 60' '@ NS ns.provider.example.' "${@:2}" > zones/$1.zone; }`, "")
	for zones, want := range map[string]string{
		"add 0.in-addr.arpa; add 127.in-addr.arpa; add 255.in-addr.arpa": "those of example.org",
		"add parked.example":                      "those of example.org",
		"for n in a b c; do add $n.example; done": "those of example.org",
		// A customer is not the operator, even as the only one, or with name servers under its own name.
		"rm zones/example.org.*; add a.example 'www A 192.0.2.10'":       "with --main",
		"add a.example '@ NS ns1' 'ns1 A 192.0.2.53' 'www A 192.0.2.10'": "with --main",
	} {
		term.Expect("git clean -qf; git checkout -q zones; "+zones+"; geodns init new.example 2>&1 | grep -o 'those of .*\\|with --main'", want)
	}

	term.Expect("git clean -qf; git checkout -q zones; add a.example '@ MX 10 www' 'www A 203.0.113.7'; "+
		"geodns init new.example --main A.example. | grep 'servers:\\|registrar'",
		"web servers: those of a.example\nmail servers: those of a.example\nfor the registrar: ns.provider.example")
	// Behind a NAT, the zone has other addresses than the configuration.
	term.Expect("git clean -qf; sed -i 's/address: [0-9]*\\./address: 10./' geodns.yaml; geodns init new.example | grep registrar",
		"for the registrar: ns1.example.org, ns2.example.org")
	term.Refuses("geodns init other.example --main b.example", "--main b.example is none of your zones")
	term.Refuses("geodns init example.org 203.0.113.7 --main example.org", "--main is only for a new domain")
}
