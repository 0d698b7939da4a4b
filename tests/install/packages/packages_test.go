//go:build packages

package packages

import "testing"

func TestContents(t *testing.T) {
	m := boot(t, "192.0.2.53")
	t.Log(m.run("lintian --allow-root --fail-on error geodns_*.deb"))
	m.run(documented(t, "Install"))
	m.expect("systemd-analyze verify geodns.service geodns-sysctl.service geodns-pull.service geodns-pull.timer", `\A\z`)
	t.Log(m.run("systemd-analyze security --offline=true --threshold=20 /lib/systemd/system/geodns.service >score; tail -1 score"))
	m.expect("man --warnings geodns.1 geodns.yaml.5 geodns-steering.5 geodns.8 >/dev/null", `\A\z`)
	m.expect("man geodns", `(?s)geodns zone rollback.*--dry-run`)
	m.expect("man geodns.yaml", `limits.udp-payload: 1232\s+Largest UDP answer`)
	m.expect("man geodns-steering", `(?s)type=MX; check=smtp.*failback=10m\s+Decides when`)
	m.run(`cd /usr/share/doc/geodns; ls html/index.html zones/mail.example.zone; test -z "$(find . -type l)"`)
	m.run("diff -r /usr/share/doc/geodns/docs /usr/share/geodns/manual/docs")
	m.run(`geodns schema | cmp - "$(sed -n '1s/^# yaml-language-server: $schema=//p' /etc/geodns/geodns.yaml)"`)
	m.run("cmp /usr/share/geodns/geodns.yaml /etc/geodns/geodns.yaml")
	m.expect("man 8 geodns", `--listen`)
	m.expect(`fish -c 'complete -C "geodns zone rollb"'`, "^rollback")
	m.expect(`zsh -c 'autoload compinit; compinit; autoload +X $_comps[geodns]; which _geodns'`, "__complete")
	m.expect(`set +e; . /usr/share/bash-completion/bash_completion; __load_completion geodns
		COMP_WORDS=(geodns undr) COMP_CWORD=1 COMP_LINE='geodns undr' COMP_POINT=11
		__start_geodns; echo $COMPREPLY`, "^undrain")
}

func TestInstallRemovePurge(t *testing.T) {
	m := boot(t, "192.0.2.53")
	m.await("ss -lun", "127.0.0.53.*:53") // systemd-resolved
	m.run(documented(t, "Install") + "cd /tmp; geodns status; geodns reload; systemctl is-enabled geodns")
	m.expect("geodns check; fails geodns check --strict", "no zone files found in /etc/geodns/zones")
	m.expect(documentedIn(t, "single-server.md", "Serve a zone"), "^192.0.2.10$")
	m.expect("fails geodns init example.org", "already exists")
	m.expect("chmod 600 /etc/geodns/zones/*; geodns check; fails geodns check --user geodns; chmod 644 /etc/geodns/zones/*", "permission denied")
	m.run("useradd -G geodns operator2; runuser -u operator2 geodns status; fails runuser -u nobody geodns status")

	for _, file := range []string{"/etc/geodns/geodns.yaml", "/etc/geodns/zones/example.org.zone"} {
		m.expect("echo 'bad: 1' >>"+file+"; fails systemctl reload geodns; ask www.example.org", "^192.0.2.10$")
		m.run("sed -i '$d' " + file + "; systemctl reload geodns")
	}

	m.run("apt-get remove -y geodns; fails pgrep -x geodns")
	m.expect(documented(t, "Install")+"systemctl is-enabled geodns; dig @192.0.2.53 +short www.example.org", "^192.0.2.10$")
	m.run("systemctl disable --now geodns; dpkg -i /dist/9.0.1/*.deb; fails systemctl is-active geodns; fails systemctl is-enabled geodns")
	m.expect(documented(t, "Remove"), "kept your data in /etc/geodns")
	m.expect("find /etc /usr /var/lib -path '*geodns*' ! -type d ! -path '*.history/*' | sort | xargs",
		"^/etc/geodns/zones/example.org.zone /var/lib/geodns/geodns.db /var/lib/geodns/geodns.db.answers "+
			"/var/lib/geodns/geodns.db.sent /var/lib/geodns/geodns.db.serials$")
}

// Minimal images tell dpkg to drop /usr/share/doc.
func TestManualOnMinimalImage(t *testing.T) {
	m := boot(t, "192.0.2.53")
	m.run("dpkg --path-exclude='/usr/share/doc/*' -i geodns_*.deb")
	m.expect("geodns --help", "/usr/share/geodns/manual/docs")
	m.run("ls /usr/share/geodns/manual/docs/runbooks/lost-primary.md")
}

func TestInstallWithBusyPort(t *testing.T) {
	m := boot(t, "192.0.2.53")
	m.run("systemd-run -u other --socket-property ListenStream=127.0.0.1:53 true")
	m.expect(documented(t, "Install"), "geodns did not start")
	m.await("systemctl stop other.socket || true; systemctl is-active geodns", "^active")
}

