package commands

import (
	"strings"
	"testing"

	"geodns/tests/harness/needs"
	"geodns/tests/harness/terminal"
)

const (
	initWeb     = "geodns init example.org 192.0.2.10 198.51.100.10 "
	initPair    = initWeb + "--git --server ns1=192.0.2.53@lon --server ns2=198.51.100.53@nyc "
	webPolicy   = `TXT "v=steer2; check=http"`
	mailPolicy  = `TXT "v=steer2; type=MX; check=smtp; with=example.org"`
	addedLines  = `git diff -U0 -- %s | tr -d '\r' | sed -n 's/^+\([^+;]\)/\1/p'`
	passesCheck = "geodns check --strict -q --config geodns.yaml 2>&1 | grep -v '^note'"
)

// existingZones writes the operator's own zone and that of shop.example. "zone FILE RECORD..." writes a further one, and
// "both NAME" gives the records of a name at both web servers.
const existingZones = `mkdir zones
	zone() { printf '%s\n' '$TTL 3600' '@ SOA ns1.example.org. hostmaster 2027010901 3600 600 1209600 300' '@ NS '{ns1,ns2}.example.org. "${@:2}" > "$1"; }
	both() { printf '%s A %s\n' "$1" 192.0.2.10 "$1" 198.51.100.10; }
	mail=$(printf '@ MX 10 %s.example.org.\n' mx1 mx2)
	zone zones/example.org.zone 'ns1 A 192.0.2.53' 'ns2 A 198.51.100.53' 'mx1 A 192.0.2.25' 'mx2 A 198.51.100.25' "$mail" "$(both www)"
	zone zones/shop.example.zone "$mail" "$(both @)" 'www CNAME @'
	start() { git reset -q --hard first; git clean -qfdx; }
	commit() { git add -A; git commit -qm zones --allow-empty; }
	commit; git tag first`

func withExistingZones(t *testing.T) *terminal.Terminal {
	term := inClone(t)
	term.Expect(existingZones, "")
	return term
}

func added(file string) string { return strings.Replace(addedLines, "%s", file, 1) }

func TestInitAdoptsZones(t *testing.T) {
	term := withExistingZones(t)
	term.Expect(initPair+"> ../steps; "+passesCheck+"; git diff --numstat | cut -f2 | uniq", "0")
	term.Expect(added("zones/example.org.zone"), `www._steer TXT "v=steer2; check=http"
		_steer TXT "v=steer2; type=MX; check=smtp"`)
	term.Expect(added("zones/shop.example.zone"), "_steer "+webPolicy+"\n_steer "+mailPolicy)
	term.Expect("grep -A2 'Added to shop' ../steps", "Added to shop.example:\n_steer "+webPolicy+"\n_steer "+mailPolicy)
	term.Expect("grep -o 'geodns \\(join\\|promote\\|diff .*\\)' ../steps | xargs", "geodns diff @192.0.2.53 geodns join geodns promote geodns join")
	term.Expect("grep -c 'old answers for up to 60 minutes' ../steps", "1")
	term.Expect("grep -o '^[a-z-]*:' geodns.yaml | xargs; grep -c 198.51.100.25 geodns.yaml", "probe-allow: fleet: zone:\n1")

	// The same command then adds only what is new, and keeps the key.
	term.Expect("commit; cp fleet.key ..; "+initPair+"; git status -s", "found nothing to add, so no file was changed")
	term.Expect(`zone zones/new.example.zone "$(both www)"; commit; `+initPair+"> ../steps; cmp fleet.key ../fleet.key; "+added("."), "www._steer "+webPolicy)
	term.Refuses("geodns init shop.example", "already exists.*list the web servers")

	// A new domain changes no other file.
	term.Expect(`zone zones/other.example.zone "$(both www)"; commit; geodns init third.example 192.0.2.10 198.51.100.10 > ../steps; git diff`, "")
}

