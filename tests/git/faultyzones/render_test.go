package faultyzones

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	mailAddress = "192.0.2.25"
	// outsideSPF is at a mail provider. Only the resolvers know its record.
	outsideSPF = "spf.provider.test"
	relays     = 9
	// padding is the number of records that keep each edit below the shrink limit.
	padding = 30
)

// use is what a client does with a name.
type use string

const (
	visit    use = "the address of"
	mailTo   use = "mail to"
	mailFrom use = "SPF of"
)

// service is something that works or fails for a client.
type service struct {
	use  use
	name string
}

// zoneFile is one version of a zone.
type zoneFile struct {
	zone    string
	records string
	// services has what the file's own records offer.
	services []service
}

// digest is served in the TXT record of the name "version", and so shows which file is served.
func (f *zoneFile) digest() string {
	return fmt.Sprintf("%.6x", sha256.Sum256([]byte(f.zone+f.records)))
}

func (f *zoneFile) text() string {
	return "$ORIGIN " + f.zone + ".\n$TTL 30\n" + f.records + "version TXT " + f.digest() + "\n"
}

func (f *zoneFile) add(name, data string) { f.records += name + ". " + data + "\n" }

func (f *zoneFile) offer(u use, name, data string) {
	f.add(name, data)
	f.services = append(f.services, service{u, name})
}

// zoneFiles has a version of each zone, by the zone's name.
type zoneFiles map[string]*zoneFile

func (files zoneFiles) create(zone string) *zoneFile {
	f := &zoneFile{zone: zone}
	f.add(zone, "SOA ns1."+hub+". hostmaster 1 3600 600 1209600 30")
	f.add(zone, "NS ns1."+hub+".")
	files[zone] = f
	return f
}

func (files zoneFiles) listServices() (list []service) {
	for _, f := range files {
		list = append(list, f.services...)
	}
	return list
}

// listDifferences returns the zones that are new, gone or changed in other.
func (files zoneFiles) listDifferences(other zoneFiles) (zones []string) {
	for _, zone := range listAllZones() {
		a, b := files[zone], other[zone]
		if (a == nil) != (b == nil) || (a != nil && a.records != b.records) {
			zones = append(zones, zone)
		}
	}
	return zones
}

// isPrivate reports whether a name lies in one of the private zones.
func (files zoneFiles) isPrivate(name string) bool {
	isIn := func(zone string) bool { return strings.HasSuffix("."+name, "."+zone) }
	return isIn(intranet) || slices.ContainsFunc(departments, func(d department) bool {
		return d.private && files[d.zone()] != nil && isIn(d.zone())
	})
}

// settings returns the key "zone" of geodns.yaml. insiders may query the private zones.
func (files zoneFiles) settings(insiders string) string {
	private := "query-allow: [" + insiders + "]"
	text := "zone:\n  \"*\": {dnssec: on}\n  " + intranet + ": {" + private + "}\n"
	for _, d := range departments {
		var keys []string
		if d.private && d.parent != intranet {
			keys = append(keys, private)
		}
		if d.unsigned {
			keys = append(keys, "dnssec: off")
		}
		if files[d.zone()] != nil && keys != nil {
			text += "  " + d.zone() + ": {" + strings.Join(keys, ", ") + "}\n"
		}
	}
	return text
}

func listAllZones() []string {
	zones := slices.Clone(topZones)
	for _, d := range departments {
		zones = append(zones, d.zone())
	}
	slices.Sort(zones)
	return zones
}

// render returns the files of a commit, for the name server at an address.
func (p *plan) render(server string) zoneFiles {
	files := zoneFiles{}
	for _, zone := range topZones {
		files.create(zone).add(zone, fmt.Sprintf("TXT %q", "owner of "+zone))
		files[zone].records += fmt.Sprintf("$GENERATE 1-%d note$ TXT unused\n", padding)
	}
	files[bystander].add("commit."+bystander, fmt.Sprint("TXT ", p.commit))
	files[hub].offer(visit, "ns1."+hub, "A "+server)
	p.renderWeb(files)
	p.renderMail(files)
	for _, d := range departments {
		p.renderDepartment(files, d)
	}
	files[cnameCustomer].offer(visit, "db."+cnameCustomer, "CNAME db.lab."+hub+".")
	files[aliasCustomer].offer(visit, "db."+aliasCustomer, "ALIAS db.shop."+hub+".")
	for zone := range p.typos {
		files[zone].add("bad."+zone, "A 192.0.2.20.")
	}
	return files
}

func nameOfHost(host string, generation int) string {
	return fmt.Sprintf("%s%d.%s", host, generation, hub)
}

