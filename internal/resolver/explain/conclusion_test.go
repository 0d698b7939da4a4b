package explain

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/geo"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

func TestFullSiteEndsAtTheRoomGate(t *testing.T) {
	a, b := Item{Name: "192.0.2.1", Site: "a"}, Item{Name: "192.0.2.2", Site: "b"}
	both := []Item{a, b}
	d := (&Choice{Stage: "normal", Ranking: []Ranked{{Site: "a"}, {Site: "b"}}, Steps: []Step{
		{Step: "members", In: both},
		{Step: "not-drained", In: both},
		{Step: "live", In: both},
		{Step: "spread", In: both[1:], Out: []Item{{Name: "a", Takes: new(40.0)}}},
		{Step: "answers", In: both[1:]},
	}}).Diagram()
	if got := d.result(); got != "b, because a accepts only 40 % of its clients" {
		t.Errorf("the verdict is %q, want b chosen because a accepts only 40 %% of its clients", got)
	}
}

// A server of an earlier release sends no verdict.
func TestTextWithoutAVerdict(t *testing.T) {
	var out strings.Builder
	r := Report{Question: Question{Name: "example.org.", Type: "A"}}
	if err := r.Text(&out, false); err != nil || !strings.HasPrefix(out.String(), "example.org. A asked by") {
		t.Errorf("Text wrote %q (error %v), want the tree from the first line", &out, err)
	}
}

const verdictZone = `$ORIGIN v.example.
$TTL 60
@       SOA   ns hostmaster 1 1 1 1 1
@       NS    ns
none    A     192.0.2.1
none    HTTPS 1 . ipv4hint=192.0.2.1
db      A     192.0.2.1
db      HTTPS 1 . ipv4hint=192.0.2.1
live    A     192.0.2.2
live    HTTPS 1 . ipv4hint=192.0.2.2
both    HTTPS 1 live ipv4hint=192.0.2.2
both    HTTPS 2 none ipv4hint=192.0.2.1
todb    A     192.0.2.1
tonone  A     192.0.2.1
sorry   A     192.0.2.1
sorry   AAAA  2001:db8::1
plain   CNAME none
cdb     CNAME db
cnone   CNAME none
csorry  CNAME sorry
cgone   CNAME gone
cloop   CNAME cloop
mail    MX    10 mx1
mail    MX    20 mx2
mx1     A     192.0.2.1
mx2     A     192.0.2.2
_s._tcp SRV   1 1 25 mx1
web._check     TXT "v=check2; type=http"
sql._check     TXT "v=check2; type=mysql; use=db; role=writable"
lon._site      TXT "v=site1; net=198.51.100.0/24; at=51.51,-0.13"
none._steer    TXT "v=steer2; check=web; empty=none"
db._steer      TXT "v=steer2; policy=failover; order=192.0.2.1; check=sql"
live._steer    TXT "v=steer2; check=web"
todb._steer    TXT "v=steer2; check=web; empty=db"
tonone._steer  TXT "v=steer2; check=web; empty=none.v.example."
sorry._steer   TXT "v=steer2; check=web; empty=192.0.2.99"
cdb._steer     TXT "v=steer2; policy=nearest; cname=lon:db.v.example.; check=none"
cnone._steer   TXT "v=steer2; policy=nearest; cname=lon:none.v.example.; check=none"
csorry._steer  TXT "v=steer2; policy=nearest; cname=lon:sorry.v.example.; check=none"
cgone._steer   TXT "v=steer2; policy=nearest; cname=lon:gone.v.example.; check=none"
cloop._steer   TXT "v=steer2; policy=nearest; cname=lon:cloop.v.example.; check=none"
mail._steer    TXT "v=steer2; type=MX; check=web; backup=forwards"
_s._tcp._steer TXT "v=steer2; type=SRV; check=web; empty=none"
`

