package steering

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// zone is a random zone in two versions: with the steering subtrees, and
// without them.
type zone struct {
	name          string
	plain, hidden string   // zone text for the ordinary records and for the subtrees
	owners        []string // names below the apex that have records
	steered       []string
}

// pick returns a random element.
func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// randomZone generates names that a subtree could affect: wildcards (including at the apex), empty
// non-terminals, aliases, delegations, and names that resemble steering labels.
func randomZone(r *rand.Rand, name string) *zone {
	z := &zone{name: name}
	var b strings.Builder
	fmt.Fprintf(&b, "$ORIGIN %s\n$TTL 300\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n", name)
	put := func(owner, format string, args ...any) {
		if !slices.Contains(z.owners, owner) {
			z.owners = append(z.owners, owner)
		}
		fmt.Fprintf(&b, "%s %s\n", owner, fmt.Sprintf(format, args...))
	}
	maybe := func() bool { return r.IntN(2) == 0 }
	put("@", "MX 10 %s", pick(r, "www", "mx1", "nowhere", "a.b.c"))
	for i := range 2 + r.IntN(3) {
		put("www", "A %s.%d", pick(r, "192.0.2", "198.51.100"), i+1)
	}
	for i := range 1 + r.IntN(3) {
		put("mx1", "A 192.0.2.%d", 20+i)
	}
	put("odd", "MX 10 box._site")
	put("mail", "MX 10 mx1")
	put("mail", "MX 10 www")
	put("alias", "CNAME %s", pick(r, "www", "deep.er.ent", "a.w", "nowhere", "lon._site", "_steer"))
	put("a.b.c", "A 192.0.2.30")
	put("deep.er.ent", "TXT \"deep\"")
	if maybe() {
		put("*", "%s", pick(r, "A 192.0.2.80", "TXT \"wild\"", "CNAME www", "MX 10 mx1"))
	}
	if maybe() {
		put("*.w", "A 192.0.2.81")
	}
	if maybe() {
		put("sub", "NS ns.sub")
		put("ns.sub", "A 192.0.2.54")
	}
	if maybe() {
		put("d", "DNAME %s", pick(r, "w", "_site", "nowhere"))
	}
	// These names only resemble steering subtrees.
	for _, owner := range []string{"_tcp", "_sites", "x._tcp", "_site.www", "_steer.a", "lon"} {
		if maybe() {
			put(owner, "TXT \"%s\"", owner)
		}
	}
	z.plain, z.hidden, z.steered = b.String(), subtrees(r), []string{"www", "mail"}
	return z
}

// subtrees returns steering records for www and mail. The check is unused, so nothing is probed.
func subtrees(r *rand.Rand) string {
	text := `lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
*._site TXT "v=site1; net=203.0.113.0/24"
box._site A 192.0.2.99
one._node TXT "v=node2; addr=192.0.2.1"
web._check TXT "v=check2; type=tcp; port=80"
lon._state TXT "v=state1; drain; until=2001-01-01T00:00:00Z"
mail._steer TXT "v=steer2; check=none; type=MX; answers=1"
`
	return text + fmt.Sprintf("www._steer TXT \"v=steer2; check=none; %s\"\n", pick(r, "policy=nearest", "policy=all; answers=1", "policy=failover; order=lon,nyc", "pick=sticky; answers=1"))
}

