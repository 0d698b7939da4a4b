package prepublish

import (
	"strings"
	"testing"
)

func TestUpdateBreaksAnotherName(t *testing.T) {
	const (
		web    = "web A 192.0.2.1"
		spare  = "\nspare A 192.0.2.2"
		policy = `web._steer TXT "v=steer2; answers=1; check=none"`
		nodes  = `n1._node TXT "v=node2; target=web.example."` + "\n" + `n2._node TXT "v=node2; target=ns1.example."` + "\n"
		pool   = nodes + "www CNAME ns1.example.\n" + `www._steer TXT "v=steer2; pool=n1,n2; check=none"` + "\n"
		alias  = `_alias._steer TXT "v=alias1; target=web.example."`
	)
	checked := func(check string) string {
		return strings.Replace(pool, "check=none", "check=c", 1) + `c._check TXT "v=check2; ` + check + "\"\n"
	}
	probed := checked("type=tcp; port=80")
	for _, tt := range []struct {
		name, kept, brand, deleted, added string
		want                              outcome
	}{
		{name: "the target of an ALIAS", kept: "@ ALIAS web", want: refused},
		{name: "a target behind a CNAME", kept: "@ ALIAS www\nwww CNAME web", want: refused},
		{name: "a farm that is the target of an ALIAS", kept: "@ ALIAS web\n" + policy, want: refused},
		{name: "a pool's host", kept: pool, want: refused},
		{name: "the target of another zone's ALIAS", brand: "@ ALIAS web.example.", want: refused},
		{name: "the host of another zone's pool", brand: pool, want: refused},
		{name: "a checked pool's host", kept: probed, want: accepted},
		{name: "the host of another zone's checked pool", brand: probed, want: accepted},
		{name: "a checked pool's only host", kept: strings.Replace(probed, "n1,n2", "n1", 1), want: refused},
		{name: "a checked pool's last host", kept: strings.Replace(probed, "target=ns1", "target=gone", 1), want: refused},
		{name: "a host that is probed elsewhere", kept: strings.Replace(probed, "target=web", "probe=192.0.2.7; probe-addr=no; target=web", 1), want: refused},
		{name: "a host that only has an agent", kept: checked("type=agent; port=81"), want: refused},
		{name: "a farm's last machine", kept: policy, want: accepted},
		{name: "a farm behind a CNAME", kept: policy + "\nwww CNAME web", brand: "www CNAME web.example.", want: accepted},
		{name: "a farm beside an old flaw", kept: policy + "\nold ALIAS gone", brand: "www CNAME web.example.", want: accepted},
		{name: "one of two targets", kept: "@ ALIAS web\n@ ALIAS spare" + spare, want: accepted},
		{name: "a target that a wildcard replaces", kept: "@ ALIAS web\n* A 192.0.2.2", want: accepted},
		{name: "a target that gets another address", kept: "@ ALIAS web", added: "web AAAA 2001:db8::1", want: accepted},
		{name: "a target with its ALIAS", deleted: "\n" + alias, want: accepted},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := acrossEdit(t, tree{"brand.zone": brandHead + tt.brand + "\n"}, tt.kept+"\n"+web+tt.deleted, tt.kept+"\n"+tt.added)
			e.settings = "keys: [{name: k, algorithm: hmac-sha256, secret: c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI=}]\n" +
				"zone: {example: {updates: [{key: k}]}}\n"
			for _, signed := range []bool{false, true} {
				if got := e.byUpdate(signed); got != tt.want {
					t.Errorf("with strict, and signed %t: the update is %s, want %s", signed, got, tt.want)
				}
			}
			e.level = "warn"
			if got := e.byUpdate(false); got == refused || (got == warned) != (tt.want == refused) {
				t.Errorf("with warn: the update is %s, want a warning exactly if strict refuses it", got)
			}
		})
	}
}