func (p *plan) renderWeb(files zoneFiles) {
	files[hub].offer(visit, "spare."+hub, "A 192.0.2.81")
	for _, host := range slices.Sorted(maps.Keys(p.generations)) {
		if host == "mail" {
			continue
		}
		files[hub].offer(visit, nameOfHost(host, p.generations[host]), "A 192.0.2.80")
		for _, pointer := range slices.Sorted(maps.Keys(webPointers)) {
			p.renderPointer(files, link{host, pointer})
		}
	}
}

func (p *plan) renderPointer(files zoneFiles, l link) {
	zone, kind := webPointers[l.pointer].zone, webPointers[l.pointer].kind
	f := files[zone]
	name := l.host + "-" + strings.ToLower(kind) + "." + zone
	if kind == "ALIAS" && l.host == "web" {
		name = zone
	}
	target := nameOfHost(l.host, p.generationOf(l)) + "."
	if kind != "pool" {
		f.offer(visit, name, kind+" "+target)
		return
	}
	// Only the node names the host, so that the rule for a plain CNAME cannot protect the pool.
	first, second := l.host+"-a", l.host+"-b"
	f.offer(visit, name, "CNAME spare."+hub+".")
	f.add(first+"._node."+zone, `TXT "v=node2; target=`+target+`"`)
	f.add(second+"._node."+zone, `TXT "v=node2; target=spare.`+hub+`."`)
	f.add(l.host+"-pool._steer."+zone,
		fmt.Sprintf(`TXT "v=steer2; policy=failover; pool=%[1]s,%[2]s; order=%[1]s,%[2]s; check=none"`, first, second))
}

func (p *plan) mailHost() string { return nameOfHost("mail", p.generations["mail"]) }

func (p *plan) renderMail(files zoneFiles) {
	files[hub].offer(visit, p.mailHost(), "A "+mailAddress)
	files[hub].records += fmt.Sprintf("$GENERATE 1-%d relay$ A 198.51.100.$\n", relays)
	files[intranet].offer(visit, "mail."+intranet, "A "+mailAddress)
	for _, terms := range p.listSPFRecords() {
		files[hub].add("_spf."+hub, `TXT "v=spf1 `+terms+` -all"`)
	}
	for _, zone := range append([]string{hub}, customers...) {
		host := p.mailHost()
		if zone == cnameCustomer {
			host = nameOfHost("mail", p.generationOf(link{"mail", "mx"}))
		}
		if zone == poolCustomer && p.privateMX {
			host = "mail." + intranet
		}
		files[zone].offer(mailTo, zone, "MX 10 "+host+".")
		files[zone].offer(mailFrom, zone, `TXT "v=spf1 include:_spf.`+hub+` -all"`)
	}
}

// listSPFRecords returns the terms of each shared record. The mail host comes last, so that a receiver reads all terms.
func (p *plan) listSPFRecords() []string {
	byAddress, byHost := "ip4:"+mailAddress, "a:"+p.mailHost()
	// A domain's own include counts too, so the shared record alone never exceeds the limit.
	withLookups := func(total int) (terms string) {
		for i := range total - 2 {
			terms += fmt.Sprintf("a:relay%d.%s ", i+1, hub)
		}
		return terms + byHost
	}
	return map[string][]string{
		"address":  {byAddress},
		"host":     {byHost},
		"mx":       {"mx:" + hub},
		"ten":      {withLookups(10)},
		"outside":  {"include:" + outsideSPF},
		"syntax":   {"ipv4:198.51.100.1 " + byAddress},
		"second":   {byAddress, "ip4:198.51.100.1 " + byAddress},
		"missing":  {"include:_spf2." + hub + " " + byAddress},
		"eleventh": {withLookups(11)},
	}[p.spf]
}

func (p *plan) renderDepartment(files zoneFiles, d department) {
	zone, slip := d.zone(), p.slips[d.label]
	parent := files[d.parent]
	home := parent
	if p.subzones[d.label] {
		home = files.create(zone)
	}
	if home != parent && !d.undelegated && slip != forgottenDelegation {
		parent.add(zone, "NS ns1."+hub+".")
	}
	homeUnless := func(mistake string) *zoneFile {
		if slip == mistake {
			return parent
		}
		return home
	}
	home.offer(visit, "db."+zone, "A 192.0.2.9")
	home.offer(visit, "www."+zone, "CNAME db."+zone+".")
	homeUnless(forgottenAddress).offer(visit, "wiki."+zone, "A 192.0.2.10")
	homeUnless(forgottenMX).offer(mailTo, zone, "MX 10 db."+zone+".")
}
