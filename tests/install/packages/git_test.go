//go:build packages

package packages

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"geodns/tests/harness"
)

// threeServers boots ns1 to ns3 on a network of their own. Root on each can log in to the others.
func threeServers(t *testing.T) (all []*machine) {
	for i, address := range []string{"192.0.2.53", "198.51.100.53", "203.0.113.53"} {
		m := boot(t, address)
		if all = append(all, m); i == 0 {
			m.run(`ip link add lan type bridge
				ssh-keygen -qt ed25519 -N '' -f ~/.ssh/id_ed25519; cp .ssh/{id_ed25519.pub,authorized_keys}
				echo "ns? $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >.ssh/known_hosts`)
		} else {
			port := fmt.Sprint("port", i)
			m.must(exec.Command("nsenter", "-n", "-t", all[0].pid,
				"ip", "link", "add", port, "up", "master", "lan", "type", "veth", "peer", "lan", "netns", m.pid).Run())
			m.copy(all[0].path("/root/.ssh"), "/root")
		}
		m.run(`printf '192.0.2.53 ns1\n198.51.100.53 ns2\n203.0.113.53 ns3\n' >>/etc/hosts; echo ` + address + ` self >>/etc/hosts
			ip link set lan up
			for to in 192.0.2.53 198.51.100.53 203.0.113.53; do ip route add $to dev lan src ` + address + `; done`)
	}
	return all
}

// These steps set up the servers without geodns join.
const (
	byHandOnFirst = `cd /etc/geodns; umask 022
		geodns init example.org 192.0.2.10 --dnssec \
			--server ns1=192.0.2.53@fra --server ns2=198.51.100.53@dub --server ns3=203.0.113.53@iad
		mv geodns.yaml.new geodns.yaml
		git init -b main; git remote add origin ns1:/srv/dns.git
		git add .; git commit -m 'Serve example.org'; git push -u origin main
		for host in ns2 ns3; do ssh $host install -m 640 -g geodns /dev/stdin /etc/geodns/fleet.key <fleet.key; done`
	byHandOnOthers = `cd /etc/geodns; umask 022
		git init -b main; git remote add origin ns1:/srv/dns.git
		git fetch; git checkout -f main`
	byHandOnAll = "systemctl restart geodns; systemctl enable --now geodns-pull.timer"
)

// adopt follows "Adopt the guide's set-up" in the clone on ns1.
func adopt(t *testing.T, all []*machine) {
	ns1 := all[0]
	ns1.run(`sed -i 's/^ns? /ns?,192.0.2.53 /' .ssh/known_hosts; cd author
		` + documentedIn(t, "unlisted.md", "Adopt the guide's set-up") + `
		geodns tsig keygen deploy deploy.key; geodns seal deploy.key
		echo 'keys: [{file: deploy.key.age}]' >>geodns.yaml
		sed -i 's/^fleet:/&\n  etcd: {built-in: true}/' geodns.yaml
		geodns init shop.example
		git add .; git commit -qm adopt; git push -q`)
	for _, m := range all {
		m.run("geodns pull")
	}
	for _, m := range all {
		m.await("geodns status || true", "^takeover +protected")
		m.await("dig @self +short NS shop.example | wc -l", "^3$")
		m.expect("geodns dnssec status example.org", "example.org")
		m.expect("geodns join ns1:/srv/dns.git -o json </etc/geodns/fleet.key", `"changed": *false`)
	}
}

// TestGit uses a fleet that was set up by hand. Only the packaged timer pulls, at its own pace.
func TestGit(t *testing.T) {
	all := threeServers(t)
	ns1 := all[0]
	everywhere := func(what, script, pattern string) {
		t.Helper()
		start := time.Now()
		for _, m := range all {
			m.must(harness.Retry(5*time.Minute, time.Second, func() error { return m.match(script, pattern) }))
		}
		t.Logf("%s on all servers after %.0f s", what, time.Since(start).Seconds())
	}
	push := func(edit string) string {
		return ns1.run("cd author; " + edit + "; git commit -qam change; git push -q; git rev-parse HEAD")
	}
	for _, m := range all {
		m.run(documented(t, "Install") + "fails systemctl is-enabled geodns-pull.timer; fails systemctl is-active geodns-pull.timer")
	}
	ns1.run("git init --bare -b main /srv/dns.git; git config --global user.name author; git config --global user.email author@example.org")
	ns1.run(byHandOnFirst)
	for _, m := range all[1:] {
		m.run(byHandOnOthers)
	}
	for _, m := range all {
		m.run(byHandOnAll)
	}
	ns1.await("geodns promote", "ns1 is the primary now")
	ns1.expect("git clone -q /srv/dns.git author; git -C author ls-files | xargs",
		"^.gitignore geodns.schema.json geodns.yaml zones/.gitkeep zones/example.org.zone$")
	ns1.run("install -m 640 -o geodns /dev/null /etc/geodns/zones/.untracked") // the sandbox must allow copying it

	const (
		state  = "git -C /etc/geodns rev-parse HEAD; git -C /etc/geodns diff HEAD; dig @self +short new.example.org"
		status = "geodns status | tr -s ' \n' ' '"
	)
	good := push("echo 'new A 192.0.2.1' >>zones/example.org.zone; echo 'shrink-limit: 40%' >>geodns.yaml")
	everywhere("a push is served", state, `\A`+good+`\n192.0.2.1\z`)
	everywhere("its configuration is in force", "journalctl -u geodns", "config-changed.*shrink-limit")

	bad := push("sed -i 's/^new .*/new A 192.0.2.2/' zones/example.org.zone; echo 'nonsense: 1' >>geodns.yaml")
	everywhere("a bad commit is reported", status, "failing since .* commit "+bad[:8]+" is rejected.*geodns.yaml:.*nonsense")
	for _, m := range all {
		m.expect(state, `\A`+good+`\n192.0.2.1\z`)
	}
	ns1.await("geodns status --peers | grep -c '^ns[123] .*"+good[:7]+"'", "^3$")

	good = push("sed -i /^nonsense/d geodns.yaml")
	everywhere("its correction is served", state+"; geodns status -o json | fails grep 'has been failing'", `\A`+good+`\n192.0.2.2\z`)

	adopt(t, all)

	ns1.run("systemctl stop geodns-pull.timer geodns-pull geodns; chmod 600 /etc/geodns/fleet.key")
	good = push("echo >>geodns.yaml")
	ns1.expect("fails geodns pull", "key-file.*permission denied")
	ns1.expect("chmod 640 /etc/geodns/fleet.key; systemctl start geodns-pull; fails pgrep -x geodns; git -C /etc/geodns rev-parse HEAD", good)

	all[1].expect(`systemctl stop geodns-pull.timer geodns-pull
		useradd -mG geodns deploy; cp -r .ssh ~deploy; echo 'User root' >~deploy/.ssh/config; chown -R deploy ~deploy /etc/geodns
		fails systemctl start geodns-pull; `+status, "belongs to user")
	good = push("echo >>geodns.yaml")
	all[1].expect(`printf '[Service]\nUser=deploy\n' | install -Dm644 /dev/stdin /etc/systemd/system/geodns-pull.service.d/user.conf
		systemctl daemon-reload; systemctl start geodns-pull; cat /etc/geodns/.git/refs/heads/main`, good)

	all[2].run(documented(t, "Remove") + "fails systemctl is-active geodns-pull.timer; find /etc/systemd | fails grep geodns")
}
