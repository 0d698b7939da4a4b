package primarybyhand

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"geodns/internal/control"
	"geodns/tests/harness"
)

// A lone server reports an incident once, through an upgrade and a restart, whatever its other receivers do.
func TestNotifications(t *testing.T) {
	c, s, _, _ := newCluster(t)
	var got harness.Output
	l, err := net.Listen("tcp", c.fleet.Address(1, 1)+":0")
	c.must(err)
	hook := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m struct {
			Event    string
			Incident control.Incident
		}
		switch err := json.NewDecoder(r.Body).Decode(&m); {
		case err == nil && r.URL.Path == "/good":
			fmt.Fprintf(&got, "%s %s;", m.Event, m.Incident.Kind)
		case m.Event == "test":
			http.Redirect(w, r, "/good", http.StatusTemporaryRedirect)
		default:
			<-r.Context().Done()
		}
	})}
	go func() { _ = hook.Serve(l) }()
	defer hook.Close()
	config := c.bare() + fmt.Sprintf("listen: [\"%s:53\"]\n", s.Addr)
	s.Write("geodns.yaml", config)
	s.Write(zoneFile, plainZone)
	s.Start()
	s.fails("notifications test", "no receiver is configured")

	s.Write("good.secret", fmt.Sprintf("http://%s/good\n", l.Addr()))
	s.Write("slow.secret", fmt.Sprintf("http://%s/hush", l.Addr()))
	s.Write("dead.secret", fmt.Sprintf("http://hush:hush@%s:1/hush", s.Addr))
	s.Write("geodns.yaml", config+fmt.Sprintf(`notifications:
  wait: 1s
  receivers:
    - {name: slow, url-file: slow.secret}
    - {name: dead, url-file: dead.secret}
    - {name: pasted, url-file: "http://192.0.2.1/hush"}
    - {name: good, url-file: good.secret}
    - {name: mail, command: [/bin/sh, -c, '(echo "$GEODNS_SUBJECT"; cat) >>%s']}
    - {name: broken, command: [/bin/sh, -c, 'echo no relay >&2; exit 3']}
`, s.Path("mail")))
	out := s.MustRun("reload") + s.fails("notifications test",
		"good: sent", "mail: sent", "slow: the webhook returned 307", "connection refused", "url-file is unusable", "exit status 3 (no relay)")
	c.awaitProblem(s, "notification-failed", true)
	status, _ := s.Run("status", "-o", "json")
	if out += status + s.Log(); strings.Contains(out, "hush") {
		t.Errorf("a URL is shown:\n%s", out)
	}
	if mail, _ := os.ReadFile(s.Path("mail")); !strings.HasPrefix(string(mail), "TEST (") || !strings.Contains(string(mail), `"event":"test"`) {
		t.Errorf("the command got %q, want a subject and JSON", mail)
	}

	s.Write(zoneFile, plainZone+"www A wrong\n")
	s.AwaitNotified("good", "zone-file")
	s.MustRun("upgrade", "--force")
	c.await("the new process has tried the dead receiver", func(s *server) error {
		status, err := s.status()
		return unless(strings.Contains(fmt.Sprint(status.Warnings), "cannot notify dead"), err)
	})
	s.Kill()
	s.Write(zoneFile, plainZone)
	s.Start()
	c.await("the end has arrived", func(*server) error { return unless(strings.Contains(got.String(), "ended"), got.String()) })
	if want := "test test;started zone-file;ended zone-file;"; got.String() != want {
		t.Errorf("the webhook got %q, want %q", got.String(), want)
	}
}

// fails is like says, for a command that must fail. It returns the output.
func (s *server) fails(command string, parts ...string) string {
	s.c.Helper()
	out, err := s.Run(strings.Fields(command)...)
	for _, part := range parts {
		if err == nil || !strings.Contains(out, part) {
			s.c.Errorf("geodns %s on %s should fail with %q, but got %v:\n%s", command, s.Name, part, err, out)
		}
	}
	return out
}