func TestInitAdoptsOnEveryRoute(t *testing.T) {
	term := withExistingZones(t)
	for _, command := range []string{
		initWeb,
		initWeb + "--dir .",
		initWeb + "--server ns1=192.0.2.53@lon --server ns2=198.51.100.53@nyc",
		initPair + "--dnssec",
		"geodns init example.org --git --server ns1=192.0.2.53@lon > ../steps && git diff --exit-code && " + initWeb,
	} {
		term.Expect("start; "+command+" > ../steps; "+passesCheck+"; "+added("zones/shop.example.zone"), "_steer "+webPolicy+"\n_steer "+mailPolicy)
	}
	// A main domain without a file gets one.
	term.Expect("start; "+strings.Replace(initPair, "example.org", "new.example", 1)+"> ../steps; "+passesCheck+"; "+added("zones/shop.example.zone"),
		"_steer "+webPolicy+"\n_steer "+mailPolicy)
}

func TestInitAdoptsFilesAsTheyAre(t *testing.T) {
	term := withExistingZones(t)
	const shop = "zones/shop.example.zone"
	const policies = "_steer " + webPolicy + "\n_steer " + mailPolicy
	for _, c := range []struct{ change, file, want string }{
		{"sed -i 's/$/\\r/' " + shop, shop, policies},
		{"printf '; no newline' >> " + shop, shop, policies},
		{"echo '$origin dev.shop.example.' >> " + shop, shop, "$ORIGIN shop.example.\n" + policies},
		{"mv " + shop + " zones/db.shop.example", "zones/db.shop.example", policies},
		{"mv zones/* .; rmdir zones", "shop.example.zone", policies},
		{"mkdir bind; mv zones bind/master", "bind/master/shop.example.zone", policies},
		{"ln -s shop.example.zone zones/twin.example.zone", shop, policies},
		{"echo '$INCLUDE shop.example.zone' > zones/twin.example.zone", "zones/{shop,twin}*", policies},
		{"tail -5 " + shop + " > zones/web.inc; zone " + shop + " '$INCLUDE web.inc'", "zones/{shop*,web.inc}", policies},
	} {
		term.Expect("start; "+c.change+"; commit; "+initPair+"> ../steps; "+passesCheck+"; "+added(c.file), c.want)
	}
	term.Expect("start; sed -i 's/$/\\r/' "+shop+"; "+initPair+"> ../steps; grep -vc $'\\r$' "+shop, "0")
	term.Expect("start; echo 'x A y' >> "+shop+"; commit; "+initPair+"| grep errors,.so; git diff --name-only",
		"These files have errors, so geodns will not serve them: "+shop+".\nzones/example.org.zone")
	term.Refuses("start; echo '*.db' > .git/info/exclude; zone zones/new.example.db; "+initPair, "git would ignore zones/new.example.db")
}

