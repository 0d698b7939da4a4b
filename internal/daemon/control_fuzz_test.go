package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness"
)

// controlSeeds holds requests for each method of control.Commands. Those with a body are POSTs.
var controlSeeds = map[string][]string{
	"Status":       {"status?all=true"},
	"Peers":        {"peers?all=true"},
	"Story":        {"history", "history?subject=near.a.example&since=0001-01-02T00:00:00Z&until=9999-12-31T23:59:59Z"},
	"Explain":      {"explain?name=near.a.example&type=A&client=192.0.2.1&ecs=2001:db8::/56&draw=1", "explain?name=db.a.example&type=ANY&client=::1"},
	"Reload":       {`reload {"force":true}`},
	"DrillPlan":    {`drill/plan {"site":"lon","zone":"a.example","names":["near.a.example"],"log":{"lines":9,"first":"2026-01-01T00:00:00Z","last":"2026-01-02T00:00:00Z","queries":[{"client":"86.128.0.0/24","name":"near.a.example.","type":"A","count":9}]}}`},
	"Drill":        {`drill {"site":"lon","zone":"a.example","seconds":60,"how":"timeout","force":true}`},
	"DrillStop":    {"drill/stop {}"},
	"Drain":        {`drain {"name":"lon","zone":"a.example","seconds":60,"reason":"x","force":true,"dry-run":false}`, `drain {"name":"127.0.2.1","at":"2099-01-01T00:00:00+24:00"}`, `drain {"name":"nyc","at":"9999-12-31T23:59:59Z","seconds":60,"force":true}`, `drain {"name":"nyc","seconds":1e99,"force":true}`},
	"Undrain":      {`undrain {"name":"lon","zone":"a.example","dry-run":false}`},
	"Failback":     {`failback {"name":"db.a.example","zone":"a.example","to":"nyc","reason":"x","force":true,"dry-run":false}`},
	"Route":        {`route {"out":true,"force":true}`, `route {"out":false}`},
	"SwitchOff":    {"switch-off?name=lon&zone=a.example"},
	"Promote":      {`promote {"force":true,"dry-run":false}`}, // refused, because there is no fleet.servers
	"Zones":        {"zones", "zones/b.example"},
	"ReloadZone":   {`zones/a.example/reload {"force":true}`},
	"History":      {"zones/a.example/history?n=5"},
	"Change":       {"zones/a.example/history/2"},
	"Export":       {"zones/a.example/export?serial=1&stripped=true", "zones/a.example/export?all=true"},
	"WriteZone":    {"zones/a.example/write {}", "zones/..%2F..%2Fa.example/write {}"},
	"Rollback":     {`zones/a.example/rollback {"serial":1,"dry-run":false}`},
	"Diff":         {"zones/a.example/diff"},
	"Revert":       {`zones/a.example/revert {"names":["www","@"],"dry-run":false}`},
	"FilesDeleted": {`files-deleted {"zones":["a.example."]}`},
	"FilesCurrent": {`files-current {"zones":["a.example."]}`},
	"RefusedFiles": {"files-refused"},
	"Restore":      {`zones/a.example/restore {"from-file":true,"dry-run":false}`},
	"Retransfer":   {`zones/b.example/retransfer {"full":true}`},
	"Notify":       {"zones/a.example/notify {}"},
	"Upgrade":      {`upgrade {"timeout":1,"force":true}`}, // refused, because Options.Command is empty
}

