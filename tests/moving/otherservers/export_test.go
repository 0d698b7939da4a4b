package otherservers

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"geodns/tests/harness"
)

func TestDiffBelievesExport(t *testing.T) {
	t.Parallel()
	p := startProvider(t, "recursion no;")
	for _, c := range []struct {
		name, zone, export, line string
		code                     int
		want                     string
	}{
		{"standby", "example.org", "export.txt", "mx7 A 198.51.100.26", 1, "- mx7.example.org. 3600 IN A 198.51.100.26\n"},
		{"steered standby", "example.org", "export.txt", "www A 203.0.113.10 ; AWS routing=FAILOVER", 0, "routing policy of Route 53"},
		{"member of a pool", "example.org", "export.txt", "static CNAME a.cdn.example.", 0, "No differences"},
		{"flattened CNAME", "example.org", "export.txt", "@ CNAME www", 0, "No differences"},
		{"same ALIAS", "example.org", "export.txt", "@ ALIAS www", 0, "No differences"},
		{"other ALIAS", "example.org", "export.txt", "@ ALIAS b.cdn.example.", 0, "ALIAS of b.cdn.example. in the export"},
		{"owner without dot", "wild.example", "wild.txt", "crm.wild.example A 198.51.100.7", 1, "contains the zone name twice"},
	} {
		t.Run(c.name, func(t *testing.T) {
			write(t, filepath.Join(p.dir, "more.txt"), read(t, filepath.Join(p.dir, c.export))+c.line+"\n")
			p.diff(t, "--export more.txt zones/"+c.zone+".zone", c.code, c.want)
		})
	}
	write(t, filepath.Join(p.dir, "small.yaml"), "limits: {zone-file: 1MiB}\n")
	const limited = "--config small.yaml --export large.txt zones/example.org.zone"
	write(t, filepath.Join(p.dir, "large.txt"), strings.Repeat(";\n", 1<<20))
	p.diff(t, limited, 2, "large.txt", "limits.zone-file")
	write(t, filepath.Join(p.dir, "large.txt"), "$GENERATE 1-60000 www 60 A 198.51.100.10\n")
	p.diff(t, limited, 2, "large.txt", "limits.zone-file")
}

func TestDiffOffersNoRecordOfProxy(t *testing.T) {
	t.Parallel()
	addr := harness.FreePort(t)
	p := provider{unpack(t, "proxy", "@PORT@", fmt.Sprint(addr.Port())), addr.String()}
	startBIND(t, filepath.Join(p.dir, "named.conf"), p.addr, "example.org")
	p.diff(t, "--export export.txt zones", 0, "export.txt:2:1: warning: Cloudflare proxied", "www.example.org. is proxied")
	for _, c := range []struct{ name, pattern, with, want string }{
		{"forgotten records", `^(crm|www TXT).*`, "crm A 198.51.100.8", "-crm A -www TXT +crm A"},
		{"forgotten proxied names", `^(blog|\*).*`, "", "-* CNAME -blog CNAME"},
		{"copied record of the proxy", `^crm`, "www HTTPS 1 . alpn=h3,h2 ipv4hint=203.0.113.1\ncrm", "+www HTTPS"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p.edit(t, "zones/example.org.zone", c.pattern, c.with)
			if got := changedRecords(t, p.diff(t, "-o json --export export.txt zones", 1)); got != c.want {
				t.Errorf("got the differences %q, want %q", got, c.want)
			}
		})
	}
}

func TestDiffCountsRecordsThatNeedProxy(t *testing.T) {
	t.Parallel()
	addr := harness.FreePort(t)
	p := provider{unpack(t, "proxy", "@PORT@", fmt.Sprint(addr.Port())), addr.String()}
	startBIND(t, filepath.Join(p.dir, "named.conf"), p.addr, "example.org")
	const tunnel = "0123.CFargotunnel.com."
	for _, c := range []struct{ name, exported, copied, want string }{
		{"tunnel", "CNAME " + tunnel, "CNAME " + tunnel, "-blog CNAME"},
		{"tunnel as ALIAS", "CNAME " + tunnel, "ALIAS " + tunnel, "-blog CNAME"},
		{"placeholder", "AAAA 100::", "AAAA 100::", "-blog AAAA"},
		{"IPv4 placeholder", "A 192.0.2.0", "A 192.0.2.0", "-blog A"},
		{"other IPv4 placeholder", "A 192.0.2.1", "A 192.0.2.1", "-blog A"},
		{"replaced placeholder", "AAAA 100::", "A 198.51.100.8", "-blog AAAA +blog A"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p.edit(t, "export.txt", "CNAME pages.example.net.", c.exported)
			p.edit(t, "zones/example.org.zone", "CNAME pages.example.net.", c.copied)
			if got := changedRecords(t, p.diff(t, "-o json --export export.txt zones", 1, "works only at Cloudflare")); got != c.want {
				t.Errorf("got the differences %q, want %q", got, c.want)
			}
		})
	}
}
