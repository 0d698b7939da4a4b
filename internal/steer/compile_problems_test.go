package steer_test

import (
	"fmt"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// problemsOf compiles a zone and returns one line per problem.
func problemsOf(t fataler, text string, o steer.Options) (p *steer.Program, list []string) {
	t.Helper()
	p, problems := steer.Compile(zoneOf(t, text), o)
	for i := range problems {
		kind := "error"
		if problems[i].Warning {
			kind = "warning"
		}
		list = append(list, fmt.Sprintf("%s %s at %d: %s", kind, problems[i].Rule, problems[i].At, problems[i].Error()))
	}
	return p, list
}

// pair is two sites with a node each, and a check.
const pair = `lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
one._node TXT "v=node2; addr=192.0.2.1"
web._check TXT "v=check2; type=tcp; port=80"
www A 192.0.2.1
www A 198.51.100.1
`

// Problems that span several records are reported with a position and a remedy.
func TestProblems(t *testing.T) {
	other := zoneOf(t, strings.ReplaceAll(top, "example.", "other.")+"far._site TXT \"v=site1; net=203.0.113.0/24; at=0,0\"\nbad._site TXT \"v=site1; nett=1\"\n")
	var crowd strings.Builder // a policy with 17 checks for each of 1000 addresses
	for i := range 1000 {
		fmt.Fprintf(&crowd, "www A 10.0.%d.%d\n", i/250, i%250)
	}
	checks := make([]string, 17)
	for i := range checks {
		checks[i] = fmt.Sprint("c", i)
		fmt.Fprintf(&crowd, "c%d._check TXT \"v=check2; type=tcp; port=%d\"\n", i, i+1)
	}
	tests := []struct{ text, want string }{
		{
			crowd.String() + `www._steer TXT "v=steer2; check=` + strings.Join(checks, ",") + `"`,
			`error steer-too-many at 16: www._steer.example.: the records of this name have more than 16384 addresses and check targets in total; use fewer checks, or split the records across several names`,
		},
		{
			pair + `www._steer TXT "v=steer2; check=web,web2"`,
			`error steer-check-unknown at 20: www._steer.example.: check "web2" not found; declare web2._check, or name a probe type, such as http or smtp`,
		},
		{
			pair + `www._steer TXT "v=steer2; policy=neerest; check=none"`,
			`error steer-value at 17: www._steer.example.: policy="neerest" is not a valid value; did you mean nearest? Valid values are all, nearest, failover`,
		},
		{
			pair + `www._steer TXT "v=steer2; policy=nearest; default=par; check=none"`,
			`error steer-site-unknown at 34: www._steer.example.: site "par" not found; declare par._site, or correct the name`,
		},
		{
			pair + `www._steer TXT "v=steer2; policy=nearest; country=CN:tarpit; check=none"`,
			`error steer-site-unknown at 34: www._steer.example.: site "tarpit" not found; declare tarpit._site, or correct the name`,
		},
		{
			pair + `www._steer TXT "v=steer2; country=CN:lon; check=none"`,
			`error steer-tags at 18: www._steer.example.: country= requires policy=nearest; set policy=nearest`,
		},
		{
			pair + `www._steer TXT "v=steer2; policy=failover; order=lon,192.0.2.9,two; check=none"`,
			`error steer-step-unknown at 37: www._steer.example.: site, node or address "192.0.2.9" not found in the records of this name; correct the entry in order=, or declare the site or node
error steer-step-unknown at 47: www._steer.example.: site, node or address "two" not found in the records of this name; correct the entry in order=, or declare the site or node`,
		},
		{
			pair + `www._steer TXT "v=steer2; policy=failover; order=one,198.51.100.1,nyc; check=none"`,
			``,
		},
		{
			pair + `www._steer TXT "v=steer2; pick=weighted; weight=3@nyc; weight=2@par; weight=1@one; answers=1; check=none"`,
			`warning steer-weight at 46: www._steer.example.: weight= refers to "par", which is not a site, node or address of this name; check the spelling, or remove the weight`,
		},
		{
			pair + `par._site TXT "v=site1; net=203.0.113.0/24"
www._steer TXT "v=steer2; policy=failover; order=lon,par; check=none"`,
			`warning steer-site-empty at 37: www._steer.example.: the name has no record at site "par"; add a record at that site, or remove the site from order=`,
		},
		{
			pair + `par._site TXT "v=site1; net=192.0.2.0/24"`,
			`error steer-net-twice at 13: par._site.example.: network 192.0.2.0/24 is already assigned to site "lon"; remove the network from one of the sites`,
		},
		{
			pair + `two._node TXT "v=node2; addr=192.0.2.1; site=par"`,
			`error steer-address-twice at 14: two._node.example.: address 192.0.2.1 is already assigned to node "one"; remove the address from one of the nodes
error steer-site-unknown at 30: two._node.example.: site "par" not found in this zone; declare par._site, or remove site=`,
		},
		{
			pair + `a.b._site TXT "v=site1; net=203.0.113.0/24"
_node TXT "v=node2; addr=192.0.2.7"`,
			`error steer-name at 0: a.b._site.example.: the name must be a single label followed by _site; rename it to NAME._site
error steer-name at 0: _node.example.: the name must be a single label followed by _node; rename it to NAME._node`,
		},
		{
			pair + `lon._site A 192.0.2.1`,
			`warning steer-other-type at 0: lon._site.example.: only TXT records are allowed here; remove this record`,
		},
		{
			pair + `lon._site TXT "v=site1; net=203.0.113.0/24"`,
			`error steer-several at 0: lon._site.example.: the name has several records; merge them into one TXT record (multiple strings are allowed)`,
		},
		{
			pair + `www._steer TXT "v=steer2; check=none"
www._steer TXT "v=steer2; type=AAAA,A; check=none"`,
			`error steer-overlap at 15: www._steer.example.: these record types are already steered by www._steer.example.; use a different type= in each policy, or remove one of the policies`,
		},
		{
			pair + `www AAAA 2001:db8::1
www._steer TXT "v=steer2; type=A; check=none"
www._steer TXT "v=steer2; type=AAAA; check=none"`,
			``,
		},
		{
			pair + `@._steer TXT "v=steer2; check=none"`,
			`error steer-no-records at 0: \@._steer.example.: cannot steer \@.example.: the name does not exist; to steer the apex, write _steer in place of @._steer`,
		},
		{
			pair + `nobody._steer TXT "v=steer2; check=none"`,
			`error steer-no-records at 0: nobody._steer.example.: cannot steer nobody.example.: the name does not exist; add A or AAAA records, or remove this record`,
		},
		{
			pair + `x MX 10 www
x._steer TXT "v=steer2; check=none"`,
			`error steer-no-records at 0: x._steer.example.: the name has no A or AAAA records to choose from; add address records, set type= to steer other types, or remove this record`,
		},
		{
			pair + `x MX 10 www
x._steer TXT "v=steer2; type=SRV; check=none"`,
			`error steer-no-records at 15: x._steer.example.: the name has no SRV records; add the records, or remove SRV from type=`,
		},
		{
			pair + `x MX 10 www
x._steer TXT "v=steer2; type=MX; policy=nearest; check=none"`,
			`warning steer-no-effect at 19: x._steer.example.: policy= has no effect on MX records, which are only filtered by health; remove the tag
error steer-tags at 26: x._steer.example.: MX records can only be filtered by health, not chosen by site; omit policy=`,
		},
		{
			pair + `x MX 10 www
x._steer TXT "v=steer2; type=MX,HTTPS; check=none"`,
			`error steer-type at 15: x._steer.example.: type= lists a record type that cannot be steered directly; steer A and AAAA instead: HTTPS and SVCB hints follow automatically`,
		},
		{
			pair + `x CNAME www
x._steer TXT "v=steer2; check=none"`,
			`error steer-cname-owner at 0: x._steer.example.: the name is a CNAME and has no addresses to steer; steer the target of the CNAME, or set policy=nearest; cname=SITE:TARGET`,
		},
		{
			pair + `x CNAME www
x._steer TXT "v=steer2; cname=lon:a.test.; check=none"`,
			`error steer-tags at 0: x._steer.example.: cname= requires a policy that selects a single site; set policy=nearest, or policy=failover with order=`,
		},
		{
			pair + `x CNAME www
x._steer TXT "v=steer2; policy=nearest; cname=par:a.test.; check=none"`,
			`error steer-site-unknown at 32: x._steer.example.: site "par" not found; declare par._site, or correct the name`,
		},
		{
			pair + `x CNAME www
x._steer TXT "v=steer2; policy=failover; order=par,lon; cname=lon:a.test.; check=none"`,
			`error steer-step-unknown at 33: x._steer.example.: site "par" not found; declare the site, or correct the name`,
		},
		{
			pair + `www._steer TXT "v=steer2; policy=nearest; cname=lon:a.test.; check=none"`,
			`error steer-no-records at 32: www._steer.example.: the name has no CNAME to fall back on when no site is available; add a default CNAME record`,
		},
		{
			pair + `sub NS ns1
x.sub A 192.0.2.1
x.sub._steer TXT "v=steer2; check=none"
sub._steer TXT "v=steer2; check=none"`,
			`error steer-delegated at 0: x.sub._steer.example.: x.sub.example. is delegated to other name servers; steer it in the delegated zone
error steer-delegated at 0: sub._steer.example.: sub.example. is delegated to other name servers; steer it in the delegated zone`,
		},
		{
			pair + `d DNAME www
x.d._steer TXT "v=steer2; check=none"`,
			`error steer-delegated at 0: x.d._steer.example.: x.d.example. is redirected by a DNAME; steer the target of the DNAME`,
		},
		{
			pair + `shop A 192.0.2.1
shop._steer CNAME www._steer`,
			`error steer-shared at 0: shop._steer.example.: the CNAME does not point to a _steer record in this zone; point it to NAME._steer.example., which must have a TXT record`,
		},
		{
			pair + `shop A 192.0.2.1
shop._steer CNAME www`,
			`error steer-shared at 0: shop._steer.example.: the CNAME does not point to a _steer record in this zone; point it to NAME._steer.example., which must have a TXT record`,
		},
		{
			pair + `shop A 192.0.2.1
shop._steer A 192.0.2.1`,
			`warning steer-other-type at 0: shop._steer.example.: only TXT records or a single CNAME are allowed here; remove this record`,
		},
		{
			pair + `www._steer TXT "v=steer2; empty=last.elsewhere.test.; check=none"`,
			`error steer-last-resort at 16: www._steer.example.: the last-resort host is not in this zone; set empty= to an IP address or a hostname in this zone`,
		},
		{
			pair + `www._steer TXT "v=steer2; with=nowhere.test.; check=none"`,
			`error steer-with at 15: www._steer.example.: zone nowhere.test. is not served here; add that zone to this server, or declare its sites, nodes and checks in this zone`,
		},
		{
			pair + `www._steer TXT "v=steer2; policy=nearest; with=other.; default=far; check=none"`,
			`warning steer-site-empty at 47: www._steer.example.: the name has no record at site "far"; add a record at that site, or use another site`,
		},
		{
			pair + `www._steer TXT "v=steer2; policy=nearest; with=other.; default=bad; check=none"`,
			`error steer-site-unknown at 47: www._steer.example.: site "bad" not found (also searched other.); declare bad._site, or correct the name`,
		},
		{
			`www A 192.0.2.1
www._steer TXT "v=steer2; policy=nearest; check=none"`,
			`error steer-no-site at 17: www._steer.example.: policy=nearest requires sites, but none of the addresses belongs to a site; declare NAME._site with net= and at=`,
		},
		{
			pair + `www A 203.0.113.1
www A 203.0.113.2
www._steer TXT "v=steer2; policy=nearest; check=none"`,
			`warning steer-stray at 17: www._steer.example.: 203.0.113.1 and 1 more are not in any site and will be returned only when no site is up; add a matching net= to a _site record`,
		},
		{
			pair + `www._steer TXT "v=" "steer2; " "check=nope"`,
			`error steer-check-unknown at 16: www._steer.example.: check "nope" not found; declare nope._check, or name a probe type, such as http or smtp`,
		},
		{
			pair + `_steer TXT "v=steer2; check=none"`,
			`error steer-no-records at 0: _steer.example.: the name has no A or AAAA records to choose from; add address records, set type= to steer other types, or remove this record`,
		},
		{
			pair + `@ A 192.0.2.1
_steer TXT "v=steer2; check=web"`,
			``,
		},
		{
			pair + `*.w A 192.0.2.1
*.w._steer TXT "v=steer2; check=web"`,
			``,
		},
		{
			pair + `x.w A 192.0.2.1
w._steer TXT "v=steer2; check=none"`,
			`error steer-no-records at 0: w._steer.example.: the name has no A or AAAA records to choose from; add address records, set type= to steer other types, or remove this record`,
		},
		{
			pair + `a A 192.0.2.1
a._steer TXT "v=steer3"`,
			`error steer-version at 2: a._steer.example.: version "3" of _steer records is not supported; use v=steer2, or upgrade geodns`,
		},
	}
	for _, tt := range tests {
		o := steer.Options{Rankings: noWorld(t), With: func(apex wire.Domain) *zone.Zone {
			if apex == "\x05other\x00" {
				return other
			}
			return nil
		}}
		p, got := problemsOf(t, top+tt.text+"\n", o)
		if all := strings.Join(got, "\n"); all != tt.want {
			t.Errorf("%s\ngot:\n%s\nwant:\n%s", tt.text, all, tt.want)
		}
		if failed := strings.Contains(tt.want, "error "); failed != (p == nil) {
			t.Errorf("%s\ncompiled: %t", tt.text, p != nil)
		}
	}
}
