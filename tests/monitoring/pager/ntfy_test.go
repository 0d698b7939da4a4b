package pager

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

func TestNtfy(t *testing.T) {
	suite.Extra.Only(t) // TestNtfyGetsPlainText in package notification stays
	harness.NeedsNamespaces(t)
	program, _ := filepath.Abs(project.Path("bin/ntfy/bin/ntfy"))
	if _, err := os.Stat(program); err != nil {
		t.Skipf("needs ntfy, which Debian 12 lacks; scripts/conda installs it with micromamba: %v", err)
	}
	const topic = "http://127.0.0.1:2586/dns"
	ntfy := harness.NewMachine(t, "ntfy", target.Binary)
	hash := regexp.MustCompile(`\$2\S+`).FindString(ntfy.MustShell(`printf 'pw\npw\n' | ` + program + " user hash"))
	ntfy.Write("server.yml", fmt.Sprintf(`listen-http: 127.0.0.1:2586
visitor-request-limit-exempt-hosts: 127.0.0.1
auth-file: state/users.db
auth-default-access: read-only
auth-users: ["me:%s:admin"]
auth-tokens: ["me:%s"]
`, hash, secret))
	ntfy.LaunchProgram(program, "serve", "--config", "server.yml")
	readTopic := func() (got string) {
		for line := range bytes.Lines(fetchBody(topic + "/json?poll=1")) {
			var m struct {
				Title, Message string
				Priority       int
				Markup         string `json:"content_type"`
			}
			if err := json.Unmarshal(line, &m); err != nil || m.Markup != "" || !strings.Contains(m.Message, "www.example.org") {
				t.Fatalf("ntfy has %s (%v), want plain text about www", line, err)
			}
			if m.Title != "geodns: IMPROVED" { // a slow machine may report a step of the repair
				got += fmt.Sprintf("%s %d;", m.Title, m.Priority)
			}
		}
		return got
	}
	m, repair := startLoneServer(t, "ntfy", topic)
	awaitText(t, "the topic after the outage", "geodns: CRITICAL 5;", readTopic)
	repair()
	awaitText(t, "the topic after the repair", "geodns: CRITICAL 5;geodns: ENDED 2;", readTopic)
	expectNoSecret(t, m)
}
