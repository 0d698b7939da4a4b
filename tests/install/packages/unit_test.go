//go:build packages

package packages

import "testing"

const featuresSetup = `
cat >>/etc/geodns/geodns.yaml <<END
tls: {listen: ["127.0.0.1:853"], certificate: cert.pem, key: key.pem}
checks: {app: {command: [/bin/sh, -ec, 'grep -q "CapPrm:.0*$" /proc/self/status || touch /var/lib/geodns/privileged; mktemp; test ! -w /srv/open']}}
geo: {feeds: [{file: /var/lib/geodns/feed.csv, url: "http://127.0.0.1:8000/feed.csv"}]}
probe-allow: [127.0.0.0/8]
END
install -d -m 777 /srv/open
echo 81.2.69.0/24,GB,, >/srv/feed.csv
install -o geodns -g geodns /srv/feed.csv /var/lib/geodns
systemd-run python3 -m http.server -b 127.0.0.1 -d /srv
git config --global user.name a; git config --global user.email a@example.org
git init -q -b main /srv/repository; git init -q -b main /etc/geodns/zones
echo '$GENERATE 1-10000 host$ A 192.0.2.1' >>/etc/geodns/zones/example.org.zone # enough for low priority
fails runuser -u geodns touch /etc/geodns/zones/planted
chmod g+w /etc/geodns/zones
fails nsenter -m -t $(pid) runuser -u geodns touch /etc/geodns/zones/planted
printf '[Service]\nReadWritePaths=/etc/geodns\n' | install -Dm644 /dev/stdin /etc/systemd/system/geodns.service.d/write.conf
systemctl daemon-reload
chown -h geodns: /etc/geodns/zones/example.org.zone
systemctl restart geodns`

const newCertificate = `
openssl req -x509 -newkey ed25519 -nodes -subj /CN=ns1 -out cert.pem -keyout key.pem
install -m 640 -g geodns cert.pem key.pem /etc/geodns/
`

func TestFeaturesInTheSandbox(t *testing.T) {
	m := serving(t)
	m.allowUpdates()
	m.run(newCertificate + featuresSetup)
	m.features("1", "JP")
	m.upgrade("9.0.1")
	m.features("2", "BR")
	m.run("systemctl restart geodns")
	m.features("3", "ZA")
	m.run("test ! -e /var/lib/geodns/privileged") // not even the checks that run during startup
}

// features tries everything that the sandbox could break. Each round n has its own zone and nodes.
func (m *machine) features(n, country string) {
	m.t.Log("round", n)
	m.expect("grep -hE 'Cap(Prm|Eff)' /proc/$(pid)/task/*/status | cut -f2 | sort -u", `\A0+400\z`) // CAP_NET_BIND_SERVICE
	m.expect("cat /proc/$(pid)/maps", "bpf-map")
	m.run("journalctl --sync; journalctl -u geodns | fails grep priority-unavailable")
	m.run(`for file in geodns.yaml zones/.git; do
		fails nsenter -m -t $(pid) runuser -u geodns mv /etc/geodns/$file{,.moved}; done`)

	zone := "round" + n + ".example"
	m.run(`cd /srv/repository; cat >` + zone + `.zone <<'END'
$TTL 60
@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60
@ NS ns1.example.org.
ping A 127.0.1.` + n + `
ping._check TXT "v=check1; type=icmp; every=1s"
ping._steer TXT "v=steer1; policy=all; check=ping"
app A 127.0.2.` + n + `
app._check TXT "v=check1; type=exec; use=app; every=2s"
app._steer TXT "v=steer1; policy=all; check=app"
END
		git add .; git commit -m zone; git -C /etc/geodns/zones pull /srv/repository`)
	m.await("geodns status --all", `127.0.1.`+n+`\b.* up `)
	m.await("geodns status --all", `127.0.2.`+n+`\b.* up `)
	m.run("cd /etc/geodns/zones; rm " + zone + ".zone; geodns reload --force; geodns zone restore " + zone + "; ls " + zone + ".zone")

	m.update("dynamic" + n)
	m.expect("geodns zone export example.org --write; cat /etc/geodns/zones/example.org.zone", "dynamic"+n)

	m.run(newCertificate + `systemctl reload geodns
		openssl s_client -connect 127.0.0.1:853 -alpn dot -CAfile cert.pem -verify_return_error`)

	m.await("echo 81.2.69.0/24,"+country+",, >/srv/feed.csv; geodns geo update --user geodns --force", "")
	m.await("geodns explain www.example.org A --client 81.2.69.1", `\b`+country+`\b`)

	// The server silently does without leases and priorities, so watch its system calls.
	m.run("rm -f trace; systemd-run -u trace" + n + " strace -f -z -o /root/trace -e fcntl,sched_setattr -p $(pid)")
	m.await("geodns zone reload example.org; cat trace", `F_SETLEASE, F_RDLCK`)
	m.await("geodns zone reload example.org; cat trace", `SCHED_BATCH`)
	m.run("systemctl stop trace" + n)
}

