package pager

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

// longerThanWait is how long a state must last, so that the guide's settings would report it.
const longerThanWait = 45 * time.Second

// findBlock returns the guide's first code block that contains a text.
func findBlock(t *testing.T, part string) string {
	page, err := os.ReadFile(project.Path("docs/guide/notifications.md"))
	for _, match := range regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```").FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(match[1], part) {
			return match[1]
		}
	}
	t.Fatalf("the guide has no code block with %q (%v)", part, err)
	return ""
}

// followGuide starts a fleet, gives it the chat and the pager, and tests them from each member.
func followGuide(t *testing.T) (f *harness.Fleet, a *alertmanager, stopNodes []func()) {
	suite.Outages.Only(t) // TestAlertmanager stays
	t.Parallel()
	f = harness.NewFleet(t, target, "example.org")
	f.AddIPv6()
	a = startAlertmanager(t, f.Address(3, 1))
	serveHTTP(t, a.Addr+":8065", func([]byte) {})
	for _, address := range f.Web {
		stopNodes = append(stopNodes, f.ServeWeb(address))
	}
	f.UsePackagePaths()
	f.Start()

	addReceivers(t, f, a)
	f.Clone.MustShell(findBlock(t, "git push"))
	command, want, _ := strings.Cut(strings.TrimPrefix(findBlock(t, "--critical"), "ns1# "), "\n")
	for _, m := range f.Members {
		runOn(t, m, "geodns pull")
		if got := runOn(t, m, command); strings.TrimSpace(got) != strings.TrimSpace(want) {
			t.Fatalf("%s prints %q on %s, want %q", command, got, m, want)
		}
		a.awaitPages(command, "firing critical test")
	}
	return f, a, stopNodes
}

// addReceivers puts the chat and the pager of the guide into the clone.
func addReceivers(t *testing.T, f *harness.Fleet, a *alertmanager) {
	hosts := strings.NewReplacer("https://chat.example", "http://"+a.Addr+":8065", "TOKEN", secret,
		"https://alerts.example", "http://me:"+secret+"@"+a.Addr+":9093")
	f.Clone.MustShell(hosts.Replace(findBlock(t, "seal chat") + findBlock(t, "seal pager")))
	f.Clone.Set(findBlock(t, "format: alertmanager"))
}

func runOn(t *testing.T, m *harness.Machine, command string) string {
	t.Helper()
	out, err := m.Login(command)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestOutagePagesOnce(t *testing.T) {
	f, a, stopNodes := followGuide(t)
	for _, stop := range stopNodes {
		stop()
	}
	a.awaitPages("the outage", "firing critical name-down")
	sent := regexp.MustCompile(`notification sent.*pager.*name-down`)
	var sender int
	harness.Await(t, "a member has logged the page", func() bool {
		sender = slices.IndexFunc(f.Members, func(m *harness.Machine) bool { return sent.MatchString(m.Log()) })
		return sender >= 0
	})

	lost := f.Members[sender]
	if f.AwaitProtected() != lost {
		runOn(t, lost, "geodns promote")
		f.AwaitProtected()
	}
	lost.Kill()
	f.AwaitPrimary()
	time.Sleep(longerThanWait) // for a false page or end to become due
	a.awaitRenewal("name-down")
	a.awaitPages("the loss of the primary that sent the alert")

	for _, address := range f.Web {
		f.ServeWeb(address)
	}
	a.awaitPages("the repair", "resolved critical name-down")
	lost.Start()
	f.AwaitProtected()
	time.Sleep(2 * longerThanWait) // includes its first chance to renew the alert
	a.awaitPages("the return of a member that has saved the alert as open")
	for _, m := range f.Members {
		expectNoSecret(t, m)
	}
}

func TestMaintenancePagesNobody(t *testing.T) {
	f, a, stopNodes := followGuide(t)
	runOn(t, f.Members[1], "geodns drain "+f.Web[0]+" --for 1h")
	f.AwaitAnswer("www", f.Web[1])
	stopNodes[0]()
	for _, m := range f.Members {
		f.AwaitProtected()
		m.Stop()
		time.Sleep(longerThanWait) // the reboot
		m.Start()
	}
	f.AwaitProtected()
	time.Sleep(longerThanWait) // for a late page
	a.awaitPages("a drain and a rolling reboot")
}
