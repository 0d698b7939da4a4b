package latencymap

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"geodns/internal/geo/place"
)

func TestFormats(t *testing.T) {
	want := []sample{pack(netip.MustParseAddr("192.0.2.1"), 23.5), pack(netip.MustParseAddr("2001:db8:1::1"), 140)}
	const csv, request = "client,rtt_ms\n192.0.2.1,23.5\n2001:db8:1::1,140\n", ` - - [20/Nov/2026:12:00:00 +0000] "GET /? rtt=1 HTTP/1.1" 200 5 "-" "x rtt=2"`
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(csv)
	for _, text := range []string{
		"192.0.2.1 23500\n2001:db8:1::1 140000",
		"192.0.2.1" + request + " 23500\n2001:db8:1::1" + request + " rtt=140000 rt=0.003\n",
		`{"remote_addr":"192.0.2.1","ua":"\",\"rtt\":1","tcpinfo_rtt":"23500"}` + "\n" + `{ "client": "2001:db8:1::1", "rtt": 140000 }`,
		csv, csv + "client,rtt_ms\n", utf16, "\ufeff" + strings.ReplaceAll(csv, "\n", "\r\n"), strings.ReplaceAll(csv, "\n", "\r"),
		"192.0.2.1,23.5\n2001:db8:1::1,140\n",
		"Times in May\n\n\"RTT (ms)\";note;Client\n23,5;\"a;b\";::ffff:192.0.2.9\n;;\n140 ms;;2001:db8:1:2::/64\n",
		"# comment\nclient\trtt_ms\n192.0.2.1:443\t23.5\n[2001:db8:1::1]:443\t140\n",
	} {
		var s Samples
		if f, err := s.Read("a", strings.NewReader(text), "f"); err != nil || f.Bad > 0 || !slices.Equal(*s.of("a"), want) {
			t.Errorf("Read(%q) = %+v, %v with the samples %v; want %v and no bad line", text, f, err, *s.of("a"), want)
		}
	}
}

func TestBadInput(t *testing.T) {
	for text, want := range map[string]string{
		`192.0.2.1 - - [20/Nov/2026:12:00:00 +0000] "GET / HTTP/1.1" 200 512`:                 "no valid samples: f:1: expected nginx's",
		`192.0.2.1 - - [20/Nov/2026:12:00:00 +0000] "GET / HTTP/1.1" 200 512 "-" "a rtt=100"`: "no valid samples",
		"client,rtt_us\n192.0.2.1,23500\n":                                                    "no valid samples: f:1: expected",
		"192.0.2.1 0.023\n":                                                                   `f:1: "0.023" is not a valid round-trip time`,
		"client,rtt_ms\n192.0.2.1,\"1,234\"\n":                                                `f:2: "1,234" is not`,
		"192.0.2.1,23500\n":                                                                   "they seem to be microseconds",
		"192.0.2.1 23\n":                                                                      "most times are below 1 ms",
		"client,rtt_ms\r\n192.0.2.1,5\r\n192.0.2.300,5\r\n192.0.2.1,NaN\r\n":                  `{1 2 [f:3: "192.0.2.300" is not a valid IP address f:4: "NaN" is not`,
		"192.0.2.1 5000\n" + strings.Repeat("x", 100_000) + "\n192.0.2.1 -\n":                 `f:3: "-" is not`,
		"192.0.2.1 5000\n" + strings.Repeat("x\n", 50):                                        "{1 50 [f:2:",
	} {
		if got := fmt.Sprint(new(Samples).Read("a", strings.NewReader(text), "f")); !strings.Contains(got, want) {
			t.Errorf("%.80q: %.400s, want %s", text, got, want)
		}
	}
}

func germany() *Today {
	b := place.NewBuilder()
	b.AddIPv4(0, b.Place(place.Place{Country: "DE", Continent: "EU"}))
	return &Today{Table: b.Table()}
}

func TestDecisions(t *testing.T) {
	type times struct {
		network, n int
		a, b       float64 // 0 if the site has no samples
	}
	usual := []times{{1, 10, 50, 20}, {2, 10, 60, 30}, {3, 10, 40, 10}, {4, 10, 40, 10}}
	for name, tt := range map[string]struct {
		times []times
		want  string
	}{
		"country":              {usual, "map[DE:{[b a] false}] map[]"},
		"exception":            {append(usual[:4:4], times{9, 10, 10, 30}), "map[DE:{[b a] false}] map[10.0.9.0/24:{[a b] false}]"},
		"small gain":           {append(usual[:4:4], times{9, 10, 28, 30}), "map[DE:{[b a] false}] map[]"},
		"few samples":          {append(usual[:4:4], times{9, 9, 10, 30}), "map[DE:{[b a] false}] map[]"},
		"one site":             {[]times{{1, 100, 10, 0}, {2, 100, 10, 0}, {3, 100, 10, 0}}, "nothing learned"},
		"one network":          {[]times{{1, 1000, 50, 20}}, "map[] map[10.0.1.0/24:{[b a] false}]"},
		"different clients":    {[]times{{1, 10, 50, 0}, {2, 10, 50, 0}, {3, 10, 50, 0}, {4, 10, 0, 20}, {5, 10, 0, 20}, {6, 10, 0, 20}}, "map[DE:{[b a] false}]"},
		"a site's own clients": {append(usual[:4:4], times{5, 99, 2, 0}, times{6, 99, 2, 0}, times{7, 99, 2, 0}, times{8, 99, 2, 0}, times{9, 99, 2, 0}), "map[DE:{[b a] false}]"},
	} {
		var s Samples
		for _, x := range tt.times {
			for site, ms := range map[string]float64{"a": x.a, "b": x.b} {
				if list := s.of(site); ms > 0 {
					client := netip.AddrFrom4([4]byte{10, 0, byte(x.network), 1})
					*list = append(append(*list, pack(client, 9000)), slices.Repeat([]sample{pack(client, ms)}, x.n-1)...)
				}
			}
		}
		r, err := Learn(&s, germany(), 10)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(r.Countries, r.Networks)
		}
		if !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s: %s, want %s", name, got, tt.want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("192.0.2.1 23500\n::1 \"x\" rtt=5\n", "client;rtt_ms\r\n\"192.0.2.1\";2,5\r\n")
	f.Add("\xff\xfe1\x00", "2002:c000:201::1,5\n")
	f.Fuzz(func(t *testing.T, a, b string) {
		var s Samples
		for site, text := range map[string]string{"a": a, "b": b} {
			if got, _ := s.Read(site, strings.NewReader(text), "f"); got.Good != len(*s.of(site)) {
				t.Fatalf("Read counted %d good lines and stored %d samples, want the same", got.Good, len(*s.of(site)))
			}
		}
		if r, err := Learn(&s, germany(), 1); err == nil {
			for p, o := range r.Networks {
				if p != p.Masked() || len(o.Sites) != 2 {
					t.Fatalf("learned %v with %v, want a masked prefix and 2 sites", p, o)
				}
			}
		}
	})
}