func TestVerdictAgreesWithTheResponse(t *testing.T) {
	table := networks(t)
	snap := serve(t, verdictZone, table, situation{copy: true, probed: true, down: []string{"192.0.2.1", "2001:db8::1"}})
	expectVerdicts(t, snap, table, []conclusionCase{
		{"none", "HTTPS", "NOERROR", 1, "gets the HTTPS records without address hints"},
		{"db", "HTTPS", "NOERROR", 1, "gets the HTTPS records without address hints"},
		{"live", "HTTPS", "NOERROR", 1, "gets the HTTPS records with address hints for 192.0.2.2"},
		{"both", "HTTPS", "NOERROR", 2, "gets the HTTPS records, with address hints adjusted by steering"},
		{"todb", "A", "SERVFAIL", 0, "gets SERVFAIL, because no writable node was found"},
		{"tonone", "A", "NOERROR", 0, "gets an empty answer"},
		{"sorry", "AAAA", "NOERROR", 0, "gets an empty answer, because no node is live and the fallback has no AAAA record"},
		{"plain", "A", "NOERROR", 1, "gets only an alias, because no eligible A record is live"},
		{"cdb", "A", "SERVFAIL", 0, "gets SERVFAIL, because no writable node was found"},
		{"cnone", "A", "NOERROR", 1, "gets only an alias, because no eligible A record is live"},
		{"cnone", "TXT", "NOERROR", 1, "gets only an alias, because none.v.example has no TXT records"},
		{"csorry", "A", "NOERROR", 2, "is steered to sorry.v.example, where it gets the fallback"},
		{"cgone", "A", "NXDOMAIN", 1, "gets NXDOMAIN, because its alias leads to gone.v.example, which does not exist"},
		{"cloop", "A", "NOERROR", 1, "gets only aliases"},
		{"mail", "MX", "NOERROR", 2, "gets mx1.v.example and mx2.v.example"},
		{"_s._tcp", "SRV", "NOERROR", 0, "gets an empty answer, because no eligible SRV record is live"},
	})
}

type conclusionCase struct {
	name, typ, rcode string
	records          int
	want             string // a part of the verdict
}

func expectVerdicts(t *testing.T, snap *snapshot.Snapshot, table *geo.Table, cases []conclusionCase) {
	t.Helper()
	for _, tt := range cases {
		r := ask(t, snap, table, tt.name+".v.example "+tt.typ+" 203.0.113.7")
		if r.Answer.Rcode != tt.rcode || len(r.Answer.Answer) != tt.records {
			t.Errorf("%s %s: got %s with %v, want %s with %d records",
				tt.name, tt.typ, r.Answer.Rcode, r.Answer.Answer, tt.rcode, tt.records)
		}
		if !strings.Contains(r.Conclusion, tt.want) {
			t.Errorf("%s %s: the verdict is %q, want %q in it", tt.name, tt.typ, r.Conclusion, tt.want)
		}
	}
}

// signWithoutTables replaces the zone of w with a signed one that has no signatures for steered answers.
func signWithoutTables(t *testing.T, snap *snapshot.Snapshot, name string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	public, _ := private.PublicKey.Bytes()
	key := dnssec.Key{DNSKEY: append([]byte{1, 1, 3, dns.ECDSAP256SHA256}, public[1:]...), Signer: private}
	var apex wire.Name
	apex.Set([]byte(name))
	served, _ := snap.Zones.Find(&apex, false)
	z, _, err := dnssec.Sign(t.Context(), dnssec.Request{
		Zone: served.Zone, Afresh: true, Now: time.Now(),
		Keys:   &dnssec.Keys{DNSKEY: [][]byte{key.DNSKEY}, TTL: 300, Entry: []dnssec.Key{key}, Data: key},
		Tables: func([]wire.RR) ([]dnssec.TableSpec, [][]byte) { return nil, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	signed := snapshot.Steered(steer.Signed(served.Steering.Program, z, nil))
	snap.Zones = snap.Zones.With(snapshot.Change{Put: []*snapshot.Served{signed}})
}

func TestVerdictWithoutSignatureTables(t *testing.T) {
	text := verdictZone + "many._steer TXT \"v=steer2; type=MX; check=web; answers=1\"\n"
	for i := range dnssec.MaxGroup + 1 {
		text += fmt.Sprintf("many MX 10 m%d\nm%d A 192.0.2.%d\n", i, i, 100+i)
	}
	table := networks(t)
	snap := serve(t, text, table, situation{copy: true})
	signWithoutTables(t, snap, "\x01v\x07example\x00")
	expectVerdicts(t, snap, table, []conclusionCase{
		{"live", "A", "NOERROR", 1, "gets records without steering"},
		{"db", "A", "SERVFAIL", 0, "gets SERVFAIL"},
		{"many", "MX", "NOERROR", dnssec.MaxGroup + 1, "gets all MX records"},
	})
}
