//go:build packages

package packages

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness/project"
)

// A second server, outside the service.
const fleetPeer = `
ip address add 198.51.100.53/32 dev lo
mkdir -p /srv/peer/zones; cp /etc/geodns/fleet.key /srv/peer; cp /usr/bin/geodns /srv/peer/peer
cat >/srv/peer/geodns.yaml <<END
listen: ["198.51.100.53:53"]
http: ""
zones: zones
store: geodns.db
control: control.sock
identity: {id-server: peer}
site: nyc
fleet: {listen: "198.51.100.53:7946", key-file: fleet.key}
END
systemd-run /srv/peer/peer serve --config /srv/peer/geodns.yaml`

// TestFleet follows "Voting" in docs/unlisted.md, in the service's sandbox.
func TestFleet(t *testing.T) {
	m := serving(t)
	text, err := os.ReadFile(project.Path("docs/unlisted.md"))
	m.must(err)
	_, section, _ := strings.Cut(string(text), "\n### Voting\n")
	blocks := regexp.MustCompile("(?s)```(?:sh|yaml)\n(.*?)```").FindAllStringSubmatch(section, 3)
	if len(blocks) != 3 {
		t.Fatalf(`docs/unlisted.md has %d blocks of sh or yaml below "Voting", want 3`, len(blocks))
	}
	m.run(blocks[0][1] + "cat >>/etc/geodns/geodns.yaml <<END\n" + blocks[1][1] + "END" + fleetPeer)
	m.run("set +e\n" + blocks[2][1] + "true") // the status reports the missing third server
	heard := func() { m.await("geodns status || true", "2 of 2 servers heard, 2 sites") }
	heard()
	m.upgrade("9.0.1")
	heard()
	m.run("systemctl restart geodns")
	heard()
	m.run("cd /usr/share/doc/geodns/docs; ls fleet.md alerts-short.yml grafana.json")
}
