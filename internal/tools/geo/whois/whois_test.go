package whois

import (
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/geo"
	"geodns/internal/geo/place"
)

func (f *fixture) expect(t *testing.T, named, pattern string) {
	t.Helper()
	f.lines = nil
	f.Do(t.Context(), addrs(named), nil, false)
	if got := strings.Join(f.lines, "\n"); !regexp.MustCompile(pattern).MatchString(got) {
		t.Errorf("%s: got %s\nwant %s", named, got, pattern)
	}
}

const provider = "NetRange: 5.0.0.0 - 5.127.255.255\n\nOrgName: Example\nCity: Reston\nStateProv: VA\nCountry: US\n\n"

func TestRDAP(t *testing.T) {
	holder := func(adr string) string {
		return `"entities":[{"roles":["abuse"],"vcardArray":["vcard",[["adr",{"cc":"JP"},"text",""]]]},{"roles":["registrant"],"vcardArray":["vcard",[["adr",` + adr + `]]]}]`
	}
	for want, h := range map[string]http.HandlerFunc{
		"^5.1.0.0/16 SE,, rdap 127":                     wide(`"country":"se","remarks":7`),
		"^5.1.2.0/23 GB":                                body(`{"startAddress":"5.1.1.0","endAddress":"5.1.4.9","country":"UK"}`),
		"^5.1.2.0/24 FR":                                body(`{"startAddress":"5.1.2.3","endAddress":"5.1.2.3","country":"FR"}`),
		"^5.1.2.0/24 ,, rdap":                           body(`{"startAddress":"0.0.0.0","endAddress":"255.255.255.255","country":"FR"}`),
		"^5.1.2.0/24 ,,.*error=<nil>":                   http.NotFound,
		"/16 NO":                                        redirect(webServer(t, wide(`"country":"NO"`))),
		"/16 BR":                                        wide(holder(`{},"text",["","","","","","","BR"]`)),
		"/16 CA.*incomplete=.*not contacted":            wide(`"port43":"127.0.0.2",` + holder(`{"label":"1 Main St\nCanada"},"text",["",""]`)),
		"/16 US,, whois":                                wide(`"port43":"` + textServer(t, "", provider) + `"`),
		" https://a.example/f.csv ":                     wide(`"country":"SE","links":[{"rel":"geofeed","href":"https://a.example/f.csv"}]`),
		"error=.*127.0.0.2 is a loopback":               redirect("http://127.0.0.2/"),
		"error=.*too many redirects":                    redirect("/rdap/ip/5.1.2.3"),
		"error=.*not valid JSON":                        body("<html>"),
		"error=.*too large":                             body(strings.Repeat(" ", 2*maxReply)),
		"error=.*does not cover the queried address":    body(`{"startAddress":"6.0.0.0","endAddress":"6.0.0.255","country":"FR"}`),
		"error=.*reply does not cover the queried addr": body(`[]`),
	} {
		newFixture(t, h, "").expect(t, "5.1.2.3", want)
	}
	f := newFixture(t, body(`{"startAddress":"2a00:1:2::","endAddress":"2a00:1:2:ffff:ffff:ffff:ffff:ffff","country":"FR"}`), "")
	f.expect(t, "2a00:1:2::3 4.0.0.1 6.0.0.1 2002:a00:1::", "^2a00:1:2::/48 FR.*\n.*not contacted.*\n.*no RDAP server.*\n.*10.0.0.1 is a private")
	newFixture(t, body("<html>"), textServer(t, "", provider)).expect(t, "5.1.2.3", "/16 US,, whois")
}

