package record

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/osfile"
	"geodns/tests/harness/needs"
)

var noon = TimeOf(time.Date(2026, 11, 20, 12, 0, 0, 0, time.UTC))

func addLine(a *Archive, server string, at Time, place string) {
	l := Line{Server: server, At: at, Place: place}
	a.add(at.day(), l.encode())
}

func mustFlush(t *testing.T, a *Archive) {
	t.Helper()
	if err := a.flush(); err != nil {
		t.Fatal(err)
	}
}

// Other releases read these bytes.
func TestEncoding(t *testing.T) {
	const want = `{"server":"ns1","at":3,"previous":2,"start":{"at":1,"last-ran":2,"upgraded":true,"stalled":true},"stop":true,"full":true,` +
		`"checkpoint":true,"place":"lon","inventory":true,"added":[{"kind":"node","ids":["a"],"title":"b","site":"c","place":"d"}],` +
		`"removed":[{"kind":"unchecked-name","ids":["e"]}],"began":[{"kind":"site","set":7,"at":1,"unknown":true,"reason":"f",` +
		`"names":["g"],"names-all":2,"moved-to":["h"],"critical":true,"caused":true,"planned":true}],"ended":[{"kind":"alone"}],` +
		`"counted":[{"kind":"name","count":1,"total":2}],"events":[{"at":1,"act":"drain-set","subjects":["i"],"count":1,"what":"j",` +
		`"from":"k","to":"l","reason":"m","by-command":true,"user":"n","token":"o"}]}`
	l, ok := seal([]byte(want)).decode()
	if got := l.encode(); !ok || string(got[checksumDigits+1:]) != want {
		t.Errorf("after decoding and encoding, the line is\n%s\nwant\n%s", got, want)
	}
	if got := string(seal([]byte("{}"))); got != "a3a6bf43 {}" {
		t.Errorf("got the line %q, want one with the CRC-32 of its JSON", got)
	}
}

func TestLineAfterPowerCutIsKept(t *testing.T) {
	a := NewArchive(t.TempDir())
	addLine(a, "ns1", noon, "")
	addLine(a, "ns1", noon+1, "")
	mustFlush(t, a)
	info, _ := os.Stat(a.path(noon.day()))
	if err := os.Truncate(a.path(noon.day()), info.Size()-5); err != nil {
		t.Fatal(err)
	}
	a = NewArchive(a.dir)
	addLine(a, "ns1", noon+2, "")
	mustFlush(t, a)
	if lines := a.Read(noon); len(lines) != 2 || lines[0].At != noon || lines[1].At != noon+2 {
		t.Errorf("got the lines %+v, want all but the torn one", lines)
	}
}

func TestLinesWaitForTheDisk(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "history")
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	a := NewArchive(dir)
	addLine(a, "ns1", noon, "")
	if err := a.flush(); err == nil || len(a.Read(noon)) != 1 {
		t.Errorf("with a file in the directory's place, flush() = %v and there are %d lines, want an error and one", err, len(a.Read(noon)))
	}
	_ = os.Remove(dir)
	mustFlush(t, a)
	if lines := NewArchive(dir).Read(noon); len(lines) != 1 {
		t.Errorf("after the repair, the disk has %+v, want the line", lines)
	}
}

func TestPruneKeeps13WholeMonths(t *testing.T) {
	a := NewArchive(t.TempDir())
	for day := range Time(500) {
		if day%10 == 0 {
			addLine(a, "ns1", noon-day*Day, "")
		}
	}
	mustFlush(t, a)
	a.prune(noon)
	if oldest := monthOf(a.listDays()[0]); oldest != "2025-10" {
		t.Errorf("in November 2026, the oldest month is %s, want 2025-10", oldest)
	}
	later := noon + 3650*Day
	addLine(a, "ns1", later, "")
	a.prune(later)
	if oldest := monthOf(a.listDays()[0]); oldest != "2025-11" {
		t.Errorf("after the clock has jumped ten years, the oldest month is %s, want 2025-11", oldest)
	}
}

