package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/control"
	"geodns/tests/harness"
)

// pairText returns a zone with out-of-zone name servers.
func pairText(serial int, more string) string {
	return fmt.Sprintf("$TTL 60\n@ SOA ns1.example.net. hostmaster %d 3600 600 604800 60\n@ NS ns1.example.net.\nwww A 192.0.2.1\n", serial) + more
}

// pair returns a primary and a secondary for a.example.
func pair(t *testing.T) (primary, secondary *site) {
	t.Helper()
	at := harness.FreePort(t)
	primary = startSiteWith(t, fmt.Sprintf("store: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1], notify: [%q]}\n%s", at, unwatched),
		[2]string{"zones/a.example.zone", pairText(10, "")})
	http := harness.FreePort(t).String()
	secondary = newSite(t)
	secondary.http = http
	secondary.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: %q\nsecondary:\n  - {zone: a.example, primaries: [%q]}\n  - {zone: missing.example, primaries: [%q]}\n",
		at, http, primary.addr(), primary.addr()))
	secondary.begin()
	return primary, secondary
}

func (s *site) awaitZone(name, what string, ok func(*control.Zone) bool) control.Zone {
	s.t.Helper()
	var z control.Zone
	reached := func() bool {
		z = s.zone(name)
		return ok(&z)
	}
	if !harness.Within(harness.Patience, 10*time.Millisecond, reached) {
		s.t.Fatalf("%s is not %s: %+v %+v", name, what, z, z.Copy)
	}
	return z
}

// A secondary reports its transfer status, and a primary its NOTIFY status.
func TestZoneCopies(t *testing.T) {
	primary, secondary := pair(t)
	z := secondary.awaitZone("a.example", "there", func(z *control.Zone) bool { return z.Serial == 10 && !z.Copy.Next.IsZero() })
	if c := z.Copy; z.State != control.StateServing || z.File != "" || z.Records != 3 || c.Primary != primary.addr() || c.Kind != "AXFR" || c.Confirmed.IsZero() ||
		time.Until(c.Expires) < 6*24*time.Hour || c.Error != "" {
		t.Errorf("the transferred zone is %+v with %+v; want it served without a file or an error, and far from expiry", z, c)
	}
	z = secondary.awaitZone("missing.example", "asked for", func(z *control.Zone) bool { return z.Copy.Error != "" })
	if z.State != control.StateWaiting || z.Serial != 0 || z.Broken() {
		t.Errorf("a zone that the primary lacks is %+v with %+v; want it waiting, and not broken", z, z.Copy)
	}
	if st := secondary.status(); st.Zones != 1 || st.Records != 3 {
		t.Errorf("%d zones with %d records", st.Zones, st.Records)
	}
	secondary.has(`ZONE  .*\na\.example\. +10 +3 +\S+Z +127\.0\.0\.1:\d+ +serving\nmissing\.example\. +0 +0 +never +- +waiting\nmissing\.example\.: not transferred yet; [^\n]*\nmissing\.example\.: [^\n]*\n`, "zone", "status")
	secondary.has(`ZONE  .*\na\.example\.: confirmed by 127\.0\.0\.1:\d+ \S+ ago, transferred by AXFR; next refresh in \S+; expires in 6d23h\n`, "zone", "status", "a.example")
	secondary.refused("geodns zone retransfer", "zone", "reload", "a.example")
	secondary.refused("roll it back on the primary", "zone", "rollback", "a.example", "10")
	secondary.refused("has no file here", "zone", "export", "a.example", "--write")
	secondary.has(`; a\.example\. serial 10, .*\$ORIGIN a\.example\.\n.*www\t\tA\t192\.0\.2\.1\n`, "zone", "export", "a.example")

	// Changes reach the secondary, and the primary records the NOTIFY.
	primary.write("zones/a.example.zone", pairText(10, "new A 192.0.2.2\n"))
	primary.must("reload")
	secondary.awaitSerial("a.example", 11)
	told := primary.awaitZone("a.example", "acknowledged", func(z *control.Zone) bool { return len(z.Notified) == 1 && !z.Notified[0].Pending }).Notified[0]
	if told.Server != secondary.addr() || !told.Known || told.Acknowledged != 11 || told.Serial != 11 || told.Error != "" {
		t.Errorf("the NOTIFY status is %+v, want serial 11 acknowledged by the secondary", told)
	}
	primary.has(`127\.0\.0\.1:\d+: acknowledged serial 11 at \S+Z\n`, "zone", "notify", "a.example")
	primary.has(`ZONE .*\n127\.0\.0\.1:\d+: acknowledged serial 11 at \S+Z\n`, "zone", "status", "a.example")
	secondary.has(`SERIAL .*\n11 +\S+Z  transfer  IXFR  1 +0 .*\n10 +\S+Z  transfer  AXFR .*history begins here\n`, "zone", "history", "a.example")
	secondary.has(`; a\.example\. 10 -> 11, .*\+ new\.a\.example\. 60 IN A 192\.0\.2\.2\n`, "zone", "history", "a.example", "--diff", "11")

	primary.must("zone", "rollback", "a.example", "10")
	secondary.awaitSerial("a.example", 12)
	sameContent(t, "the copy of what was rolled back", secondary.exportedZone("a.example"), readZone(t, "$ORIGIN a.example.\n"+pairText(10, "")))
}

