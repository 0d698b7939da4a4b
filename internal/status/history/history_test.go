package history

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/status/record"
)

var update = flag.Bool("update", false, "rewrite the golden file")

// nightLength is in seconds, as are all times of a night.
const nightLength = 3600

func at(second int) record.Time {
	return record.TimeOf(time.Date(2026, 11, 20, 2, 0, second, 0, time.UTC))
}

var (
	london  = record.Subject{Kind: record.Site, ID: "lon"}
	newYork = record.Subject{Kind: record.Site, ID: "nyc"}
	lon1    = record.Subject{Kind: record.Node, ID: "lon1 (192.0.2.1)"}
	lon2    = record.Subject{Kind: record.Node, ID: "lon2 (192.0.2.2)"}
	nyc1    = record.Subject{Kind: record.Node, ID: "nyc1 (198.51.100.1)"}
	www     = record.Subject{Kind: record.Name, ID: "www.example.org"}
	imap    = record.Subject{Kind: record.Name, ID: "imap.example.org"}
	alone   = record.Subject{Kind: record.Alone}

	allOfLondon, allOfNewYork = []record.Subject{london, lon1, lon2}, []record.Subject{newYork, nyc1}
)

func silence(server string) record.Subject { return record.Subject{Kind: record.Silence, ID: server} }

func inventory() []record.Group {
	return []record.Group{
		{Kind: record.Site, IDs: []string{"lon"}, Label: record.Label{Title: "London", Place: "lon"}},
		{Kind: record.Site, IDs: []string{"nyc"}, Label: record.Label{Title: "New York", Place: "nyc"}},
		{Kind: record.Node, IDs: []string{lon1.ID}, Label: record.Label{Title: "lon1", Site: "lon", Place: "lon"}},
		{Kind: record.Node, IDs: []string{lon2.ID}, Label: record.Label{Title: "lon2", Site: "lon", Place: "lon"}},
		{Kind: record.Node, IDs: []string{nyc1.ID}, Label: record.Label{Title: "nyc1", Site: "nyc", Place: "nyc"}},
		{Kind: record.Name, IDs: []string{imap.ID, "shop.example.org", www.ID}},
		{Kind: record.UncheckedName, IDs: []string{"cdn.example.org"}},
	}
}

// night holds the lines of some servers. placeOf says where they are.
type night struct {
	lines []record.Line
	// lost has the servers that are not heard in the morning.
	lost []string
}

func placeOf(server string) string {
	return map[string]string{"ns1": "lon", "ns2": "nyc", "ns3": "fra", "ns4": "lon"}[server]
}

func (n *night) add(servers string, second int, l record.Line) {
	for server := range strings.FieldsSeq(servers) {
		l.Server, l.At, l.Place = server, at(second), placeOf(server)
		n.lines = append(n.lines, l)
	}
}

func (n *night) start(servers string) {
	n.add(servers, 0, record.Line{Start: &record.Start{At: at(0)}, Checkpoint: true, Inventory: true, Added: inventory()})
}

func groupsAt(second int, subjects []record.Subject) (groups []record.Group) {
	for _, s := range subjects {
		g := record.Group{Kind: s.Kind, IDs: []string{s.ID}, At: at(second)}
		if s.Kind == record.Site || s.Kind == record.Node || s.Kind == record.SiteDrain {
			g.Names, g.NamesAll = []string{imap.ID, www.ID}, 2
		}
		if s.Kind == record.Site || s.Kind == record.Node {
			g.Reason = "timeout"
		}
		if s.Kind == record.Incident {
			g.Reason = "The secondary ns2 is not responding."
		}
		if s.ID == "lon" {
			g.MovedTo = []string{"New York"}
		}
		groups = append(groups, g)
	}
	return groups
}

// see records a fault. It goes on if to is 0.
func (n *night) see(servers string, from, to int, subjects ...record.Subject) {
	n.add(servers, from, record.Line{Began: groupsAt(from, subjects)})
	if to > 0 {
		n.add(servers, to, record.Line{Ended: groupsAt(to, subjects)})
	}
}

// crash records a start after a crash, with the faults that the server then sees.
func (n *night) crash(server string, from, to int, faults ...record.Subject) {
	n.add(server, to, record.Line{Start: &record.Start{At: at(to), LastRan: at(from)}, Checkpoint: true, Began: groupsAt(to, faults)})
}