func TestExchangeFillsGapsOnBothSides(t *testing.T) {
	a, b := NewArchive(""), NewArchive("")
	large := strings.Repeat("x", replySize/3)
	for i := range Time(5) { // a day that no reply can hold
		addLine(a, "ns1", noon-Day+i, large)
		addLine(b, "ns2", noon-Day+i, large)
	}
	addLine(a, "ns1", noon, "")
	addLine(b, "ns2", noon-100*Day, "")
	for _, pair := range [][2]*Archive{{a, b}, {b, a}} {
		asker, other := pair[0], pair[1]
		for from, round := noon.day(), 0; from != ""; round++ {
			if round == 10 {
				t.Fatal("the exchange makes no progress")
			}
			reply := other.reply(asker.request(from))
			asker.merge(reply.Lines)
			from = reply.Next
		}
	}
	if !maps.Equal(a.sumDays(), b.sumDays()) || len(a.Read(1)) != 12 {
		t.Errorf("the archives have %d and %d lines, want the same 12", len(a.Read(1)), len(b.Read(1)))
	}
	if reply := a.reply(b.request(noon.day())); len(reply.Lines) > 0 {
		t.Errorf("between equal archives, a reply has the days %v, want none", maps.Keys(reply.Lines))
	}
}

func TestMergeRefusesWhatIsNoLineOfADay(t *testing.T) {
	a := NewArchive("")
	valid := string((&Line{Server: "ns2", At: noon}).encode())
	a.merge(map[string][]string{"../store": {valid}, noon.day(): {"", valid + " ", string(seal(fmt.Appendf(nil, "{}\n{}")))}})
	if days := a.listDays(); days != nil {
		t.Errorf("the archive has the days %q, want none", days)
	}
}

func TestUnwritableDayHoldsUpNoOther(t *testing.T) {
	a := NewArchive(t.TempDir())
	if err := os.Mkdir(a.path(noon.day()), 0o700); err != nil {
		t.Fatal(err)
	}
	addLine(a, "ns1", noon, "")
	addLine(a, "ns1", noon+Day, "")
	for range 20 {
		if a.flush() == nil {
			t.Fatal("flush() = nil, want the error of the first day")
		}
	}
	if data, _ := os.ReadFile(a.path((noon + Day).day())); strings.Count(string(data), "\n") != 1 {
		t.Errorf("the next day has\n%s\nwant its line once", data)
	}
}

func TestPrunedMonthDoesNotReturn(t *testing.T) {
	now := TimeOf(time.Now())
	a, late := NewArchive(t.TempDir()), NewArchive("")
	for week := range Time(70) {
		addLine(a, "ns1", now-week*7*Day, "")
		addLine(late, "ns1", now-week*7*Day, "")
	}
	mustFlush(t, a)
	version := a.Version()
	a.prune(now)
	kept := len(a.listDays())
	if a.Version() == version {
		t.Error("the version is the same after pruning, so the fleet keeps the old sum")
	}
	a.merge(late.reply(a.request(now.day())).Lines)
	if got := len(a.listDays()); got != kept || kept == 70 {
		t.Errorf("of 70 days, %d are kept, and there are %d after an exchange; want fewer, and no more afterwards", kept, got)
	}
}

// Regression: after root had run the server by hand, the service could not write its history.
func TestRootLeavesFilesToTheService(t *testing.T) {
	needs.Root(t)
	const service = 12345
	state := t.TempDir()
	if err := os.Chown(state, service, service); err != nil {
		t.Fatal(err)
	}
	a := NewArchive(filepath.Join(state, "db.history"))
	addLine(a, "ns1", noon, "")
	mustFlush(t, a)
	for _, path := range []string{a.dir, a.path(noon.day())} {
		info, _ := os.Stat(path)
		if uid, _, _ := osfile.Owner(info); uid != service {
			t.Errorf("%s belongs to user %d, want %d", path, uid, service)
		}
	}
}