// startFuzzed starts a server in root/x/y. No request supplies a file name or an address to
// contact, so the server only uses those given here: its own directory, and loopback.
func startFuzzed(f *testing.F, root string) *inProcess {
	p, at := &inProcess{dir: filepath.Join(root, "x/y")}, harness.FreePort(f)
	write := func(name, text string) error { return os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600) }
	steering := fmt.Sprintf(`lon._site TXT "v=site1; net=127.0.0.0/24; at=51.51,-0.13; capacity=100"
nyc._site TXT "v=site1; net=127.0.2.0/24; at=40.71,-74.01"
up._check TXT "v=check2; type=tcp; port=%d; every=5s"
near A 127.0.0.1
near A 127.0.2.1
near._steer TXT "v=steer2; policy=nearest; check=up"
db A 127.0.0.1
db A 127.0.2.1
db._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=up"
`, at.Port())
	config := fmt.Sprintf(`listen: [%[1]q, "127.0.2.1:%[2]d"]
http: ""
control: s
store: store/db
watch: off
start-wait: 0s
probe-allow: [127.0.0.0/8]
journal: {changes: 100}
keys: [{name: k., algorithm: hmac-sha256, secret: "c2VjcmV0IHNlY3JldCBzZWNyZXQ="}]
zone: {a.example: {updates: [{key: k.}]}}
transfer: {allow: [127.0.0.1], notify: [%[1]q]}
secondary: [{zone: b.example, primaries: [%[1]q]}]
`, at, at.Port())
	f.Cleanup(p.stop)
	if err := errors.Join(os.MkdirAll(filepath.Join(p.dir, "zones"), 0o700), write("geodns.yaml", config),
		write("zones/a.example.zone", pairText(1, steering)), p.start(),
		write("zones/a.example.zone", pairText(2, steering+"new TXT x\n"))); err != nil {
		f.Fatal(err)
	}
	p.d.Reload(control.ReloadRequest{})
	return p
}

// FuzzControl sends requests to one running server, so a failure may depend on earlier inputs.
func FuzzControl(f *testing.F) {
	for method := range reflect.TypeFor[control.Commands]().Methods() {
		if controlSeeds[method.Name] == nil {
			f.Errorf("add a request for %s to controlSeeds", method.Name)
		}
		for _, seed := range controlSeeds[method.Name] {
			target, body, post := strings.Cut(seed, " ")
			path, query, _ := strings.Cut(target, "?")
			f.Add(post, path, query, body)
		}
	}
	root := f.TempDir()
	p := startFuzzed(f, root)
	client := &http.Client{Timeout: harness.Patience, Transport: &http.Transport{
		DisableKeepAlives: true, // a retry would hide a panic, which closes the connection
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", p.d.Settings.Start.Control)
		},
	}}
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	ownFile := regexp.MustCompile(`^x/y/(geodns\.yaml|s|s\.lock|store/db.*|zones/a\.example\.zone)$`)
	panicked := regexp.MustCompile(`"stack":|"event":"[a-z-]*panicked"`)
	f.Fuzz(func(t *testing.T, post bool, path, query, body string) {
		req, err := http.NewRequest(map[bool]string{false: "GET", true: "POST"}[post], "http://localhost/v1/"+path+"?"+strings.ReplaceAll(query, " ", "+"), strings.NewReader(body))
		if err != nil || len(path)+len(query)+len(body) > 1200 { // the server may hang up before a longer one is written
			t.Skip()
		}
		if err := controlExchange(client, req); err != nil || panicked.MatchString(p.log.String()) {
			t.Fatalf("a control request failed (%v) or caused a panic:\n%s", err, p.log)
		}
		p.log.Reset()
		if _, err := json.Marshal(p.d.admin.Commands.Status(true)); err != nil || p.d.Publisher.Serving(zonefile.Apex("a.example.")) == nil {
			t.Fatalf("the request broke the status or the zone: %v", err)
		}
		_ = fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
			switch {
			case err != nil, e.IsDir(), ownFile.MatchString(name):
			case beingWritten(name):
				harness.Await(t, name+" has its final name", func() bool {
					_, err := os.Stat(filepath.Join(root, name))
					return errors.Is(err, fs.ErrNotExist)
				})
			default:
				t.Errorf("the server created %s", name)
			}
			return nil
		})
	})
}

// controlExchange returns an error unless req gets a complete, valid response.
func controlExchange(client *http.Client, req *http.Request) error {
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	kind := res.Header.Get("Content-Type")
	if kind == "application/x-ndjson" {
		return json.NewDecoder(res.Body).Decode(new(any)) // disconnecting ends the drill
	}
	body, err := io.ReadAll(res.Body)
	if res.StatusCode >= 500 || kind == "application/json" && !json.Valid(body) {
		return fmt.Errorf("status %d with the body %q", res.StatusCode, body)
	}
	return err
}