func TestWhois(t *testing.T) {
	rwhois := func(reply string) string { return "rwhois://" + textServer(t, "%rwhois V-1.5:003fff:00 x\r\n", reply) }
	customer := rwhois("network:City;I:Denver\r\nnetwork:IP-Network:5.1.2.0/29\r\nnetwork:State:co\r\nnetwork:Country-Code:US\r\n\r\n" +
		"network:IP-Network:5.1.0.0/16\r\nnetwork:Country-Code:CA\r\n\r\n%ok\r\n")
	refer := provider + "ReferralServer: "
	long := provider
	for range maxReferrals + 1 {
		long = "refer: " + textServer(t, "", long)
	}
	const troy = "network:IP-Network:5.1.2.0/24\nnetwork:City:Troy\nnetwork:State:NY\nnetwork:Country-Code:US\n\n"
	for want, reply := range map[string]string{
		"^5.1.2.0/24 US,CO,Denver rwhois":            "refer: " + textServer(t, "", refer+customer) + "\n\ninetnum: 5.0.0.0 - 5.255.255.255\n",
		"Denver rwhois":                              refer + rwhois("%referral "+customer+"/auth-area=5.1.0.0/16\n%ok\n"),
		"US,NY,Troy rwhois.*incomplete=<nil>":        refer + rwhois(troy+"%referral rwhois://127.0.0.2:4321/auth-area=.\n%ok\n"),
		"/24 US,NY,Troy.*incomplete=<nil>":           refer + rwhois(troy+"%referral rwhois://127.0.0.2:4321/auth-area=5.0.0.0/8\n%ok\n"),
		"/16 US,, .*incomplete=<nil>":                refer + rwhois("%referral rwhois://127.0.0.2:4321/auth-area=.\n%ok\n"),
		"^5.1.0.0/22 US,TX,Austin":                   provider + "NetRange: 5.1.0.0 - 5.1.3.255\n\nCity: Austin\nStateProv: TX\nCountry: US\n",
		"^5.1.0.0/16 BR":                             "inetnum: 5.1/16\ncountry: BR\n\nperson: x\ncountry: PT\n",
		"^5.1.2.0/24 SE,, ":                          "inetnum: 5.1.2.0/24\ncountry: SE # really\ncity: a\",#\x1b\nstate: ,\n",
		"^5.1.2.0/23 JP":                             "inetnum: 5.1.2.0/23\nrefer: " + rwhois("network:IP-Network:5.0.0.0/8\nnetwork:Country:JP\n%ok\n"),
		"^5.1.2.0/24 ,, whois":                       "inetnum: 5.1.0.0/16\ncountry: EU\n",
		"^5.1.2.0/24 ,,.*error=<nil>":                "%ERROR:101: no entries found\n",
		"/16 US,, whois.*incomplete=<nil>":           refer + rwhois("%error 230 No Objects Found\n"),
		"/16 US,,.*incomplete=.*not contacted":       refer + "rwhois://[::ffff:127.0.0.2]",
		"/16 US,,.*incomplete=.*truncated":           refer + rwhois(strings.Repeat("x", 2*maxReply)),
		"error=127.0.0.2: not contacted":             refer + "whois://127.0.0.2",
		"error=.*referral loop":                      "refer: SELF",
		"error=.*too many referrals":                 long,
		"error=.*rate limit":                         "%ERROR:201: access denied\n",
		"error=.*does not cover the queried address": "\x00\xff:\ninetnum: -\nrefer: file:///x\ncountry: SE",
		"error=.*too large":                          strings.Repeat("x", 2*maxReply),
	} {
		newFixture(t, nil, textServer(t, "", reply)).expect(t, "5.1.2.3", want)
	}
}

func TestSilence(t *testing.T) {
	f := newFixture(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, textServer(t, "", ""))
	if _, err := f.Client.bootstrap(t.Context(), "ipv4.json"); err != nil {
		t.Fatal(err)
	}
	f.Client.Timeout = 20 * time.Millisecond
	f.expect(t, "5.0.1.1 5.0.2.1 5.0.3.1 5.0.4.1 5.0.5.1", "RDAP: .*timed out; whois: .*timed out")
	if f.Client.requests != 1+2*maxFailures || f.left != 2 || f.File.changed {
		t.Errorf("with failing servers: %d requests, %d networks left, entries %v; want maxFailures requests to each, 2 left and no change", f.Client.requests, f.left, f.File.entries)
	}
}

func TestRateLimits(t *testing.T) {
	for _, tt := range []struct {
		after        string
		refusals     int32
		want, pauses string
	}{
		{"7", 1, "SE.*\n.*SE", "[1s 7s 1s 1s]"},
		{"7", 9, "^.*rate limit.*$", "[1s 7s 1s]"},
		{"3600", 1, "^.*rate limit.*$", "[1s]"},
		{"", 1, "^.*rate limit.*$", "[1s]"},
	} {
		var n atomic.Int32
		f := newFixture(t, func(w http.ResponseWriter, r *http.Request) {
			if n.Add(1) <= tt.refusals {
				w.Header().Set("Retry-After", tt.after)
				w.WriteHeader(http.StatusTooManyRequests)
			}
			wide(`"country":"SE"`)(w, r)
		}, textServer(t, "", provider))
		if f.expect(t, "5.1.0.1 5.2.0.1", tt.want); fmt.Sprint(f.pauses) != tt.pauses {
			t.Errorf("%+v: the client paused for %v, want %s", tt, f.pauses, tt.pauses)
		}
	}
}

// Regression: a ban was reported as a rate limit, with the advice to try again later.
func TestPermanentRefusals(t *testing.T) {
	const ban = "%ERROR:201: access denied\n% Sorry, access from your host has been permanently\n% denied because of excessive querying.\n"
	refuse := func(code int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, code) }
	}
	f := newFixture(t, refuse(http.StatusTooManyRequests, `{"description": ["permanently\ndenied"]}`), textServer(t, "", provider))
	f.expect(t, "5.1.0.1", "^.*has banned this address.*$")
	f = newFixture(t, refuse(http.StatusUnavailableForLegalReasons, ""), textServer(t, "", ban))
	f.expect(t, "5.1.0.1", "RDAP: .*451.*retrying will not help; whois: .*has banned this address")
}