func TestWatchdog(t *testing.T) {
	m := serving(t)
	m.expect("systemctl show -P WatchdogUSec geodns", "^30s$")
	m.run(`mkdir /etc/systemd/system/geodns.service.d; cd $_
		printf '[Service]\nWatchdogSec=6\nTimeoutAbortSec=1\n' >short.conf; systemctl daemon-reload; systemctl restart geodns`)
	hang := func(before, after string) {
		const fed, restarts = "systemctl show -P WatchdogTimestampMonotonic geodns", "systemctl show -P NRestarts geodns"
		m.await("test $("+fed+") -gt $(("+m.run(fed)+" + 6000000))", "")
		m.expect(restarts+"; kill -STOP $(pid)", before)
		m.await(restarts, after)
		m.await("systemctl is-active geodns; ask www.example.org", "^192.0.2.10$")
	}
	hang("^0$", "^1$")
	m.upgrade("9.0.1")
	hang("^1$", "^2$")
}

func TestRestartKeepsSockets(t *testing.T) {
	m := serving(t)
	const inodes = "ss -Hlntue src 192.0.2.53 | grep -o 'ino:[0-9]*' | sort | xargs"
	same := "^" + m.run(inodes+" | grep ino") + "$"
	m.expect("systemctl restart geodns; "+inodes, same)
	m.upgrade("9.0.1")
	m.losesNothing(200, func() { m.expect("systemctl restart geodns; "+inodes, same) })

	// Stored sockets must not outlive their configuration, or block one that overlaps them.
	m.run(`sed -i 's/, "192.0.2.53:53"]/]/' /etc/geodns/geodns.yaml; systemctl restart geodns`)
	m.await(inodes, `\A\z`)
	m.expect(`systemctl stop systemd-resolved; sed -i /^listen/s/127.0.0.1/0.0.0.0/ /etc/geodns/geodns.yaml
		systemctl restart geodns; ask www.example.org`, "^192.0.2.10$")
	m.await("systemctl stop geodns; ss -Hlntu sport 53", `\A\z`)
}

func TestKernelSettings(t *testing.T) {
	m := serving(t)
	const apply = "; systemctl restart geodns-sysctl; sysctl -n net.core.rmem_max net.ipv4.ping_group_range"
	m.expect("sysctl -q net.ipv4.ping_group_range='5 6'"+apply, "^5\t6$")
	// The real setting belongs to the host, so a file stands in for it.
	m.run("mount -t tmpfs tmpfs /proc/sys/net/core")
	m.expect("echo 212992 >/proc/sys/net/core/rmem_max"+apply, "^4194304$")
	m.expect("echo 16777216 >/proc/sys/net/core/rmem_max"+apply, "^16777216$")
}