func TestInitChoosesPolicies(t *testing.T) {
	term := withExistingZones(t)
	const shop = "zones/shop.example.zone"
	for _, c := range []struct{ records, added, printed string }{
		{`"$(both '*')"`, `website._check TXT "v=check2; type=http; host=www; path=/"` + "\n" + `*._steer TXT "v=steer2; check=website"`, ""},
		{`'@ MX 0 @' "$(both @)"`, "_steer " + webPolicy, ""},
		{`'@ MX 0 mail' "$(both mail)"`, `mail._steer TXT "v=steer2; check=smtp"`, ""},
		{`"$(both @)" "$(both ftp)"`, "_steer " + webPolicy + `
			website._check TXT "v=check2; type=http; host=@; path=/"
			ftp._steer TXT "v=steer2; check=website"`, ""},
		{`'@ MX 10 mail' 'mail A '{192.0.2,198.51.100}.25`, `mail._steer TXT "v=steer2; check=smtp"`, ""},
		{`'@ MX 10 mx1.example.org.' '@ MX 20 mx2.example.org.'`, "_steer " + mailPolicy, "backup=delivers"},
		{`"$mail" '@ TXT "v=spf1 mx ip4:192.0.2.25 ip4:198.51.100.25 -all"'`, "_steer " + mailPolicy, ""},
		{`'@ MX 10 in'{1,2}.provider.example. 'www A 203.0.113.7'`, "", ""},
		{`'sub NS ns.sub' "$(both ns.sub)"`, "", ""},
		{`"$(both www)" 'www._steer TXT "v=steer2; check=none; answers=1"'`, "", ""},

		{`"$mail" '@ TXT "v=spf1 mx -all"'`, "", `replace "mx" with "ip4:192.0.2.25 ip4:198.51.100.25"`},
		{`"$(both @)" '@ TXT "v=spf1 a ~all"'`, "", `replace "a" with`},
		{`"$(both web)" 'www CNAME web' '@ TXT "v=spf1 include:_spf.shop.example -all"' '_spf TXT "v=spf1 a:www.shop.example"'`, "", "SPF record of _spf"},
		{`'www A 192.0.2.10'`, "", "^www *3600 A 198.51.100.10"},
		{`"$(both www)" 'www AAAA 2001:db8::10'`, "", "also has 2001:db8::10"},
		{`"$mail" "$(both @)" "$(both www)" '_steer CNAME www._steer' 'www._steer TXT "v=steer2; check=http"'`, "", "replace that CNAME"},
		{`'@ NS dns' "$(both dns)"`, "", "An NS record points there"},
		{`'@ MX 10 mx1.example.org.' '@ MX 20 in.provider.example.'`, "", "Only one of the mail servers"},
	} {
		term.Expect("start; zone "+shop+" "+c.records+"; commit; "+initPair+"> ../steps; "+added(shop), c.added)
		if c.printed == "" {
			term.Expect(passesCheck+"; grep -c 'No failover' ../steps", "0")
		} else {
			term.Expect("grep -c -m1 '"+c.printed+"' ../steps", "1")
		}
	}

	// The lines that it prints can be pasted.
	term.Expect("start; zone "+shop+" 'www A 192.0.2.10'; "+initPair+"| sed -n '/would give failover/,/^$/p' | grep ^www >> "+shop+"; "+
		passesCheck+"; grep -c ^www "+shop, "3")
	// Receivers confirm a sender's name by its addresses.
	term.Expect("start; zone zones/2.0.192.in-addr.arpa.zone '10 PTR shop.example.'; commit; "+initPair+"| grep -c 'PTR record of 10.2'; "+added(shop),
		"1\n_steer "+mailPolicy)
}

// A domain whose file is left out would go down with the old server, or be replaced by a sample.
func TestInitLeavesNoZoneOut(t *testing.T) {
	term := withExistingZones(t)
	for change, message := range map[string]string{
		"mv zones/example.org.zone zones/forward.db":                          "zones/forward.db does not say which zone it is",
		"mv zones/example.org.zone zones/example.db; rm zones/sh*":            "zones/example.db does not say which zone it is",
		"mv zones/shop.example.zone zones/shop.zone":                          "zones/shop.zone does not say which zone it is",
		"mv zones/example.org.zone zones/example.net.zone":                    "points to ns1.example.org, but no file",
		"mv zones/shop.example.zone .":                                        "shop.example.zone would not be served; move it to zones/shop.example.zone",
		"mkdir zones/in; cp zones/shop* zones/in":                             "zones/in/shop.example.zone is the same zone as zones/shop.example.zone",
		"mkdir zones/{in,out}; cp zones/sh* zones/in; mv zones/sh* zones/out": "is the same zone as zones/in/shop.example.zone",
	} {
		term.Refuses("start; "+change+"; commit; "+initPair, message)
		term.Expect("git status -s", "")
	}
	// Each remedy works, and a backup, a template and BIND's stock files need none.
	const found = "; " + initPair + "| grep -o '^found [0-9]* zones'"
	term.Expect("start; zone zones/club.db; sed -i '1i $ORIGIN club.example.' zones/club.db"+found, "found 3 zones")
	term.Expect("start; zone zones/club.db.old"+found, "found 2 zones")
	term.Expect("start; zone zones/db.template; for f in db.{0,127,255,empty,local} named.empty; do zone $f; done"+found, "found 2 zones")

	term.Expect("start; "+initPair+"> ../steps; commit; zone zones/db.late.example; "+initWeb+"| grep -c 'db.late.example is ignored'", "1")
	term.Refuses("geodns init late.example 192.0.2.10", "move it to zones/late.example.zone")
	term.Refuses("mv zones/db.late.example zones/late.db; geodns init late.example", "zones/late.db does not say which zone it is; rename it")
	term.Expect("mv zones/late.db zones/lan.zone; geodns init late.example | grep -c ^wrote", "1")
	term.Refuses("start; : > geodns.yaml; mv zones/example.org.zone zones/example.db; "+initPair, "zones/example.db does not say which zone it is")
	term.Expect("start; "+initPair+"> ../steps; "+`zone zones/new.example.zone "$(both www)"; cd zones; `+initWeb+"| grep ^Added; ls",
		"Added to new.example:\nexample.org.zone\nnew.example.zone\nshop.example.zone")
}