// Retransfer queries the primaries on demand and reports the result.
func TestZoneRetransfer(t *testing.T) {
	primary, secondary := pair(t)
	secondary.awaitSerial("a.example", 10)
	secondary.has(`a\.example\.: serial 10, up to date with 127\.0\.0\.1:\d+\n`, "zone", "retransfer", "a.example")
	secondary.has(`a\.example\.: serial 10, up to date with 127\.0\.0\.1:\d+\n`, "zone", "retransfer", "a.example", "--full")
	secondary.has(`a\.example\.: refresh requested\n`, "zone", "retransfer", "a.example", "--wait", "0s")
	if code, out, _ := secondary.geodns("zone", "retransfer", "missing.example"); code != cli.ExitFailure ||
		!strings.HasPrefix(out, "missing.example.: not transferred: ") {
		t.Errorf("retransfer of a zone that the primary lacks: exit code %d, output %q; want 1 and \"not transferred\"", code, out)
	}

	if code, body := secondary.get("/readyz"); code != 503 || !strings.HasPrefix(body, "zone missing.example. has not been transferred from its primaries yet: ") || strings.Contains(body, "a.example") {
		t.Errorf("readyz: %d %s", code, body)
	}

	// The metrics agree.
	code, body := secondary.get("/metrics")
	for _, want := range []string{
		`geodns_secondary_zones{state="serving"} 1`, `geodns_secondary_zones{state="waiting"} 1`, `geodns_secondary_zones{state="expired"} 0`,
		`geodns_zone_serial{zone="a.example."} 10`, `geodns_zone_records{zone="a.example."} 3`, "geodns_zones 1\n", "geodns_records 3\n",
		`geodns_zone_expires_seconds{zone="a.example."} 60`, `geodns_transfers_total{kind="axfr"} 0`,
	} {
		if !strings.Contains(body, want) {
			t.Errorf("%d: metrics lack %s", code, want)
		}
	}
	if strings.Contains(body, `geodns_zone_loaded_timestamp_seconds{zone="a.example."}`) {
		t.Error("a secondary zone has a load time, although it has no file")
	}
	if err := primary.end(); err != nil {
		t.Fatal(err)
	}
	if code, out, _ := secondary.geodns("zone", "retransfer", "a.example"); code != cli.ExitFailure ||
		!strings.Contains(out, "not transferred: ") {
		t.Errorf("retransfer without the primary: exit code %d, output %q; want 1 and \"not transferred\"", code, out)
	}
	if _, body := secondary.get("/metrics"); !strings.Contains(body, `geodns_secondary_zones{state="failing"} 1`) {
		t.Error("the copy does not count as failing")
	}
	// Regression: until the zone expired, only zone status reported the failure.
	secondary.has(`.*! 1 zone not refreshed for \S+; the first to expire is a\.example\., in 6d23h: .*`, "status")
}