func (n *night) act(servers string, second int, act record.Act, subject string, p record.Particulars) {
	n.add(servers, second, record.Line{Events: []record.Event{{At: at(second), Act: act, Subjects: []string{subject}, Count: 1, Particulars: p}}})
}

func (n *night) source() *Source {
	return &Source{
		Read: func(record.Time) []*record.Line {
			lines := lists.Map(n.lines, func(l record.Line) *record.Line { return &l })
			slices.SortStableFunc(lines, func(a, b *record.Line) int { return cmp.Compare(a.At, b.At) })
			last := map[string]record.Time{}
			for _, l := range lines {
				l.Previous, last[l.Server] = last[l.Server], l.At
				l.Added, l.Removed = slices.Clone(l.Added), slices.Clone(l.Removed)
				l.Began, l.Ended = slices.Clone(l.Began), slices.Clone(l.Ended)
			}
			return lines
		},
		Current: func() map[string]record.Time {
			current := map[string]record.Time{"ns1": at(nightLength), "ns2": at(nightLength), "ns3": at(nightLength), "ns4": at(nightLength)}
			for _, server := range n.lost {
				delete(current, server)
			}
			return current
		},
		Uses: func(string) []record.Subject { return []record.Subject{london, lon1} },
	}
}

func (n *night) tell(subject string) (control.Story, error) {
	return n.source().Tell(control.StoryRequest{Subject: subject, Since: at(0).UTC()}, at(nightLength).UTC())
}

var byRoot = record.Particulars{ByCommand: true, User: "root"}

func loseLondon(n *night) {
	n.start("ns1 ns2 ns3")
	n.see("ns2", 600, 900, slices.Concat(allOfLondon, []record.Subject{silence("ns1")})...)
	n.see("ns3", 602, 901, slices.Concat(allOfLondon, []record.Subject{silence("ns1")})...)
	n.see("ns2 ns3", 603, 700, imap)
	n.crash("ns1", 595, 899)
	n.act("ns2 ns3", 615, record.PrimaryChanged, "ns2", record.Particulars{What: "2"})
	n.act("ns1", 905, record.PrimaryChanged, "ns2", record.Particulars{What: "2"})
	n.act("ns3", 700, record.FailoverMoved, imap.ID, record.Particulars{From: "lon", To: "nyc", ByCommand: true})
	n.act("ns2", 700, record.FailoverMoved, imap.ID, record.Particulars{From: "lon", To: "nyc", ByCommand: true, User: "root"})
	n.act("ns2", 720, record.DrainSet, "lon", byRoot)
	n.see("ns2 ns3", 720, 2000, record.Subject{Kind: record.SiteDrain, ID: "lon"})
	n.act("ns2", 2000, record.DrainCancelled, "lon", byRoot)
}

