package steertxt

import (
	"strings"
	"testing"
)

func TestSteerProblems(t *testing.T) {
	testProblems(t, Origin{Apex: apex}, []problemCase{
		{
			`v=steer2; policy=cheapest; check=none`,
			`17 policy: policy="cheapest" is not a valid value; valid values are all, nearest, failover`,
		},
		{
			`v=steer2; policy=neares; check=none`,
			`17 policy: policy="neares" is not a valid value; did you mean nearest? Valid values are all, nearest, failover`,
		},
		{
			`v=steer2; pick=random; check=none`,
			`15 pick: pick="random" is not a valid value; valid values are rotate, weighted, sticky`,
		},
		{
			`v=steer2; type=TXT; check=none`,
			`15 type: "TXT" is not a type that can be steered; use A, AAAA, MX or SRV, separated by commas`,
		},
		{
			`v=steer2; type=A,a; check=none`,
			`17 type: A appears twice in type=; remove the duplicate`,
		},
		{
			`v=steer2; type=A,; check=none`,
			`17 type: "" is not a type that can be steered; use A, AAAA, MX or SRV, separated by commas`,
		},
		{
			`v=steer2; policy=failover; check=none`,
			`17 policy: policy=failover requires order=; list the sites, nodes or addresses in order of preference, as in order=lon,nyc`,
		},
		{
			`v=steer2; order=lon; check=none`,
			`10 order: order= applies only to policy=failover, but the policy is all; set policy=failover, or remove order=`,
		},
		{
			`v=steer2; policy=nearest; order=lon; failback=manual; lead=self; check=none`,
			`26 order: order= applies only to policy=failover, but the policy is nearest; set policy=failover, or remove order=
37 failback: failback= applies only to policy=failover, but the policy is nearest; set policy=failover, or remove failback=
54 lead: lead= applies only to policy=failover, but the policy is nearest; set policy=failover, or remove lead=`,
		},
		{
			`v=steer2; policy=failover; order=lon,nyc,LON; check=none`,
			`41 order: lon appears twice in order=; remove the duplicate`,
		},
		{
			`v=steer2; policy=failover; order=lon,,nyc; check=none`,
			`37 order: a name is missing in order=; remove the extra comma, or add the name`,
		},
		{
			`v=steer2; policy=failover; order=lon,192.0.2.300; check=none`,
			`37 order: "192.0.2.300" is not a valid IP address; use an IPv4 or IPv6 address, as in 192.0.2.1 or 2001:db8::1`,
		},
		{
			`v=steer2; policy=failover; order=lon; failback=never; check=none`,
			`47 failback: failback="never" is not a valid value; use auto, manual, or a duration such as 10m`,
		},
		{
			`v=steer2; policy=failover; order=lon; failback=0s; check=none`,
			`47 failback: failback=0s is outside the range 1s to 30d; choose a duration in this range`,
		},
		{
			`v=steer2; policy=failover; order=lon; failback=5; check=none`,
			`47 failback: failback="5" is not a valid duration; add the unit, as in failback=5s`,
		},
		{
			`v=steer2; policy=failover; order=lon; lead=me; check=none`,
			`43 lead: lead="me" is not a valid value; valid values are primary, self`,
		},
		{
			`v=steer2; policy=failover; order=lon; failback=auto; lead=self; failover=manual; check=none`,
			`38 failback: failback="auto" cannot be combined with failover=manual, which never moves clients automatically; set failback=manual, or remove failover=
53 lead: lead=self cannot be combined with failover=manual, which never moves clients automatically; remove lead= or failover=`,
		},
		{
			`v=steer2; failover=manual; check=none`,
			`10 failover: failover= applies only to policy=failover, but the policy is all; set policy=failover, or remove failover=`,
		},
		{
			`v=steer2; policy=failover; order=lon; lead=self; check=none`,
			`38 lead: lead=self requires failback=manual; set failback=manual, or remove lead=: with automatic failback, each server already decides independently`,
		},
		{
			`v=steer2; policy=failover; order=lon; default=lon; check=none`,
			`38 default: default= applies only to policy=nearest, but the policy is failover; set policy=nearest, or remove default=`,
		},
		{
			`v=steer2; policy=failover; order=lon; country=CN:tarpit; check=none`,
			`38 country: country= applies only to policy=nearest and policy=all, but the policy is failover; set policy=nearest, or remove country=`,
		},
		{
			`v=steer2; default=lon; check=none`,
			`10 default: default= applies only to policy=nearest, but the policy is all; set policy=nearest, or remove default=`,
		},
		{
			`v=steer2; policy=nearest; country=CN; check=none`,
			`34 country: country="CN" does not have the form COUNTRY:SITE; use a value such as country=CN:tarpit`,
		},
		{
			`v=steer2; policy=nearest; country=CHN:tarpit; check=none`,
			`34 country: "CHN" is not a valid country code; use a two-letter ISO 3166-1 code, as in US`,
		},
		{
			`v=steer2; policy=nearest; country=CN:; check=none`,
			`34 country: country="CN:" does not have the form COUNTRY:SITE; use a value such as country=CN:tarpit`,
		},
		{
			`v=steer2; policy=nearest; country=CN:a.b; check=none`,
			`37 country: "a.b" is not a valid site, node or check name; use the single label before _site, _node or _check (letters, digits, hyphens and underscores only)`,
		},
		{
			`v=steer2; policy=nearest; country=CN:a; country=cn:b; check=none`,
			`48 country: country CN is assigned to a site more than once; keep only one assignment`,
		},
		{
			`v=steer2; check=web,web`,
			`20 check: web appears twice in check=; remove the duplicate`,
		},
		{
			`v=steer2; check=web mail`,
			`16 check: "web mail" is not a valid site, node or check name; use the single label before _site, _node or _check (letters, digits, hyphens and underscores only)`,
		},
		{
			`v=steer2; floor=0; check=none`,
			`16 floor: floor=0 has no effect; remove floor=, or use 1 or more`,
		},
		{
			`v=steer2; floor=0%; check=none`,
			`16 floor: floor=0% has no effect; remove floor=, or use 1 or more`,
		},
		{
			`v=steer2; floor=101%; check=none`,
			`16 floor: floor=101% exceeds 100%; use 1% to 100%`,
		},
		{
			`v=steer2; floor=65536; check=none`,
			`16 floor: floor=65536 exceeds the maximum size of an RRset; use 65535 or less`,
		},
		{
			`v=steer2; floor=half; check=none`,
			`16 floor: floor="half" is neither a percentage nor a number; use a value such as floor=50% or floor=2`,
		},
		{
			`v=steer2; empty=nothing at all; check=none`,
			`16 empty: "nothing at all" is not a valid domain name: spaces and non-ASCII characters are not allowed; use a relative name (www) or an absolute name with a trailing dot (www.example.)`,
		},
		{
			`v=steer2; empty=non; check=none`,
			`warning 16 empty: empty="non" is treated as a hostname; did you mean none?`,
		},
		{
			`v=steer2; empty=192.0.2; check=none`,
			`16 empty: "192.0.2" is not a valid IP address; use an IPv4 or IPv6 address, as in 192.0.2.1 or 2001:db8::1`,
		},
		{
			`v=steer2; empty=192.0.2.1,192.0.2.1; check=none`,
			`26 empty: 192.0.2.1 appears twice in empty=; remove the duplicate`,
		},
		{
			`v=steer2; empty=a/b; check=none`,
			`16 empty: empty="a/b" is not all, none, hold or a valid hostname; use IP addresses, or a hostname containing only letters, digits, hyphens and underscores`,
		},
		{
			`v=steer2; weight=3@lon; check=none`,
			`10 weight: weight= requires pick=weighted, but pick is set to rotate; set pick=weighted and answers=1, or remove the weights`,
		},
		{
			`v=steer2; pick=sticky; weight=3@lon; check=none`,
			`23 weight: weight= requires pick=weighted, but pick is set to sticky; set pick=weighted and answers=1, or remove the weights`,
		},
		{
			`v=steer2; pick=weighted; weight=3; check=none`,
			`32 weight: weight="3" is not a valid weight; use a number from 0 to 65535 followed by @ and a site, node or address, as in weight=3@lon`,
		},
		{
			`v=steer2; pick=weighted; weight=x@lon; check=none`,
			`32 weight: weight="x@lon" is not a valid weight; use a number from 0 to 65535 followed by @ and a site, node or address, as in weight=3@lon`,
		},
		{
			`v=steer2; pick=weighted; weight=65536@lon; check=none`,
			`32 weight: weight="65536@lon" is not a valid weight; use a number from 0 to 65535 followed by @ and a site, node or address, as in weight=3@lon`,
		},
		{
			`v=steer2; pick=weighted; weight=1@lon; weight=2@LON; check=none`,
			`46 weight: lon has two weights; keep only one`,
		},
		{
			`v=steer2; pick=weighted; weight=3@lon,1@nyc; check=none`,
			`32 weight: weight="3@lon,1@nyc" has several values; use one weight= for each, separated by ";"`,
		},
		{
			`v=steer2; answers=0; check=none`,
			`18 answers: answers="0" is not a number from 1 to 65535; use a whole number, without a sign or unit`,
		},
		{
			`v=steer2; answers=two; check=none`,
			`18 answers: answers="two" is not a number from 1 to 65535; use a whole number, without a sign or unit`,
		},
		{
			`v=steer2; cname=a.cdn.example.; check=none`,
			`16 cname: cname="a.cdn.example." does not have the form SITE:NAME; use a value such as cname=lon:a.cdn.example.`,
		},
		{
			`v=steer2; cname=lon:; check=none`,
			`16 cname: cname="lon:" does not have the form SITE:NAME; use a value such as cname=lon:a.cdn.example.`,
		},
		{
			`v=steer2; cname=lon:a; cname=lon:b; check=none`,
			`29 cname: site lon has more than one cname= tag; keep only one tag: a name can have only one CNAME (RFC 2181 10.1)`,
		},
		{
			`v=steer2; cname=lon:a; type=A; check=none`,
			`23 type: type= cannot be combined with cname=; remove type=, because a CNAME applies to all query types`,
		},
		{
			`v=steer2; cname=lon:a; answers=2; check=none`,
			`31 answers: answers= cannot be combined with cname=; remove answers=, because a name can have only one CNAME (RFC 2181 10.1)`,
		},
		{
			`v=steer2; cname=lon:a; empty=192.0.2.1; check=none`,
			`29 empty: empty= with an address cannot be combined with cname=; remove empty=, or set it to a hostname`,
		},
		{
			`v=steer2; cname=lon:a.cdn.example; check=none`,
			`warning 20 cname: "a.cdn.example" is relative to the apex because it has no trailing dot; use a.cdn.example. if you meant an absolute name`,
		},
		{
			`v=steer2; ttl=30s-300s; check=none`,
			`14 ttl: ttl="30s-300s" is not a valid TTL range; use seconds without a unit, as in ttl=30-300; the maximum is 2147483647 (RFC 2181 8)`,
		},
		{
			`v=steer2; ttl=300-30; check=none`,
			`14 ttl: ttl=300-30: the minimum (300) exceeds the maximum (30); put the lower value first: ttl=30-300`,
		},
		{
			`v=steer2; ttl=0; check=none`,
			`14 ttl: ttl=0 would disable caching; use 1 or more`,
		},
		{
			`v=steer2; ttl=1-2147483648; check=none`,
			`14 ttl: ttl="1-2147483648" is not a valid TTL range; use seconds without a unit, as in ttl=30-300; the maximum is 2147483647 (RFC 2181 8)`,
		},
		{
			`v=steer2; ramp=0s; check=none`,
			`15 ramp: ramp=0s is outside the range 1s to 1d; choose a duration in this range`,
		},
		{
			`v=steer2; with=cluster.example; check=none`,
			`15 with: with= refers to the current zone; remove with=, because a zone's own sites, checks and nodes are always looked up first`,
		},
		{
			`v=steer2; with=@; check=none`,
			`15 with: "@" is not a valid zone name: @ refers to the current zone; use the full name of a zone that is served here`,
		},
		{
			`v=steer2; with=a..b; check=none`,
			`15 with: "a..b" is not a valid zone name: a label is empty; use the full name of a zone that is served here`,
		},
		{
			`v=steer2; type=MX; policy=failover; order=lon; check=none`,
			`26 policy: policy=failover does not apply to MX records; remove policy= and use record priorities instead; check= still removes unhealthy targets`,
		},
		{
			`v=steer2; type=A,SRV; policy=failover; order=lon; check=none`,
			`29 policy: policy=failover does not apply to SRV records; remove policy= and use record priorities instead; check= still removes unhealthy targets`,
		},
		{
			`v=steer2; type=MX; empty=192.0.2.1; check=none`,
			`25 empty: empty= with an address or host does not apply to MX records; remove empty=, or steer MX with a separate record`,
		},
		{
			`v=steer2; type=MX; policy=nearest; pick=sticky; floor=2; check=none`,
			`warning 19 policy: policy= has no effect on MX records, which are only filtered by health; remove the tag
warning 35 pick: pick= has no effect on MX records, which are only filtered by health; remove the tag
warning 48 floor: floor= has no effect on MX records, which are only filtered by health; remove the tag`,
		},
	})
}

