package download

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"geodns/internal/base/egress"
	"geodns/internal/geo"
	"geodns/internal/tools/geo/remote"
)

func today() time.Time { return time.Date(2026, 3, 31, 0, 0, 0, 0, time.UTC) }

func database(daysOld int, networks byte) string {
	w, _ := mmdbwriter.New(mmdbwriter.Options{BuildEpoch: today().AddDate(0, 0, -daysOld).Unix()})
	for i := range networks {
		w.InsertRange(net.IP{1, i, 0, 0}, net.IP{1, i, 0, 255}, mmdbtype.Map{"country_code": mmdbtype.String("SE")})
	}
	var b bytes.Buffer
	w.WriteTo(&b)
	return b.String()
}

func gz(content string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	io.WriteString(w, content)
	w.Close()
	return b.String()
}

func archive(name, content string) string {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	w.WriteHeader(&tar.Header{Name: "x/LICENSE.txt"})
	w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))})
	io.WriteString(w, content)
	w.Close()
	return gz(b.String())
}

func body(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, text) }
}

func raw(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		io.WriteString(conn, text)
		conn.Close()
	}
}

func anyURL() Source {
	return Source{URLs: []string{"https://download.example.com/SECRET?token=SECRET"}}
}

// newJob points a source at a local server.
func newJob(t *testing.T, s Source, h http.HandlerFunc) *Job {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	local := func(u string) string {
		return regexp.MustCompile(`^https://([^/]*@)?[^/]*`).ReplaceAllString(u, "http://${1}"+server.Listener.Addr().String())
	}
	for i := range s.URLs {
		s.URLs[i] = local(s.URLs[i])
	}
	s.Checksum = local(s.Checksum)
	return &Job{Source: s, File: filepath.Join(t.TempDir(), "db"), Limit: 1 << 20, Check: geo.Options{}.CheckDatabase}
}

func read(name string) string {
	data, _ := os.ReadFile(name)
	return string(data)
}

func expect(t *testing.T, j *Job, outcome, content string) {
	t.Helper()
	info, err := j.Run(t.Context(), &remote.Client{Guard: egress.New(nil)}, today())
	got := map[bool]string{true: "updated", false: "up to date"}[info != nil]
	if err != nil {
		got = err.Error()
	}
	if !strings.Contains(got, outcome) || strings.Contains(got+read(j.File+".receipt"), "SECRET") {
		t.Errorf("%s, want %q and no secret", got, outcome)
	}
	if left, _ := filepath.Glob(filepath.Dir(j.File) + "/.*"); read(j.File) != content || len(left) > 0 {
		t.Errorf("%s: the file has the wrong content, or %q are left behind", outcome, left)
	}
}

func TestMaxMind(t *testing.T) {
	db := database(1, 4)
	packed := archive("../GeoLite2-City.mmdb", db)
	var downloads atomic.Int32
	var corrupt atomic.Bool
	vendor := func(w http.ResponseWriter, r *http.Request) {
		switch user, key, _ := r.BasicAuth(); {
		case user != "42" || key != "SECRET":
			http.Error(w, "invalid key "+key, http.StatusUnauthorized)
		case r.RequestURI == "/geoip/databases/GeoLite2-City/download?suffix=tar.gz.sha256":
			fmt.Fprintln(w, sum([]byte(packed)), " GeoLite2-City.tar.gz")
		case corrupt.Load():
			io.WriteString(w, archive("a.mmdb", database(0, 5)))
		case r.RequestURI == "/geoip/databases/GeoLite2-City/download?suffix=tar.gz":
			downloads.Add(1)
			io.WriteString(w, packed)
		}
	}
	expect(t, newJob(t, MaxMind("GeoLite2-City", 42, "SECRET2"), vendor), "401 Unauthorized, so retrying will not help; check the account", "")
	expect(t, newJob(t, MaxMind("GeoLite2-City", 42, "SECRET"), body(db)), "exactly one SHA-256", "")
	j := newJob(t, MaxMind("GeoLite2-City", 42, "SECRET"), vendor)
	expect(t, j, "updated", db)
	if expect(t, j, "up to date", db); downloads.Load() != 1 {
		t.Error("an unchanged database was downloaded again")
	}
	os.WriteFile(j.File, []byte("damaged"), 0o644)
	if expect(t, j, "updated", db); read(j.File+".previous") != "" {
		t.Error("the update saved a damaged file as .previous, want no backup")
	}
	corrupt.Store(true)
	j.Force = true
	expect(t, j, "does not match", db)
}