func TestCacheAndRefresh(t *testing.T) {
	name := filepath.Join(t.TempDir(), "whois.csv")
	for i, step := range []struct {
		minutes, limit       int
		reply, clients, want string // want lists the countries of 5.1, 5.2 and 5.3, then the requests made and networks left
	}{
		{0, 2, `"SE"`, "5.1.0.0 5.1.9.0 5.2.0.0 5.3.0.0", "SE SE  3 1"},
		{30, 2, `"FR"`, "5.1.7.0", "SE SE  0 0"},
		{90, 2, `broken`, "", "SE SE  3 0"},
		{90, 2, `"FR"`, "5.3.0.0 5.4.0.0", "FR SE FR 3 2"},
		{91, 9, `""`, "", "FR  FR 2 0"},
		{92, 9, `"JP"`, "5.2.0.0", "FR  FR 0 0"},
	} {
		f := newFixture(t, wide(`"country":`+step.reply), "")
		f.Now, f.Limit = f.Now.Add(time.Duration(step.minutes)*time.Minute), step.limit
		var err error
		if f.File, err = Open(name); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(name); err == nil {
			t.Fatal("Open succeeded on a locked file, want an error")
		}
		left := f.Do(t.Context(), nil, addrs(step.clients), true)
		f.File.Close()
		table, err := geo.Load(geo.Options{Whois: name})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, a := range addrs("5.1.5.5 5.2.5.5 5.3.5.5") {
			n, _ := table.Find(a)
			got += table.Place(n).Country + " "
		}
		if got += fmt.Sprint(f.Client.requests, left); got != step.want {
			t.Errorf("step %d: %q, want %q", i, got, step.want)
		}
	}
	for _, text := range []string{"prefix,country\n10.0.0.0/8,SE\n", header + "\nx\n", header + "\nx,,,,,,,\n"} {
		os.WriteFile(name, []byte(text), 0o644)
		if _, err := Open(name); err == nil {
			t.Errorf("Open accepted the invalid file %q, want an error", text)
		}
	}
}

func TestDoubtful(t *testing.T) {
	b, queries := place.NewBuilder(), map[netip.Addr]uint64{netip.MustParseAddr("10.0.0.0"): 9, netip.MustParseAddr("162.158.0.0"): 8}
	for i, p := range []place.Place{
		{Country: "US", Source: place.Database},
		{Country: "US", Subdivision: "CA", Source: place.Database},
		{Country: "SE", Source: place.Database},
		{Country: "US", Source: place.FirstFeed},
		{Source: place.Networks},
		{},
	} {
		b.AddIPv4(5<<24|uint32(i)<<9, b.Place(p))
		queries[netip.AddrFrom4([4]byte{5, 0, byte(2 * i), 0})] = uint64(i)
	}
	f := newFixture(t, wide(`"country":"FR"`), "")
	f.Table = b.Table()
	if got := PoorlyLocated(f.Table, queries, []string{"US"}); !slices.Equal(got, addrs("5.0.10.0 5.0.0.0")) {
		t.Errorf("PoorlyLocated = %v, want 5.0.10.0 and 5.0.0.0", got)
	}
	f.expect(t, "162.158.0.0", "Cloudflare.*geofeed")
	// The result does not extend to neighbours that already have a location.
	f.expect(t, "5.0.10.0 5.0.11.0", "^5.0.10.0/23 FR.*\n.*cached=true")
}

func TestLockIsNotCreatedThroughLink(t *testing.T) {
	name := filepath.Join(t.TempDir(), "whois.csv")
	os.Symlink(name+"-victim", name+".lock")
	if _, err := Open(name); err == nil {
		t.Error("Open followed a symbolic link, want an error")
	}
}

// Regression test: a customer's server could relocate its provider's /16 if the customer's record
// had no country.
func TestReferralStaysInItsNetwork(t *testing.T) {
	greedy := textServer(t, "%rwhois\n", "network:IP-Network:5.0.0.0/8\nnetwork:Country:JP\n%ok\n")
	customer := "NetRange: 5.1.2.0 - 5.1.2.255\nReferralServer: rwhois://" + greedy + "\n\n"
	for _, reply := range []string{provider + customer, customer + provider} {
		newFixture(t, nil, textServer(t, "", reply)).expect(t, "5.1.2.3", "^5.1.2.0/24 JP")
	}
}

func TestClientsYieldToDatabase(t *testing.T) {
	name := filepath.Join(t.TempDir(), "whois.csv")
	named, clients := addrs("5.1.0.0"), addrs("5.2.0.0")
	for i, subdivision := range []string{"", "", "CA"} {
		f, b := newFixture(t, wide(`"country":"FR"`), ""), place.NewBuilder()
		b.AddIPv4(0, b.Place(place.Place{Country: "US", Subdivision: subdivision, Source: place.Database}))
		f.Table, f.Now = b.Table(), f.Now.AddDate(i, 0, 0)
		f.File, _ = Open(name)
		f.Do(t.Context(), named, clients, true)
		f.File.Close()
		named, clients = nil, nil
		text, _ := os.ReadFile(name)
		if s := string(text); !strings.Contains(s, "5.1.0.0/") || strings.Contains(s, "5.2.0.0/") != (subdivision == "") {
			t.Errorf("run %d left the file\n%swant 5.1.0.0, and 5.2.0.0 only while no other source has its subdivision", i, s)
		}
	}
}