// Images are built without a running systemd.
func TestInstallOffline(t *testing.T) {
	m := boot(t, "192.0.2.53")
	m.run("unshare -m sh -ec 'mount -t tmpfs tmpfs /run; dpkg -i geodns_*.deb; dpkg -i /dist/9.0.1/*.deb'")
	m.run("fails pgrep -x geodns; systemctl daemon-reload; systemctl start multi-user.target")
	m.await("geodns status", "9.0.1")
}

// An upgrade asks nothing, and leaves the configuration as it is, edited or not.
func TestUpgradeKeepsConfiguration(t *testing.T) {
	m := boot(t, "192.0.2.53")
	m.run(documented(t, "Install"))
	m.run("dpkg-deb -x geodns_*.deb shipped; cp shipped/etc/geodns/geodns.yaml /etc/geodns/") // as release 1.2.0 left it
	const upgrade = "cp /etc/geodns/geodns.yaml before; dpkg -i /dist/$version/*.deb </dev/null; cmp before /etc/geodns/geodns.yaml"
	m.run("version=9.0.1; " + upgrade)
	m.run("echo '# mine' >>/etc/geodns/geodns.yaml; version=9.0.2; " + upgrade)
}

func TestFailedUpgrade(t *testing.T) {
	m := serving(t)
	m.expect("echo 'obsolete: 1' >>/etc/geodns/geodns.yaml; dpkg -i /dist/9.0.1/*.deb", "(?s)obsolete.*OLD VERSION IS STILL SERVING")
	m.runs("9.0.0")
	m.expect("ask www.example.org", "^192.0.2.10$")
	m.run("sed -i '$d' /etc/geodns/geodns.yaml; geodns upgrade")
	m.runs("9.0.1")
	m.upgrade("9.0.2")
}

// Debian's rpm database does not know the installed packages.
const rpm = `rpm() { command rpm --force-debian --nodeps "$@"; }; `

func TestRPM(t *testing.T) {
	m := boot(t, "192.0.2.53")
	m.expect("rpm -qp --requires *.rpm", "^systemd$")
	m.expect("rpm -qp --configfiles *.rpm", "^/etc/geodns/geodns.yaml$")
	m.run("test -z \"$(rpm -qpl *.rpm | grep -v geodns)\"") // it must not own the system's directories
	m.run(rpm + documented(t, "With rpm") + "rpm -V --noconfig geodns; cmp /usr/share/geodns/geodns.yaml /etc/geodns/geodns.yaml")
	m.expect("fails systemctl is-enabled geodns-pull.timer", "^disabled$")
	m.expect(documentedIn(t, "single-server.md", "Serve a zone"), "^192.0.2.10$")
	m.expect(rpm+"rpm -U /dist/9.0.1/*.rpm; dig @192.0.2.53 +short www.example.org", "^192.0.2.10$")
	m.runs("9.0.1")
	m.run(rpm + "rpm -U --oldpackage /dist/9.0.0/*.rpm")
	m.runs("9.0.0")
	m.run(rpm + "rpm -e geodns; fails pgrep -x geodns; ls /etc/geodns/{geodns.yaml.rpmsave,zones/example.org.zone}")
}

func TestBackUpRestoreMove(t *testing.T) {
	m := serving(t)
	m.allowUpdates()
	m.update("saved")
	const state = "ask saved.example.org later.example.org example.org SOA"
	saved := `\A192.0.2.77\n` + m.run("ask example.org SOA") + `\z`
	m.expect(documented(t, "Back up")+"stat -c %a geodns-backup.tar", "^600$")
	m.update("later")
	m.run("rm /etc/geodns/secret\n" + documented(t, "Restore"))
	m.expect(state, saved)
	m.update("restored")

	other := boot(t, "198.51.100.53")
	other.run("useradd -r -u " + m.run("id -u geodns") + " squatter") // geodns gets another ID here
	other.copy(m.path("/root/geodns-backup.tar"), "/root")
	other.expect(documentedIn(t, "single-server.md", "Move a server"), "^192.0.2.10$")
	other.expect(state, saved)
	other.update("moved")
}

// Regression: running the server by hand left a file that the service could not read.
func TestRunOnceAsRoot(t *testing.T) {
	m := serving(t)
	for _, before := range []string{"true", "rm -r /var/lib/geodns/*", "rm -r /var/lib/geodns"} {
		m.run("systemctl stop geodns; " + before + "; geodns serve & until geodns status; do sleep .1; done; kill -9 $!; wait")
		m.expect("systemctl start geodns; stat -c %U /var/lib/geodns/* /run/geodns/* | sort -u", `\Ageodns\z`)
	}
}

func TestJournalPriorities(t *testing.T) {
	m := serving(t)
	m.run("echo nonsense: 1 >>/etc/geodns/geodns.yaml; fails systemctl reload geodns")
	m.await("journalctl -u geodns -p err", "reload-failed")
}
