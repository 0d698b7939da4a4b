package recipes

import (
	"fmt"
	"strings"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/thirdparty"
)

// otherZone is a zone that another server has served so far.
const otherZone = "$TTL 60\n@ SOA ns1.example.org. hostmaster 1 3600 600 604800 60\n@ NS ns1.example.org.\nwww A 192.0.2.8\n"

func saveServedZone(o operator) {
	updated := o.expectAccepted("acme.key", challenge)
	o.runInClone(o.readSection("mistakes.md", "Save the served zone in its file").findBlock("export"))
	o.applyChange()
	o.expectText("the zone file", o.AwaitPrimary().Read(o.ZoneFile), updated)
	o.awaitOutput(o.AwaitPrimary(), logIn+"geodns zone diff example.org", "no update has changed its records")
	o.awaitDig("+short TXT "+challenge, updated)
}

func addPrivateZone(o operator) {
	page := o.readSection("access.md", "Private zones")
	o.applyChange(page.findBlock("query-allow"))
	o.runInClone("geodns init lan.internal.example 192.0.2.9")
	o.applyChange()
	o.awaitDig("+short www.lan.internal.example", "192.0.2.9")
	const outsider = "203.0.113.99"
	o.runInClone("ip address replace " + outsider + " dev lo")
	for i, m := range o.Members {
		m.Site.IP("route add " + outsider + " via " + o.Address(i+1, 1))
	}
	o.awaitDig("-b "+outsider+" www.lan.internal.example", "REFUSED")
}

// The measured client is in Britain, but reaches New York faster than London.
func learnMap(o operator) {
	o.Clone.Append(o.ZoneFile, "near A "+o.Web[0], "near A "+o.Web[1], "near A 203.0.113.10",
		`sin._site TXT "v=site1; net=203.0.113.0/24; at=1.35,103.82"`, `near._steer TXT "v=steer2; policy=nearest; check=none"`)
	for site, microseconds := range map[string]int{"lon": 90_000, "nyc": 10_000, "sin": 200_000} {
		o.Clone.Write("../"+site+".log", strings.Repeat(fmt.Sprintln("81.2.69.1", microseconds), 30))
	}
	page := o.readSection("maps.md", "Learn")
	o.runInClone(page.findBlock("map learn"))
	o.Clone.Append(o.ZoneFile, page.findCode("$INCLUDE"))
	o.Clone.Replace(o.ZoneFile, "check=none", "check=none; "+page.findCode("map="))
	o.awaitOutput(o.Clone, page.findCode("geodns diff"), "81.2.69.0/24")
	o.applyChange()
	o.awaitDig("+short +subnet=81.2.69.0/24 near.example.org", o.Web[1])
	o.awaitDig("+subnet=81.2.69.0/24 near.example.org", "ANSWER: 1,")
}

// The imported zone must keep its DNSSEC key and its update key.
func importFromBIND(o operator) {
	needs.Programs(o.T, "dnssec-keygen", "named-compilezone")
	old := harness.NewMachine(o.T, "old", target.Binary)
	old.Write("db.moved", otherZone)
	old.Write("named.conf", `options { directory "`+old.Dir+`"; allow-transfer { none; }; notify no; }; include "moved.key";
zone "moved.example" { type primary; file "db.moved"; allow-update { key moved; }; dnssec-policy default; };`)
	old.MustShell("named-compilezone -q -i none -F raw -o db.moved.signed moved.example db.moved") // the import reads its serial
	ds := old.MustShell("geodns tsig keygen moved moved.key; dnssec-dsfromkey $(dnssec-keygen -q -a 13 -f KSK moved.example)")
	page := o.readSection("moving.md", "Moving from another server")
	_, command, _ := strings.Cut(page.findBlock("import bind"), "\n")
	old.MustShell(strings.ReplaceAll(command, "/etc/bind/", "") + page.findCode("geodns check"))

	o.runOn(o.AwaitPrimary(), "cp -r "+old.Path("new/dnssec")+" .; "+page.findCode("geodns dnssec import"))
	o.runInClone("cp -r " + old.Path("new/{zones,keys}") + " .; " + page.findCode("geodns seal"))
	settings := harness.WithSettings(old.Read("new/geodns.yaml"), "listen:", "store:", "control:", "dnssec:")
	o.applyChange(strings.ReplaceAll(settings, ".secret", ".secret.age"))
	o.awaitValidation(ds)
	o.expectAccepted(old.Path("moved.key"), "new.moved.example")
}

