package commands

import "testing"

func TestInitGivesMail(t *testing.T) {
	term := inClone(t)
	term.Expect(initClone+"> ../steps; git add .", "")
	for records, want := range map[string]string{
		`@ MX 10 mx1\n@ MX 20 mx2\nmx1 A 192.0.2.25\nmx2 A 192.0.2.26\n@ TXT "v=spf1 ip4:192.0.2.25 ~all"`: `@ MX 10 mx1.example.org.
			@ MX 20 mx2.example.org.
			@ TXT "v=spf1 include:example.org ~all"`,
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