func TestInitSteersTheIncludeOfANewDomain(t *testing.T) {
	term := withExistingZones(t)
	term.Expect(`{ echo "$mail"; both @; } > zones/shared.inc; for n in a b shop; do zone zones/$n.example.zone '$INCLUDE shared.inc'; done; `+
		initPair+"> ../steps; geodns init new.example > ../steps; "+passesCheck+"; grep _steer zones/new.example.zone",
		"_steer "+webPolicy+"\n_steer "+mailPolicy)
}

func TestInitKeepsPrivateZonesPrivate(t *testing.T) {
	term := withExistingZones(t)
	const shop = `zone "shop.example" { type master; file "shop.example.zone"; %s };`
	open, closed := strings.Replace(shop, "%s", "allow-query { any; };", 1), strings.Replace(shop, "%s", "", 1)
	for _, conf := range []string{
		strings.Replace(shop, "%s", "allow-query { 10.0.0.0/8; };", 1),
		`acl office { 10.0.0.0/8; }; options { allow-query { office; }; }; ` + closed,
	} {
		term.Refuses("start; echo '"+conf+"' > named.conf.local; "+initPair, "named.conf.local:1 limits who may query shop.example")
		term.Expect("git status -s", "?? named.conf.local")
	}
	term.Refuses("start; echo 'view in { match-clients { localnets; }; "+open+" };' > named.conf; "+initPair,
		"named.conf:1 has shop.example in a view that is not for everyone, so nothing was written; [^;]*import bind")
	// The advised import keeps the zone private, and so must the next step.
	term.Expect("start; echo '"+strings.Replace(shop, "%s", "allow-query { 10.0.0.0/8; };", 1)+"' > zones/named.conf; "+
		"geodns import bind zones/named.conf --out ../new > ../steps; rm -r zones; cp -r ../new/* .; "+
		strings.Replace(initPair, "example.org", "shop.example", 1)+"| grep -c '^Added\\|^added your'; "+
		"geodns check -q --config geodns.yaml > ../log 2>&1; echo $?; grep -c '10.0.0.0/8\\|name: ns[12]' geodns.yaml", "2\n0\n3")
	term.Expect("start; echo 'options { allow-query { none; }; }; "+open+"' > named.conf; "+initPair+"| grep -c ^Added", "2")
}