// Regression: a drain on a secondary appeared to apply everywhere, although other servers kept
// answering with the site.
func TestDrainOnSecondary(t *testing.T) {
	primary, secondary := pair(t)
	primary.write("zones/a.example.zone", pairText(11, "www A 198.51.100.1\nlon._site TXT \"v=site1; net=192.0.2.0/24\"\nnyc._site TXT \"v=site1; net=198.51.100.0/24\"\nwww._steer TXT \"v=steer2; check=none\"\n"))
	primary.must("reload")
	secondary.awaitSerial("a.example", 11)
	secondary.has(`this drain is local because this server is a secondary of `+regexp.QuoteMeta(primary.addr())+`; other servers still answer with lon; to drain it everywhere, run geodns drain on the primary, or with --local on each secondary\n.*`, "drain", "lon")
	if out := primary.must("drain", "lon"); strings.Contains(out, "this drain is local") {
		t.Errorf("a drain on the primary claims to be local:\n%s", out)
	}
}

// Regression: a secondary that switched from a key for stripped zones to a key for full zones kept
// its stripped copy, because the serial was unchanged. It then answered with both databases of a
// failover. This also happened if the key changed across a restart, or while the primary was down.
func TestOtherKey(t *testing.T) {
	const keys = "keys:\n  - {name: plain., algorithm: hmac-sha256, secret: \"cGxhaW4gcGxhaW4gcGxhaW4gcGxhaW4gcGxhaW4gMzI=\"}\n" +
		"  - {name: xfer., algorithm: hmac-sha256, secret: \"eGZlciB4ZmVyIHhmZXIgeGZlciB4ZmVyIHhmZXIgMzI=\"}\n"
	primary := startSiteWith(t, "store: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\n"+unwatched+keys+
		"transfer: {allow: [{peer: \"key:plain.\", strip: true}, \"key:xfer.\"]}\n",
		[2]string{"zones/a.example.zone", pairText(10, "www._steer TXT \"v=steer2; policy=all; check=none\"\n")})
	secondary, at, from := newSite(t), harness.FreePort(t), primary.addr()
	configure := func(key string) {
		secondary.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\n%ssecondary: [{zone: a.example, primaries: [%q], key: %s}]\n",
			at, keys, from, key))
	}
	has := func(what string, records int) {
		t.Helper()
		secondary.awaitZone("a.example", what, func(z *control.Zone) bool { return z.Serial == 10 && z.Records == records })
	}
	configure("plain.")
	secondary.begin()
	has("there without its steering", 3)
	configure("xfer.")
	secondary.geodns("reload") // warns about the inline secret
	has("there with its steering", 4)
	configure("plain.")
	secondary.restart()
	has("without it after a restart", 3)

	if err := primary.end(); err != nil {
		t.Fatal(err)
	}
	configure("xfer.")
	secondary.geodns("reload") // warns about the inline secret
	secondary.restart()
	primary.log = &harness.Output{}
	primary.begin()
	secondary.geodns("zone", "retransfer", "a.example")
	has("with it once the primary is back", 4)
}

// Regression: a file named after a secondary zone took that zone out of service. So did removing
// the file, or removing the configuration entry to promote the secondary.
func TestFileBesideCopy(t *testing.T) {
	_, s := pair(t)
	s.awaitSerial("a.example", 10)
	serves := func(what string, serial uint32) {
		t.Helper()
		if r := s.ask("a.example.", dns.TypeSOA); len(r.Answer) != 1 || r.Answer[0].(*dns.SOA).Serial != serial {
			t.Fatalf("%s: serial %d is not served: %v\n%s", what, serial, r.Answer, s.log)
		}
	}
	s.write("zones/a.example.zone", pairText(5, ""))
	code, out, _ := s.geodns("reload")
	if code != cli.ExitFailure || !strings.Contains(out, "this file is not used") {
		t.Errorf("reload with a file for a secondary zone: exit code %d, output %q; want a failure that says the file is not used", code, out)
	}
	serves("beside a file", 10)
	s.must("zone", "retransfer", "a.example")
	if err := os.Remove(filepath.Join(s.dir, "zones/a.example.zone")); err != nil {
		t.Fatal(err)
	}
	s.must("reload", "--force")
	serves("after the file went", 10)

	// Promotion: the file takes over, with a higher serial than the transferred copy.
	s.write("zones/a.example.zone", pairText(5, "more A 192.0.2.2\n"))
	text, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	config, _, _ := strings.Cut(string(text), "secondary:")
	s.write("geodns.yaml", config)
	s.must("reload")
	serves("promoted", 11)
}
