//go:build packages

package packages

import (
	"fmt"
	"testing"
)

// The packages of 0.5.0 have the version 0.0.0+COMMITS.gHASH.
func TestUpgradeOlderDeb(t *testing.T) {
	m := boot(t, "192.0.2.53")
	m.run("cd /dist/0.5.0\n" + documented(t, "Install"))
	m.expect(documentedIn(t, "single-server.md", "Serve a zone"), "^192.0.2.10$")
	m.runs(`0\.0\.0\+1083\.g8eb8e6c6?`)
	m.allowUpdates()
	m.update("older")
	m.upgrade("1.0.0") // apt-get -y refuses a downgrade
	m.expect("ask older.example.org", "^192.0.2.77$")
	m.expect("geodns version", `\Ageodns 1\.0\.0$`)
	m.expect("curl -fs 127.0.0.1:8053/metrics", `^geodns_build_info\{.*version="1\.0\.0"`)
}

func TestUpgradeOlderRPM(t *testing.T) {
	m := boot(t, "192.0.2.53")
	versions := versionsByAge(t)
	for i, v := range versions[1:] {
		m.expect(fmt.Sprintf(`rpm --eval '%%{lua:print(rpm.vercmp("%s-1", "%s-1"))}'`, versions[i], v), `\A-1\z`)
	}
	m.run(rpm + "cd /dist/0.5.0\n" + documented(t, "With rpm"))
	m.expect(documentedIn(t, "single-server.md", "Serve a zone"), "^192.0.2.10$")
	m.expect(rpm+"rpm -U /dist/1.0.0/*.rpm; dig @192.0.2.53 +short www.example.org", "^192.0.2.10$")
	m.runs("1.0.0")
}

func TestDowngradeDeb(t *testing.T) {
	m := serving(t)
	m.upgrade("1.0.1")
	m.allowUpdates()
	m.update("newer")
	m.run("cp /dist/1.0.0/*.deb geodns-previous.deb")
	m.losesNothing(200, func() { m.run(documentedIn(t, "upgrade.md", "Downgrade")) })
	m.runs("1.0.0")
	m.expect("ask newer.example.org", "^192.0.2.77$")
	m.update("older") // the edited geodns.yaml has stayed
}
