//go:build packages

package packages

import (
	"fmt"
	"testing"

	"geodns/internal/base/release"
)

func TestUpgradeAndDowngradeDeb(t *testing.T) {
	m := boot(t, "192.0.2.53")
	m.run("cd /dist/" + release.Oldest + "\n" + documented(t, "Install"))
	m.expect(documentedIn(t, "single-server.md", "Serve a zone"), "^192.0.2.10$")
	m.runs(release.Oldest)
	m.allowUpdates()
	m.update("older")
	m.upgrade("9.0.0") // apt-get -y refuses a downgrade
	m.expect("ask older.example.org", "^192.0.2.77$")
	m.expect("geodns version", `\Ageodns 9\.0\.0$`)
	m.expect("curl -fs 127.0.0.1:8053/metrics", `^geodns_build_info\{.*version="9\.0\.0"`)

	m.update("newer")
	m.run("cp /dist/" + release.Oldest + "/*.deb geodns-previous.deb")
	m.losesNothing(200, func() { m.run(documentedIn(t, "upgrade.md", "Downgrade")) })
	m.runs(release.Oldest)
	m.expect("ask newer.example.org", "^192.0.2.77$")
	m.update("back") // the edited geodns.yaml has stayed
}

func TestUpgradeOlderRPM(t *testing.T) {
	m := boot(t, "192.0.2.53")
	versions := versionsByAge(t)
	for i, v := range versions[1:] {
		m.expect(fmt.Sprintf(`rpm --eval '%%{lua:print(rpm.vercmp("%s-1", "%s-1"))}'`, versions[i], v), `\A-1\z`)
	}
	m.run(rpm + "cd /dist/" + release.Oldest + "\n" + documented(t, "With rpm"))
	m.expect(documentedIn(t, "single-server.md", "Serve a zone"), "^192.0.2.10$")
	m.expect(rpm+"rpm -U /dist/9.0.0/*.rpm; dig @192.0.2.53 +short www.example.org", "^192.0.2.10$")
	m.runs("9.0.0")
}