// BIND follows the fleet's catalog, and is the primary of another zone.
func exchangeZones(o operator) {
	needs.Programs(o.T, "named")
	page, tls := o.readSection("replication.md", "Two servers"), o.readSection("replication.md", "TLS")
	o.runInClone(page.findBlock("keygen") + page.findCode("geodns seal"))
	page.text = strings.ReplaceAll(page.text, "file: xfer.key", "file: "+page.findCode("xfer.key."))
	o.createCertificate()
	o.runInClone(tls.findCode("geodns seal"))
	o.applyChange(page.findBlock("transfer:"), tls.findBlock("certificate:"))
	o.awaitDig("-k xfer.key +tls-ca=ca.pem +tls-hostname=ns2.example.org example.org AXFR", "XFR size")
	o.awaitDig("example.org AXFR", "Transfer failed")

	catalog := o.readSection("replication.md", "Catalog zones")
	o.applyChange(catalog.findCode("catalog:"))
	o.AwaitProtected()
	o.awaitDig("-k xfer.key catalog.example AXFR", "example.org.")
	o.startBIND()
	o.awaitOutput(o.Clone, "dig +short ns2.example.org @"+o.Web[0], o.Members[1].Addr)
	o.Clone.Append(o.ZoneFile, "notified A 192.0.2.6")
	o.applyChange(page.findBlock("secondary:"))
	o.awaitOutput(o.Clone, "dig +short notified.example.org @"+o.Web[0], "192.0.2.6")
	o.awaitDig("+short www.example.net", "192.0.2.8")
}

func (o operator) startBIND() {
	page := o.readSection("replication.md", "BIND")
	bind := harness.NewMachine(o.T, "bind", target.Binary)
	bind.Write("xfer.key", o.Clone.Read("xfer.key"))
	bind.Write("example.net.zone", otherZone)
	// BIND accepts only one options block, so the page's options join those of the starter.
	include, rest, _ := strings.Cut(page.findBlock("type secondary"), "options {")
	options, catalog, _ := strings.Cut(rest, "\n};")
	bind.LaunchServer(thirdparty.BIND{
		Dir:     bind.Dir,
		Listen:  o.Web[:1],
		Options: "notify explicit;" + options,
		Config:  include + catalog + strings.TrimPrefix(page.findBlock("type primary"), `include "xfer.key";`),
	})
}

// TestMoveAway covers the new server's part.
func moveZoneAway(o operator) {
	o.runInClone("geodns init shop.example")
	o.applyChange()
	o.awaitDig("+short shop.example DNSKEY", "257 3 13")
	before := o.Clone.Read("geodns.yaml")
	page, removal := o.readSection("moving-away.md", "4. Switch"), o.readSection("guide/domains.md", "Remove a domain")
	o.applyChange("zone: {shop.example: {" + page.findCode("dnssec:") + "}}")
	o.runOn(o.AwaitPrimary(), strings.ReplaceAll(page.findCode("geodns dnssec off"), "example.org", "shop.example"))
	inClone, onServers, _ := strings.Cut(removal.findBlock("git rm"), "ssh ")
	o.runInClone(inClone)
	o.pullEverywhere()
	o.runOn(o.Members[2], strings.Split(onServers, "'")[1])
	o.Clone.Write("geodns.yaml", before)
	o.applyChange()
	o.awaitDig("shop.example SOA", "REFUSED")
}