var nights = []struct {
	name string
	play func(*night)
}{
	{"a fleet loses London with its primary, and someone drains it", loseLondon},
	{"two nodes fail apart, and so does their site", func(n *night) {
		n.start("ns1")
		n.see("ns1", 100, 700, lon1)
		n.see("ns1", 600, 640, lon2, london)
	}},
	{"a drained site is switched off with its name server", func(n *night) {
		n.start("ns1 ns2")
		n.act("ns1", 300, record.DrainSet, "lon", record.Particulars{ByCommand: true, Token: "deploy", Reason: "new disks"})
		n.see("ns2", 300, 1500, record.Subject{Kind: record.SiteDrain, ID: "lon"})
		n.add("ns1", 400, record.Line{Stop: true})
		n.see("ns2", 400, 1200, slices.Concat(allOfLondon, []record.Subject{silence("ns1"), alone})...)
		n.crash("ns1", 0, 1200)
	}},
	{"a lone server crashes during an outage, and misses the end of another", func(n *night) {
		n.start("ns1")
		n.see("ns1", 100, 0, allOfLondon...)
		n.crash("ns1", 150, 200, allOfLondon...)
		n.add("ns1", 260, record.Line{Ended: groupsAt(260, allOfLondon)})
		n.see("ns1", 1000, 0, allOfNewYork...)
		n.crash("ns1", 1030, 1500)
	}},
	{"London is cut off from a fleet", func(n *night) {
		n.start("ns1 ns2 ns3")
		n.see("ns1", 600, 900, slices.Concat(allOfNewYork, []record.Subject{silence("ns2"), silence("ns3"), alone})...)
		n.act("ns1", 610, record.FailoverMoved, www.ID, record.Particulars{From: "nyc", To: "lon"})
		n.see("ns2 ns3", 601, 901, slices.Concat(allOfLondon, []record.Subject{silence("ns1")})...)
	}},
	{"a member is still cut off", func(n *night) {
		n.start("ns1 ns2 ns3")
		n.see("ns1", 3000, 0, slices.Concat(allOfNewYork, []record.Subject{silence("ns2"), silence("ns3"), alone})...)
		n.add("ns2 ns3", 2999, record.Line{Checkpoint: true})
		n.lost = []string{"ns2", "ns3"}
	}},
	{"the link of a pair is cut", func(n *night) {
		n.start("ns1 ns2")
		n.see("ns1", 600, 900, slices.Concat(allOfNewYork, []record.Subject{silence("ns2"), alone})...)
		n.see("ns2", 601, 901, slices.Concat(allOfLondon, []record.Subject{silence("ns1"), alone})...)
	}},
	{"a pair loses London, whose server returns", func(n *night) {
		n.start("ns1 ns2")
		n.see("ns2", 600, 900, slices.Concat(allOfLondon, []record.Subject{silence("ns1"), alone})...)
		n.crash("ns1", 594, 898)
	}},
	{"a pair in contact disagrees, after it has agreed with a lag", func(n *night) {
		n.start("ns1 ns2")
		n.see("ns1", 100, 160, lon1)
		n.see("ns2", 103, 162, lon1)
		n.see("ns2", 1000, 1100, lon2)
	}},
	{"an outage goes on, beside a warning and a broken name", func(n *night) {
		n.start("ns1")
		n.see("ns1", 3000, 0, allOfLondon...)
		n.see("ns1", 3200, 3300, www)
		disk := record.Group{Kind: record.Incident, IDs: []string{"disk:ns1"}, At: at(50)}
		disk.Reason = "This name server's disk is almost full."
		n.add("ns1", 50, record.Line{Began: []record.Group{disk}})
		n.act("ns1", 70, record.Command, "example.org", record.Particulars{What: "zone rollback", User: "root"})
	}},
	{"a pair's member returns with an empty disk", func(n *night) {
		n.start("ns1 ns2")
		n.see("ns1", 2000, 2600, slices.Concat(allOfNewYork, []record.Subject{silence("ns2"), alone})...)
		n.add("ns2", 2600, record.Line{Start: &record.Start{At: at(2600)}, Checkpoint: true, Inventory: true, Added: inventory()})
	}},
	{"two servers at one site are cut off together", func(n *night) {
		n.start("ns1 ns4")
		n.see("ns1 ns4", 600, 900, slices.Concat(allOfNewYork, []record.Subject{silence("ns2"), alone})...)
	}},
	{"a secondary does not respond while it is cut off", func(n *night) {
		n.start("ns1 ns2 ns3")
		n.see("ns2", 600, 900, silence("ns1"), silence("ns3"), alone)
		n.see("ns1 ns3", 600, 900, silence("ns2"))
		n.see("ns1", 620, 905, record.Subject{Kind: record.Incident, ID: "secondary:ns2"})
	}},
	{"London gets another label after an outage", func(n *night) {
		n.start("ns1")
		n.see("ns1", 100, 200, allOfLondon...)
		renamed := inventory()[:4]
		renamed[0].IDs, renamed[2].Site, renamed[3].Site = []string{"ldn"}, "ldn", "ldn"
		n.add("ns1", 1000, record.Line{Added: renamed, Removed: inventory()[:1]})
		n.see("ns1", 2000, 2050, record.Subject{Kind: record.Site, ID: "ldn"}, lon1, lon2)
	}},
	{"a command fails", func(n *night) {
		n.start("ns1")
		n.act("ns1", 100, record.Command, "example.org", record.Particulars{What: "dnssec roll", User: "root"})
		n.act("ns1", 101, record.CommandFailed, "", record.Particulars{What: "dnssec roll"})
		n.act("ns1", 110, record.CommandFailed, "", record.Particulars{What: "promote"}) // of a dry run
	}},
	{"an upgrade loses the lines that the disk had refused", func(n *night) {
		n.start("ns1")
		n.add("ns1", 500, record.Line{Start: &record.Start{At: at(500), Upgraded: true}, Checkpoint: true})
	}},
	{"someone hands the role over", func(n *night) {
		n.start("ns1 ns2")
		n.act("ns2", 100, record.Command, "", record.Particulars{What: "promote", User: "root"})
		n.act("ns1 ns2", 101, record.PrimaryChanged, "ns2", record.Particulars{What: "2"})
	}},
	{"a node flaps", func(n *night) {
		n.start("ns1")
		n.add("ns1", 3599, record.Line{Counted: []record.Group{{Kind: record.Node, IDs: []string{lon1.ID}, At: at(0), Count: 30, Total: 10 * record.Minute}}})
	}},
}

