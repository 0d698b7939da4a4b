package pager

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"
)

// listGroups returns, for each group of alerts that are not silenced, its receiver and their summaries.
func (a *alertmanager) listGroups() string {
	var groups []struct {
		Receiver struct{ Name string }
		Alerts   []struct{ Annotations struct{ Summary string } }
	}
	_ = json.Unmarshal(fetchBody(a.url()+"/groups?silenced=false"), &groups) // the next poll may succeed
	var list []string
	for _, g := range groups {
		text := g.Receiver.Name
		for _, alert := range g.Alerts {
			text += " " + alert.Annotations.Summary
		}
		list = append(list, text)
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}

func TestManualsRouteKeepsPagesApart(t *testing.T) {
	needs.Programs(t, "amtool")
	page, err := os.ReadFile(project.Path("docs/notifications.md"))
	parts := regexp.MustCompile("(?s)# alertmanager.yml\n(.*?)```.*?\\| to silence .*?---\\|\n(.*?)\n\n").FindStringSubmatch(string(page))
	if parts == nil {
		t.Fatalf("docs/notifications.md lacks the route or the table of matchers (%v)", err)
	}
	a := startAlertmanager(t, "127.0.0.1")
	a.Kill()
	a.Write("config.yml", "receivers: [{name: phone}, {name: tickets}, {name: other}]\n"+
		"route:\n  receiver: other\n  group_by: [alertname]\n  routes:\n  "+strings.ReplaceAll(parts[1], "\n", "\n  "))
	a.launchServer()
	amtool := func(args string) {
		cmd := exec.Command("amtool", strings.Fields("--alertmanager.url=http://127.0.0.1:9093 "+args)...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("amtool %s failed: %v\n%s", args, err, out)
		}
	}
	for summary, labels := range map[string]string{
		"all":     "GeodnsIncident severity=critical kind=name-down incident=name-down",
		"shop":    "GeodnsIncident severity=critical kind=name-down incident=name-down:shop.example",
		"warning": "GeodnsIncident severity=warning kind=name-down incident=name-down:shop.example",
		"ticket":  "GeodnsWarning severity=ticket cause=name-down",
		"names":   "GeodnsCriticalIncident severity=page cause=name-down",
		"primary": "GeodnsCriticalIncident severity=page cause=primary",
		"ns1":     "GeodnsGone severity=page instance=ns1",
		"ns2":     "GeodnsGone severity=page instance=ns2",
	} {
		amtool(fmt.Sprintf("alert add --annotation=summary=%s alertname=%s", summary, labels))
	}
	const pages = "phone all, phone names, phone ns1, phone ns2, phone primary, phone shop"
	awaitText(t, "the groups", pages+", tickets ticket, tickets warning", a.listGroups)
	for row := range strings.Lines(parts[2]) {
		amtool("silence add --author=test --comment=test " + strings.ReplaceAll(strings.Split(row, "|")[2], "`", ""))
	}
	awaitText(t, "the groups after the silences", pages, a.listGroups)
}