func TestDBIPFallsBackToLastMonth(t *testing.T) {
	for _, etag := range []string{"", `"1"`} {
		db := database(40, 4)
		var conditional atomic.Bool
		j := newJob(t, DBIP("city", today()), func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/free/dbip-city-lite-2026-02.mmdb.gz" {
				http.NotFound(w, r)
				return
			}
			w.Header().Set("ETag", etag)
			conditional.Store(r.Header.Get("If-None-Match")+r.Header.Get("If-Modified-Since") != "")
			http.ServeContent(w, r, "", today(), strings.NewReader(gz(db)))
		})
		expect(t, j, "updated", db)
		if expect(t, j, "up to date", db); !conditional.Load() {
			t.Error("the second request was not conditional")
		}
	}
}

func TestBadDownloadsChangeNothing(t *testing.T) {
	old, next := database(5, 8), database(1, 8)
	for want, h := range map[string]http.HandlerFunc{
		"404":                      http.NotFound,
		"304":                      raw("HTTP/1.1 304 SECRET\r\n\r\n"),
		"invalid reply":            raw("SECRET\r\n\r\n"),
		"reply was truncated":      raw("HTTP/1.1 200 OK\r\nContent-Length: 99999\r\n\r\n" + next),
		"is empty":                 body(""),
		"file is truncated":        body(next[:len(next)/2]),
		"download: unexpected EOF": body(gz(next)[:200]),
		"too large":                body(strings.Repeat("x", 2<<20)),
		"download: too large":      body(gz(strings.Repeat("x", 2<<20))),
		"no .mmdb":                 body(archive("a.csv", next)),
		"is older":                 body(database(6, 8)),
		"in the future":            body(database(-9, 8)),
		"fewer than half":          body(database(1, 3)),
		"up to date":               body(old),
	} {
		j := newJob(t, anyURL(), h)
		os.WriteFile(j.File, []byte(old), 0o644)
		expect(t, j, want, old)
	}
}

// Regression: a vendor that bans the server's country got the advice for an outage.
func TestAdviceOnStatuses(t *testing.T) {
	const permanent = ", so retrying will not help; "
	for want, codes := range map[string][]int{
		permanent + "the publisher may not serve": {451},
		permanent + "check the URL and any token": {401, 403},
		permanent + "renew the subscription":      {402},
		permanent + "check the login at your":     {407, 511},
		permanent + "check the edition or":        {400, 404, 405, 406, 410, 414, 422, 426, 431, 499, 501, 505},
		"; try again later":                       {408, 425, 429, 500, 502, 503, 504, 522},
	} {
		for _, code := range codes {
			j := newJob(t, anyURL(), func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) })
			expect(t, j, strings.TrimSpace(fmt.Sprint(code, " ", http.StatusText(code)))+want, "")
		}
	}
}

func TestForceKeepsPreviousLinkAndMode(t *testing.T) {
	old, next := database(1, 8), database(9, 1)
	j := newJob(t, anyURL(), body(next))
	os.WriteFile(j.File+"-real", []byte(old), 0o600)
	os.Symlink("db-real", j.File)
	j.Force = true
	expect(t, j, "updated", next)
	if info, _ := os.Stat(j.File); info.Mode() != 0o600 || read(j.File+"-real") != next || read(j.File+".previous") != old {
		t.Error("the mode, the link or the previous file was lost")
	}
}

func TestUnusableFeeds(t *testing.T) {
	for text, want := range map[string]string{`<p>bad "token" SECRET`: "too many bad lines", "# nothing": "no location data", "": "no location data"} {
		j := newJob(t, anyURL(), body(text))
		j.Check = func(content []byte) (geo.Info, error) { return geo.Options{}.CheckFeed(geo.Feed{}, content) }
		expect(t, j, want, "")
	}
}

func TestStalledDownload(t *testing.T) {
	j := newJob(t, anyURL(), func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := j.Run(ctx, &remote.Client{}, today()); !strings.Contains(fmt.Sprint(err), "timed out") {
		t.Errorf("downloading from a stalled server gave %v, want a timeout", err)
	}
}

// Regression test: a link planted next to the file made root overwrite the link's target and change
// its owner.
func TestLinksBesideTheFileAreNotFollowed(t *testing.T) {
	for _, suffix := range []string{".previous", ".receipt"} {
		next := database(1, 4)
		j := newJob(t, anyURL(), body(next))
		os.WriteFile(j.File, []byte(database(2, 4)), 0o644)
		os.WriteFile(j.File+"-victim", []byte("intact"), 0o600)
		os.Symlink("db-victim", j.File+suffix)
		if expect(t, j, "updated", next); read(j.File+"-victim") != "intact" {
			t.Errorf("the target of %s was overwritten", suffix)
		}
	}
}
