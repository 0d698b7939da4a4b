package steer_test

import (
	"net/netip"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// This file tests where records of version 1 compile and answer differently. The scenes of the specification that
// set version1 test the rules for mail backups and busy nodes.

func TestVersion1Probes(t *testing.T) {
	const (
		web      = `web._check TXT "v=check1; type=http"` + "\n"
		apex     = `_steer TXT "v=steer1; check=web"` + "\n"
		external = `out._node TXT "v=node1; target=cdn.test."` + "\n"
	)
	for _, c := range [][2]string{
		{`www._steer TXT "v=steer1"`, ""},
		{`_steer TXT "v=steer1; check=none"` + "\n" + `none._check TXT "v=check1; type=icmp"`, "192.0.2.1 icmp "},
		{`_steer TXT "v=steer1; check=m"` + "\n" + `m._check TXT "v=check1; type=smtp"`, "192.0.2.1 smtp "},
		{web + apex, "192.0.2.1 http "},
		{web + `*._steer TXT "v=steer1; check=web"`, "192.0.2.1 http "},
		{web + external + `cdn._steer TXT "v=steer1; pool=out; check=web"`, "cdn.test. http cdn.example"},
		{web + external + "*.apps CNAME www\n" + `*.apps._steer TXT "v=steer1; pool=out; check=web"`, "cdn.test. http geodns-probe.apps.example"},
		{web + apex + `a._node TXT "v=node1; addr=192.0.2.1; probe=10.0.0.1"`, "10.0.0.1 http , 192.0.2.1 http "},
		{web + apex + `a._node TXT "v=node1; addr=192.0.2.1; probe=10.0.0.1; probe-addr=no"`, "10.0.0.1 http "},

		// Each record has its own version.
		{web + apex + `a._node TXT "v=node2; addr=192.0.2.1; probe=10.0.0.1"`, "10.0.0.1 http , 192.0.2.1 http "},
		{web + `_steer TXT "v=steer2; check=web"`, "192.0.2.1 http "},
		{apex + `web._check TXT "v=check2; type=http"`, "192.0.2.1 http example"},
	} {
		wantProbes(t, c[0], c[1])
	}
}

func TestVersion1HasNoBuiltinChecks(t *testing.T) {
	wantRefusal(t, `www._steer TXT "v=steer1; check=http"`, "or use v=steer2")
	wantRefusal(t, `www._steer TXT "v=steer1; check=none"`, `check "none" not found; declare none._check, or correct the name`)
}

func TestVersion1AnswersAllRecordsWithTheirOwnTTL(t *testing.T) {
	for _, pick := range []string{"weighted", "sticky"} {
		c := serve(t, top+pool("www", 3)+`www._steer TXT "v=steer1; pick=`+pick+`"`, noWorld(t))
		r := c.rule(t, "www", wire.TypeA)
		c.ask(netip.MustParseAddr("10.0.0.1"), 1)
		answer := picked(c.addrs(t, "www", steer.V4), c.chooser.Address(&c.moment, r, steer.V4, nil))
		if ttl := r.TTL(3600, false); len(answer) != 3 || ttl != 3600 {
			t.Errorf("pick=%s answers %v with a TTL of %d, want three addresses and 3600", pick, answer, ttl)
		}
	}
}
