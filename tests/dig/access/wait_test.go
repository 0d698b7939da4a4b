package access

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// drain --wait proves nothing while a secondary that only one zone has may still hand out the node.
func TestWaitAsksTheSecondaryOfOneZone(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ theirs, want string }{
		"it does not steer":      {"", "still points www.b.example"},
		"it refers to the child": {"zone: {b.example: {" + private + "}}\n", "did not answer a query for www.b.example"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const all = head + "www A 192.0.2.1\nwww A 192.0.2.2\nwww._steer TXT \"v=steer2; check=none; policy=all\"\n"
			const entry = "zone: {b.example: {transfer: {allow: [{peer: 127.0.0.1, strip: true}], notify: [%s]}}}\n"
			s := start(t, fmt.Sprintf(entry, ""), map[string]string{"a.example.": all, "b.example.": all, "c.example.": all})
			second := start(t, fmt.Sprintf("secondary: [{zone: b.example, primaries: [%q]}]\n", s.Addr())+tt.theirs,
				map[string]string{"example.": head + "b NS ns1\n"})
			second.eventually("the zone arrives", func() bool {
				return strings.Contains(second.ask(client{network: "udp", from: inside}, "www.b.example.", dns.TypeA), "192.0.2.1")
			})
			s.reconfigure(fmt.Sprintf(entry, fmt.Sprintf("%q", second.Addr())))
			s.eventually("the secondary is watched", func() bool { return strings.Contains(s.geodns("status", "--peers"), second.Addr()) })
			s.eventually("the wait names the secondary", func() bool {
				out, code := run(t, nil, "drain", "192.0.2.1", "--wait", "1s", "--socket", s.path("c.sock"))
				if code == 0 {
					t.Fatalf("drain --wait succeeded, want it to time out on the secondary:\n%s", out)
				}
				return strings.Contains(out, tt.want)
			})
		})
	}
}