// named.conf says which zone a file is, so a file's name must not say otherwise.
func TestInitFollowsNamedConf(t *testing.T) {
	term := withExistingZones(t)
	const defineList = `list() { printf 'zone "%s" { type master; file "/etc/bind/%s"; %s };\n' "$@" >> named.conf; }; start; `
	term.Refuses(defineList+"list twin.example shop.example.zone; "+initPair, "named.conf:1 serves twin.example from shop.example.zone")
	term.Expect("ln -s shop.example.zone zones/twin.example.zone; "+initPair+"| grep -o '^found [0-9]* zones'", "found 3 zones")
	term.Refuses("start; zone zones/db.2.0.192; list 2.0.192.in-addr.arpa db.2.0.192; "+initPair, "serves 2.0.192.in-addr.arpa from db.2.0.192")
	term.Refuses("start; list dyn.example db.dyn.example; "+initPair, "serves dyn.example from db.dyn.example, which is not here")
	term.Refuses("start; cp zones/shop.example.zone{,.new}; list shop.example shop.example.zone.new; "+initPair, "from shop.example.zone.new, but")
	term.Refuses("start; zone zones/db.parked; list a.example db.parked '' b.example db.parked; "+initPair, "symbolic link")
	term.Expect("for n in a b; do ln -s db.parked zones/$n.example.zone; done; "+initPair+"| grep -o '^found [0-9]* zones\\|parked'", "found 4 zones")
	term.Refuses("start; zone db.top.example; list top.example db.top.example; "+initPair, "move it to zones/top.example.zone")
	term.Refuses(`start; echo 'zone "copy.example" { type slave; };' > named.conf; `+initPair, "named.conf:1 makes BIND a secondary for copy.example")
	term.Expect("sed -i s/copy/shop/ named.conf; "+initPair+"| grep -c ^Added", "2")
	term.Expect("start; echo 'x A y' >> zones/shop.example.zone; list shop.example shop.example.zone; "+initPair+"| grep -c 'have errors'", "1")

	// The stock zones of a resolver are neither private, nor a sign of other name servers. A private zone may be elsewhere.
	term.Expect(`start; printf '%s\n' '$TTL 60' '@ SOA localhost. root 1 2 3 4 5' '@ NS localhost.' > zones/db.0
		list 0.in-addr.arpa db.0 'allow-query { localhost; };'; list office.example db.office 'allow-query { localnets; };'; `+initPair+"| grep -o 'localhost\\|diff @.*'",
		"diff @192.0.2.53")
}

// Without its keys, resolvers would reject the domain.
func TestInitRefusesZonesThatBINDSigns(t *testing.T) {
	term := withExistingZones(t)
	const shop = `zone "shop.example" { type master; file "shop.example.zone"; };`
	term.Refuses("echo 'options { dnssec-policy default; }; "+shop+"' > named.conf; "+initPair, "named.conf:1 has BIND sign shop.example.*turn that off")
	term.Refuses("start; touch zones/shop.example.zone.signed; "+initPair, "zones/shop.example.zone.signed shows that shop.example is signed")
	term.Expect("start; echo 'options { dnssec-policy none; }; "+shop+"' > named.conf; "+initPair+"| grep -c ^Added", "2")
}

// The files of a zone that the old server signs by itself look like any others.
func TestDiffShowsThatTheOldServerSigns(t *testing.T) {
	needs.Programs(t, "dig")
	term, ports := withExistingZones(t), terminal.FreePorts(t)
	term.Expect(ports.Replace(`cp -r . ../old; geodns init example.org --dir ../old --listen 127.0.0.1:5301 --dnssec > ../steps
		echo 'dnssec: {resolver: off}' >> ../old/geodns.yaml; geodns serve --config ../old/geodns.yaml 2> ../old.log &`), "")
	term.Expect(ports.Replace("dig @127.0.0.1 -p 5301 +short example.org DNSKEY | grep -c -m1 ^257"), "1")
	compare := ports.Replace("> ../steps; geodns diff @127.0.0.1:5301 > ../diff; echo $?; " +
		`grep -o 'DNSKEY\|the server signs .* DNSSEC\|^No differences' ../diff`)
	term.Expect(initPair+compare, "1\nDNSKEY\nthe server signs example.org. with DNSSEC")
	term.Expect("start; "+initPair+"--dnssec"+compare, "0\nthe server signs example.org. with DNSSEC\nNo differences")
	// Without a configuration, nothing says whether geodns will sign.
	term.Expect("start; :"+strings.Replace(compare, " > ../diff", " zones > ../diff", 1), "0\nthe server signs example.org. with DNSSEC\nNo differences")
}
