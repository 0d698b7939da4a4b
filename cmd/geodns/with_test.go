package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

// Regression: a secondary missing a with= zone returned SERVFAIL for dependent failovers but
// reported itself ready.
func TestWithoutTheZoneOfWith(t *testing.T) {
	const head = "$TTL 60\n@ SOA ns1 hostmaster 10 3600 600 604800 60\n NS ns1\nns1 A 127.0.0.1\n"
	primary := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1]}\n",
		[2]string{"zones/infra.example.zone", head + "lon._site TXT \"v=site1; net=192.0.2.0/24\"\n"},
		[2]string{"zones/db.example.zone", head + "db A 192.0.2.1\ndb._steer TXT \"v=steer2; policy=failover; order=lon; with=infra.example.; check=none\"\n"})
	ready := func(zones string) (body string) {
		var list []string
		for z := range strings.FieldsSeq(zones) {
			list = append(list, fmt.Sprintf("{zone: %s, primaries: [%q]}", z, primary.addr()))
		}
		http := harness.FreePort(t).String()
		s := startSiteWith(t, fmt.Sprintf("control: run/control.sock\nhttp: %q\nsecondary: [%s]\n", http, strings.Join(list, ", ")))
		s.http = http
		for z := range strings.FieldsSeq(zones) {
			s.awaitSerial(z, 10)
		}
		harness.Within(harness.Patience, 10*time.Millisecond, func() bool {
			_, body = s.get("/readyz")
			return (body == "ok\n") == (len(list) == 2)
		})
		return body
	}
	if body := ready("db.example"); !strings.HasPrefix(body, "zone infra.example. is not served here, but zone db.example. needs it") {
		t.Errorf("/readyz without infra.example says %q, want that db.example. needs it", body)
	}
	if body := ready("db.example infra.example"); body != "ok\n" {
		t.Errorf("/readyz with infra.example says %q, want ok", body)
	}
}
