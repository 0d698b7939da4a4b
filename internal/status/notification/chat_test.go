package notification

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

// echo prints each of its arguments on a line. It stands for the commands of messages.
var echo = control.CLI{Program: "printf"}

const eachOnALine = `%s\n`

// showInFormats returns the text of a message as the reader of each format sees it.
func showInFormats(t *testing.T, m message) map[string]string {
	m.Event = eventStarted
	var chat struct{ Text string }
	var pagerDuty pagerDutyEvent
	var alerts []alertmanagerAlert
	var body []byte
	record := func(r request) (http.Header, error) { body = r.body; return nil, nil }
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	must(json.Unmarshal(encodeOwnFormat(m), &chat))
	must(sendToPagerDuty(config.Receiver{}, &m, record))
	must(json.Unmarshal(body, &pagerDuty))
	must(sendToAlertmanager(config.Receiver{}, &m, record))
	must(json.Unmarshal(body, &alerts))
	annotation := alerts[0].Annotations["description"]

	mention := regexp.MustCompile(`<|(^|\W)@[a-z]|@(channel|everyone)`)
	for _, text := range []string{chat.Text, annotation} {
		if found := mention.FindString(text); found != "" {
			t.Errorf("the text %q has %q, want no mention", text, found)
		}
	}
	codeSpan := regexp.MustCompile("`([^`\n]*)`")
	markup := regexp.MustCompile("\\\\([[:punct:]])|[`*~\\[]")
	return map[string]string{
		"chat":                   html.UnescapeString(codeSpan.ReplaceAllString(chat.Text, "$1")),
		"Alertmanager":           annotation,
		"Alertmanager in a chat": html.UnescapeString(markup.ReplaceAllString(annotation, "$1")),
		"PagerDuty":              pagerDuty.Payload.Details["text"],
		"ntfy":                   string(formatForNtfy(&m).body),
	}
}

func listCommands(text string) []string {
	return regexp.MustCompile(`(?m)^printf .*`).FindAllString(text, -1)
}

func withCommands(commands ...string) message {
	return message{Incident: control.Incident{Next: &control.Advice{Short: "Run this:", Commands: commands}}}
}

// Regression: an invisible character followed the @ of dig, and a backtick became a quote that let the shell run a name.
func TestPastedCommandsRun(t *testing.T) {
	args := []string{
		"/run/geodns@one/control.sock", "@channel", "x@everyone", "<!here>", "a`;echo b;`c", "it's", "&lt;&#64;", "*.example.", "~a~",
		`a\@b\032c.example.`, "[a](b)", strings.Repeat("long", 200),
	}
	random := suite.Rand(t, 0)
	pieces := strings.Fields("@ < > & ; ` ' \" \\ * ~ [ $ ! # lt a 1 . : é")
	for range suite.Count(t, 5, 200) {
		var arg string
		for range 12 {
			arg += pieces[random.IntN(len(pieces))]
		}
		args = append(args, arg)
	}
	for _, arg := range args {
		command := echo.Command(eachOnALine, arg) + " @192.0.2.1 @fd00::1 @SECONDARY"
		want := arg + "\n@192.0.2.1\n@fd00::1\n@SECONDARY\n"
		for format, text := range showInFormats(t, withCommands(command)) {
			pasted := strings.Join(listCommands(text), "\n")
			if got, err := exec.Command("sh", "-c", pasted).CombinedOutput(); string(got) != want {
				t.Errorf("%s: %s printed %q (%v), want %q", format, pasted, got, err, want)
			}
		}
	}
}

func TestUsualCommandsStayAsTheyAre(t *testing.T) {
	for _, command := range []string{
		"dig AXFR example.org. @192.0.2.1 +ednsopt=65001", "dig AXFR example.org. @2001:db8::1 -p 5353", "ssh -T git@git.example",
		"geodns failback _sip._tcp.example.org --to nyc --socket '/run/my dns/control.sock'",
	} {
		m := withCommands(command)
		m.Incident.Detail = "Or run " + command + "; then wait."
		for format, text := range showInFormats(t, m) {
			if strings.Count(text, command) != 2 {
				t.Errorf("%s: the text is %q, want %q on its own line and in the sentence", format, text, command)
			}
		}
	}
}

func TestCommandsAreWholeOrLeftOut(t *testing.T) {
	var commands []string
	for i := range 20 {
		commands = append(commands, echo.Command(fmt.Sprint(i), strings.Repeat("name", 60), "--local"))
	}
	m := withCommands(commands...)
	m.Incident.Headline = "It is held: " + strings.Repeat("word ", 110) + "end; run geodns drain lon --name www.example.org --for 1h"
	for format, text := range showInFormats(t, m) {
		got := listCommands(text)
		if len(got) == 0 || !slices.Equal(got, commands[:len(got)]) || !strings.HasSuffix(text, commandsLeftOut) || len(text) > 4096 {
			t.Errorf("%s: the text is %q, want 4,096 bytes at most, with whole commands, and then %q", format, text, commandsLeftOut)
		}
		if strings.Contains(text, "geodns dr") {
			t.Errorf("%s: the text is %q, want no part of the command that does not fit its line", format, text)
		}
	}
}
