package geo

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"geodns/internal/base/riskychange"
)

var holding = riskychange.Policy{Level: riskychange.Strict, ShrinkLimit: 50}

// restarts is a server's geolocation file and its directory of copies.
type restarts struct {
	t         *testing.T
	file, dir string
	options   Options
	*TableKeeper
}

func newRestarts(t *testing.T, kind string) *restarts {
	r := &restarts{t: t, file: filepath.Join(t.TempDir(), kind), dir: filepath.Join(t.TempDir(), "copies")}
	r.options = map[string]Options{
		"networks": {Networks: r.file}, "feed": {Feeds: []Feed{{File: r.file}}}, "whois": {Whois: r.file}, "database": {Databases: []string{r.file}},
	}[kind]
	r.write(40)
	r.start()
	return r
}

func (r *restarts) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *restarts) write(networks int) {
	var content []byte
	list := map[string]mmdbtype.DataType{}
	for n := range networks {
		prefix := fmt.Sprintf("5.0.%d.0/24", 2*n)
		content = append(content, prefix+",DE\n"...)
		list[prefix] = countryRecord("country", "DE")
	}
	if r.options.Databases != nil {
		content = write(r.t, mmdbwriter.Options{IPVersion: 4}, list)
	}
	r.must(Replace(r.file, r.file, content))
}

func (r *restarts) start() {
	r.TableKeeper = NewTableKeeper(r.options)
	r.UseCopies(r.dir)
	r.reload(holding)
}

func (r *restarts) reload(p riskychange.Policy) {
	_, _, _ = r.ReloadWithin(p) // expect reports the error
	r.must(r.SaveCopies(holding))
}

// expect checks the number of networks in use, and a part of the errors and warnings, which is "" for none.
func (r *restarts) expect(networks int, problem string) {
	r.t.Helper()
	inUse, problems := 0, Errors(r.Losses(time.Now())).Error()
	for _, s := range Sizes(r.Loaded().Describe()) {
		inUse += s.Count
	}
	if err := r.Err(); err != nil {
		problems += err.Error()
	}
	if inUse != networks || (problems == "") != (problem == "") || !strings.Contains(problems, problem) {
		r.t.Errorf("got %d networks and the problems %q, want %d and %q", inUse, problems, networks, problem)
	}
}

func (r *restarts) expectCopies(want int) {
	r.t.Helper()
	if got, _ := os.ReadDir(r.dir); len(got) != want {
		r.t.Errorf("got the copies %v, want %d", got, want)
	}
}

const heldWithCopy = "stays in use; restore the file, or accept it"

func TestStartKeepsHold(t *testing.T) {
	for _, kind := range []string{"networks", "feed", "whois", "database"} {
		t.Run(kind, func(t *testing.T) {
			r := newRestarts(t, kind)
			r.write(5)
			for range 2 {
				r.start()
				r.expect(40, heldWithCopy)
			}
			r.write(30)
			r.reload(holding)
			r.expect(30, "")
			r.write(5)
			r.reload(holding)
			r.start()
			r.expect(30, heldWithCopy)

			r.must(os.WriteFile(r.file, []byte("<html>\n"), 0o600))
			r.start()
			r.expect(30, r.file)
			r.write(5)
			r.reload(holding)
			r.expect(30, heldWithCopy)

			r.reload(riskychange.Policy{})
			r.expect(5, "")
			r.start()
			r.expect(5, "")
		})
	}
}

func TestStartAfterWhoisFileIsDeleted(t *testing.T) {
	r := newRestarts(t, "whois")
	r.must(os.Remove(r.file))
	r.start()
	r.expect(40, heldWithCopy)
	r.reload(riskychange.Policy{})
	r.start()
	r.expect(0, "")
}

func TestDownloadIsJudgedAgainstCopy(t *testing.T) {
	r := newRestarts(t, "feed")
	r.options.Downloaded = []string{r.file}
	r.must(os.Remove(r.file))
	r.start()
	r.expect(0, "")
	r.write(5)
	r.reload(holding)
	r.expect(40, heldWithCopy)
}

func TestOtherSettingsAreNoLoss(t *testing.T) {
	r := newRestarts(t, "feed")
	narrow := Feed{File: r.file, Within: []netip.Prefix{netip.MustParsePrefix("5.0.0.0/22")}}
	r.options.Feeds = append(r.options.Feeds, narrow)
	r.start()
	r.expect(42, "")
	r.options.Feeds = []Feed{narrow}
	r.start()
	r.expect(2, "")
}

func TestDamagedCopyStopsNothing(t *testing.T) {
	for problem, damage := range map[string]func(string) string{
		"":               func(text string) string { return text[:len(text)/2] },
		"may have moved": func(text string) string { return strings.Replace(text, "DE", "FR", 1) },
	} {
		r := newRestarts(t, "networks")
		path := r.copies.pathOf(r.file)
		text, err := os.ReadFile(path)
		r.must(err)
		r.must(os.WriteFile(path, []byte(damage(string(text))), 0o600))
		r.write(12)
		r.start()
		r.expect(12, problem)
		r.write(0)
		r.start()
		r.expect(12, heldWithCopy)
	}
}

func TestHoldWithoutCopyNamesDeadline(t *testing.T) {
	r := newRestarts(t, "networks")
	r.must(os.RemoveAll(r.dir))
	r.must(os.WriteFile(r.dir, nil, 0o600))
	if r.SaveCopies(holding) == nil {
		t.Error("SaveCopies without a directory returned no error, want one")
	}
	r.write(5)
	r.reload(holding)
	r.expect(40, "before the next restart")
}

func TestCopiesAreKeptOnlyIfNeeded(t *testing.T) {
	r := newRestarts(t, "networks")
	before := stampOf(r.copies.pathOf(r.file))
	r.write(40)
	r.start()
	if got := stampOf(r.copies.pathOf(r.file)); got != before || got == absent {
		t.Errorf("after a start with the same content, the copy is %+v, want %+v", got, before)
	}
	r.must(r.SaveCopies(riskychange.Policy{Level: riskychange.Warn, ShrinkLimit: 50}))
	r.expectCopies(0)
	r.reload(holding)
	r.expectCopies(1)
	r.Reconfigure(Options{})
	r.reload(holding)
	r.expectCopies(0)
}

// Later releases must read the copies of store format 1.19.
func TestReleasedCopy(t *testing.T) {
	r := &restarts{t: t, dir: t.TempDir(), options: Options{Networks: "/nonexistent/networks.csv"}}
	r.must(os.WriteFile(filepath.Join(r.dir, "2890b74de6967c04ef67337e2414712a"), []byte("1 14 4d298ab\n5.0.0.0/24,DE\n"), 0o600))
	r.start()
	r.expect(1, "file not found")
}