// questions returns queries for every kind of name.
func (z *zone) questions() (out []dns.Question) {
	var names []string
	for _, o := range z.owners {
		name := strings.TrimPrefix(o+".", "@.") + z.name
		names = append(names, name, "no."+name, "a.no."+name)
		// Include the empty non-terminals above each owner.
		for at := strings.IndexByte(o, '.'); at >= 0; at = strings.IndexByte(o, '.') {
			o = o[at+1:]
			names = append(names, o+"."+z.name, "x."+o+"."+z.name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		for _, typ := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeTXT, dns.TypeMX, dns.TypeCNAME, dns.TypeNS, dns.TypeSOA} {
			out = append(out, dns.Question{Name: name, Qtype: typ})
		}
	}
	return out
}

// below returns queries for names inside the subtrees.
func (z *zone) below() (out []dns.Question) {
	for _, name := range []string{
		"_site", "lon._site", "x.lon._site", "nope._site", "_node", "one._node", "_check", "web._check", "_steer", "www._steer", "x._steer",
		"_state", "lon._state", "LON._Site",
	} {
		for _, typ := range []uint16{dns.TypeTXT, dns.TypeA, dns.TypeANY, dns.TypeNS} {
			out = append(out, dns.Question{Name: name + "." + z.name, Qtype: typ})
		}
	}
	return out
}

// hiddenName reports whether a name is in a subtree.
func (z *zone) hiddenName(name string) bool {
	rel, ok := strings.CutSuffix(strings.ToLower(name), "."+z.name)
	return ok && slices.Contains([]string{"_site", "_node", "_check", "_steer", "_state"}, rel[strings.LastIndexByte(rel, '.')+1:])
}

// touches reports whether a reply involves a matching name.
func touches(m *dns.Msg, match func(string) bool) bool {
	for _, section := range [][]dns.RR{m.Answer, m.Ns, m.Extra} {
		for _, rr := range section {
			if match(rr.Header().Name) {
				return true
			}
			if c, ok := rr.(*dns.CNAME); ok && match(c.Target) {
				return true
			}
		}
	}
	return match(m.Question[0].Name)
}

// isSteered reports whether a name is steered when the subtrees are present.
func (z *zone) isSteered(name string) bool {
	return slices.ContainsFunc(z.steered, func(s string) bool { return strings.EqualFold(name, s+"."+z.name) })
}

func zones(t *testing.T, n int) (list []*zone) {
	r := suite.Rand(t, 0)
	for i := range n {
		list = append(list, randomZone(r, fmt.Sprintf("z%d.test.", i)))
	}
	return list
}

// pair starts two servers, one with the subtrees and one without.
func pair(t *testing.T, on harness.Target, list []*zone, conf string) (with, without *harness.Server) {
	t.Helper()
	full, plain := map[string]string{}, map[string]string{}
	for _, z := range list {
		file := "zones/" + strings.TrimSuffix(z.name, ".") + ".zone"
		full[file], plain[file] = z.plain+z.hidden, z.plain
	}
	with, _ = serve(t, on, conf, full)
	without, _ = serve(t, on, conf, plain)
	return with, without
}

// On BIND, NSD and geodns, adding the subtrees changes no answer outside them, except for steered
// names on geodns.
func TestSubtreesChangeNothingElse(t *testing.T) {
	if err := harness.NoteSources(); err != nil {
		t.Fatal(err)
	}
	list := zones(t, 16)
	for _, kind := range []harness.Kind{harness.BIND, harness.NSD, harness.Geodns} {
		t.Run(string(kind), func(t *testing.T) {
			suite.Extra.Case(t, kind == harness.Geodns)
			on, conf := target, config(harness.TinyGeography(t))
			if kind != harness.Geodns {
				on, conf = peer(t, kind), ""
			}
			with, without := pair(t, on, list, conf)
			compared, steered := 0, 0
			for _, z := range list {
				for _, q := range z.questions() {
					a, b := ask(t, with, q.Name, q.Qtype, ""), ask(t, without, q.Name, q.Qtype, "")
					if kind != harness.Geodns && (touches(a, z.hiddenName) || touches(b, z.hiddenName)) {
						continue
					}
					if kind == harness.Geodns && touches(b, z.isSteered) {
						steered++
						continue
					}
					compared++
					if text(a) != text(b) {
						t.Errorf("%s %s differs:\nwith subtrees: %s\nwithout: %s\n%s", q.Name, dns.Type(q.Qtype), text(a), text(b), z.plain)
					}
				}
			}
			if compared < 3000 || kind == harness.Geodns && steered < 100 {
				t.Errorf("only %d answers were compared, %d steered", compared, steered)
			}
		})
	}
}

// Clients without a key get the same responses as if the subtrees did not exist.
func TestSubtreesAreHidden(t *testing.T) {
	list := zones(t, 16)
	with, without := pair(t, target, list, config(harness.TinyGeography(t)))
	names := map[int]int{}
	for _, z := range list {
		for _, q := range z.below() {
			a, b := ask(t, with, q.Name, q.Qtype, ""), ask(t, without, q.Name, q.Qtype, "")
			names[b.Rcode]++
			if touches(b, z.isSteered) {
				continue // The wildcard points to a steered name.
			}
			if text(a) != text(b) {
				t.Errorf("%s %s shows:\n%s\nwant:\n%s", q.Name, dns.Type(q.Qtype), text(a), text(b))
			}
		}
	}
	if names[dns.RcodeNameError] == 0 || names[dns.RcodeSuccess] == 0 {
		t.Errorf("there were no zones of both kinds, with a wildcard and without: %v", names)
	}
}

// A client with a transfer key can query the stored records with dig.
func TestKeySeesSubtrees(t *testing.T) {
	list := zones(t, 2)
	s, _ := pair(t, target, list, config(harness.TinyGeography(t)))
	z := list[0]
	dig := func(key string, args ...string) string {
		t.Helper()
		args = append([]string{"@127.0.0.1", "-p", strconv.Itoa(s.Port), "-y", "hmac-sha256:" + key, "+norec", "+tries=3"}, args...)
		out, err := exec.Command("dig", args...).CombinedOutput()
		if err != nil {
			t.Fatalf("dig %s: %v\n%s", args, err, out)
		}
		return string(out)
	}
	good := keyName + ":" + secret
	for name, want := range map[string]string{
		"lon._site": "v=site1; net=192.0.2.0/24", "one._node": "v=node2; addr=192.0.2.1", "web._check": "v=check2; type=tcp",
		"www._steer": "v=steer2; check=none; ", "any._site": "v=site1; net=203.0.113.0/24",
	} {
		out := dig(good, name+"."+z.name, "TXT")
		if !strings.Contains(out, "status: NOERROR") || !strings.Contains(out, want) || strings.Contains(out, "Couldn't verify") {
			t.Errorf("a signed query for %s got\n%s\nwant a verified answer with %q", name, out, want)
		}
	}
	if out := dig(good, "www."+z.name, "A"); strings.Count(out, "\tA\t") < strings.Count(z.plain, "\nwww A ") {
		t.Errorf("with the key, www is not what is stored:\n%s", out)
	}
	if out := dig(keyName+":"+strings.Repeat("A", 43)+"=", "lon._site."+z.name, "TXT"); !strings.Contains(out, "NOTAUTH") || strings.Contains(out, "v=site1") {
		t.Errorf("a query for lon._site with a wrong key got\n%s\nwant NOTAUTH and no record", out)
	}
}