func TestStateProblems(t *testing.T) {
	testProblems(t, Origin{Apex: apex}, []problemCase{
		{
			`v=state1`,
			`0 : the record contains no command; add a drain or active= tag, or remove the record`,
		},
		{
			`v=state1; drain=no`,
			`16 drain: drain="no" is not a valid value; the only valid value is yes`,
		},
		{
			`v=state1; drain; until=tomorrow`,
			`23 until: until="tomorrow" is not a valid timestamp; use RFC 3339 with whole seconds, such as 2026-11-20T14:00:00Z`,
		},
		{
			`v=state1; until=2026-11-20T14:00:00Z; active=lon`,
			`10 until: until= requires drain; add the drain tag, or remove until=`,
		},
		{
			`v=state1; drain; from=2026-11-20T14:00:00Z; until=2026-11-20T14:00:00Z`,
			`50 until: until= must be later than from=; use a later time`,
		},
		{
			`v=state1; drain; drain`,
			`17 drain: drain= appears twice; remove the duplicate`,
		},
		{
			`v=state1; active=192.0.2`,
			`17 active: "192.0.2" is not a valid IP address; use an IPv4 or IPv6 address, as in 192.0.2.1 or 2001:db8::1`,
		},
		{
			`v=state1; drain; until`,
			`17 until: until= has no value; use until=2026-11-20T14:00:00Z (values: TIME as in RFC 3339, whole seconds), or remove the tag`,
		},
		{
			`v=state1; drain; active=lon,nyc`,
			`24 active: "lon,nyc" is not a valid site, node or check name; use the single label before _site, _node or _check (letters, digits, hyphens and underscores only)`,
		},
		{
			`v=state1; drain; reason=` + strings.Repeat("x", 256),
			`24 reason: reason= is too long (256 bytes); shorten it to at most 255 bytes`,
		},
	})
}