func TestNights(t *testing.T) {
	var got strings.Builder
	for _, x := range nights {
		var n night
		x.play(&n)
		story, err := n.tell("")
		if err != nil {
			t.Fatalf("%s: %v", x.name, err)
		}
		fmt.Fprintf(&got, "== %s\n", x.name)
		for _, e := range story.Episodes {
			fmt.Fprintf(&got, "%s %s %s: %s\n", e.Start.Format(time.TimeOnly), e.Kind, e.Level, strings.TrimSpace(e.Headline+" "+e.Detail))
		}
		for _, a := range slices.Concat(story.Sites, story.Names) {
			if a.Up+a.Down+a.Drained+a.Unknown != nightLength {
				t.Errorf("%s: the shares of %s are %+v, want %d s in all", x.name, a.IDs, a.Shares, nightLength)
			}
			fmt.Fprintf(&got, "  %s: %s %+v\n", strings.Join(a.IDs, " "), a.Uptime(), a.Shares)
		}
	}
	const golden = "testdata/nights.txt"
	if *update {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, _ := os.ReadFile(golden)
	if diff := gocmp.Diff(string(want), got.String()); diff != "" {
		t.Errorf("the stories differ from %s (-want +got):\n%s", golden, diff)
	}
}

func TestSubjectChoosesEpisodes(t *testing.T) {
	var n night
	loseLondon(&n)
	n.see("ns1 ns2 ns3", 2500, 2600, lon2)
	n.see("ns1 ns2 ns3", 3000, 3100, allOfNewYork...)
	for subject, want := range map[string]string{
		"": "lon lon2 nyc", "lon": "lon lon2", "LONDON": "lon lon2", "New York": "nyc", "lon1": "lon", "192.0.2.2": "lon lon2",
		"IMAP.example.org.": "lon", "ns1": "lon",
	} {
		story, err := n.tell(subject)
		var got []string
		for _, e := range story.Episodes {
			got = append(got, e.Subjects...)
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("the history of %q is about %q (%v), want %q", subject, got, err, want)
		}
	}
	if _, err := n.tell("lom"); err == nil {
		t.Error("the history of a mistyped site is empty, want an error")
	}
}

// Regression: a short outage of a node, or many drains, pushed a lost site out of view.
func TestPageKeepsOutageInView(t *testing.T) {
	var n night
	n.start("ns1")
	n.see("ns1", 100, 300, allOfLondon...)
	n.see("ns1", 400, 416, lon1)
	for i := range 2 * maxEpisodes {
		n.see("ns1", 500+20*i, 510+20*i, record.Subject{Kind: record.SiteDrain, ID: "lon"})
	}
	past := n.source().Recall(at(nightLength).UTC())
	isOutage := func(e control.Episode) bool { return e.Kind == control.EpisodeSiteDown && e.Seconds == 200 }
	if len(past.Outages) != 1 || !isOutage(past.Outages[0]) {
		t.Errorf("the outages are %+v, want only that of London", past.Outages)
	}
	site := past.Sites["lon"]
	if !slices.ContainsFunc(site.Episodes, isOutage) {
		t.Errorf("London's history is %+v, want its outage in it", site.Episodes)
	}
	yesterday, today := site.Days[stripDays-2], site.Days[stripDays-1]
	if yesterday != (control.Shares{Unknown: 86400}) || today.Down != 200 || today.Drained != 1000 || today.Unknown != 7200 {
		t.Errorf("yesterday is %+v and today %+v, want all unknown, and 200 s down, 1,000 s drained and 2 hours unknown", yesterday, today)
	}
}

func TestPageDoesNotHangWithTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := make(chan []*record.Line)
		source := new(night).source()
		source.Read = func(record.Time) []*record.Line { return <-disk }
		cache := PageCache{Source: source}
		if past := cache.Get(); past != nil {
			t.Errorf("with a hung disk, Get() = %+v, want nil", past)
		}
		close(disk)
		synctest.Wait()
		if cache.Get() == nil {
			t.Error("once the disk works, Get() = nil, want the history")
		}
	})
}
