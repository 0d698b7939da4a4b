package drill

import "testing"

const mapped = `$ORIGIN c.example.
$TTL 300
@    SOA ns1 hostmaster 1 3600 600 604800 60
     NS  ns1
ns1  A   203.0.113.53
kept A   192.0.2.10
     A   198.51.100.10
desk A   192.0.2.10
     A   198.51.100.10
edge A   203.0.113.10
cdn  CNAME a.cdn.example.
own  CNAME edge
lon._site   TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site   TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
a._node     TXT "v=node2; target=a.cdn.example.; site=lon"
b._node     TXT "v=node2; target=b.cdn.example.; site=nyc"
e._node     TXT "v=node2; target=edge; site=lon"
uk._map     TXT "v=map1; order=lon; only=yes; country=GB"
uk._map     TXT "v=map1; order=nyc"
office._map TXT "v=map1; order=lon; net=2001:db8:7::/48"
office._map TXT "v=map1; order=nyc"
web._check  TXT "v=check2; type=http; every=5s"
kept._steer TXT "v=steer2; policy=nearest; map=uk; check=web; empty=none"
desk._steer TXT "v=steer2; policy=nearest; map=office; check=web"
cdn._steer  TXT "v=steer2; policy=failover; order=a,b; pool=a,b; check=web"
own._steer  TXT "v=steer2; policy=failover; order=e,b; pool=e,b; check=web"
`

// A plan covers clients that only=yes strands, those of a map's net=, and pools of hosts.
func TestPlanWithMapsAndPools(t *testing.T) {
	table := geography(t)
	p, err := Make(options(t, serve(t, table, []string{mapped}), table))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for i := range p.Names {
		got = append(got, line(&p.Names[i]))
	}
	compare(t, got, []string{
		"kept A 2/2>1/2 LOST they get no other site 17.1s+30 [[GB] lon>SERVFAIL]",
		"cdn CNAME 2/2>1/2 17.1s+30 [[US GB ] lon>nyc]",
		"desk A 2/2>1/2 17.1s+30 [[] lon>nyc]",
		"own CNAME 2/2>1/2 17.1s+30 [[US GB ] lon>nyc]",
	})
}
