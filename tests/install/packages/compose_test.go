//go:build packages

package packages

import (
	"os"
	"strings"
)

// companySetup starts a git server, and an HTTPS server with a company's CA. The HTTPS server serves /srv/www, and appends
// each webhook to /root/webhooks.
const companySetup = `ip address add 192.0.2.80 dev lo; echo 192.0.2.80 git.example.org >>/etc/hosts
new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 365"
$new -subj /CN=company -keyout ca.key -out ca.pem
$new -subj /CN=web -keyout web.key -out web.pem -CA ca.pem -CAkey ca.key \
	-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:192.0.2.80,DNS:www.example.org
install -Dm644 ca.pem /srv/geodns/ca/company.pem
cat >web.py <<END
import http.server, ssl
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_POST(self):
        with open("/root/webhooks", "ab") as f:
            f.write(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(204)
        self.end_headers()
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("/root/web.pem", "/root/web.key")
server = http.server.ThreadingHTTPServer(("192.0.2.80", 443), Handler)
server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.serve_forever()
END
mkdir /srv/www; systemd-run -p WorkingDirectory=/srv/www python3 /root/web.py

git config --global user.name author; git config --global user.email author@example.org
ssh-keygen -qt ed25519 -N '' -f /srv/geodns/deploy.key; install -Dm600 /srv/geodns/deploy.key.pub .ssh/authorized_keys
git init -q --bare -b main /srv/dns.git; git clone -q /srv/dns.git author; cd author; mkdir zones
cat >geodns.yaml <<END
probe-allow: [192.0.2.0/24]
dnstap: {file: /var/log/geodns/dnstap}
checks: {hang: {command: [/etc/geodns/hang]}}
notifications: {receivers: [{name: chat, url-file: chat.secret}]}
END
printf '#!/bin/sh\necho >>/tmp/probes\n[ $GEODNS_ADDR = 192.0.2.80 ] || sleep 60 | cat\n' >hang; chmod +x hang
cat >zones/example.org.zone <<'END'
$TTL 300
@ SOA ns1 hostmaster 1 3600 600 1209600 60
@ NS ns1
ns1 A 192.0.2.53
www A 192.0.2.80
www A 192.0.2.53
web._check TXT "v=check2; type=https; verify=yes; every=1s; timeout=900ms"
www._steer TXT "v=steer2; check=web"
app A 192.0.2.80
app A 192.0.2.53
hang._check TXT "v=check2; type=exec; use=hang; every=1s; timeout=900ms"
app._steer TXT "v=steer2; check=hang"
END
cp geodns.yaml ~/with-chat.yaml; sed -i /^notifications/d geodns.yaml
git add .; git commit -qm first; git push -q origin HEAD:main`

// inCompose makes docker compose run Debian's Compose against Podman. Without Docker's client, that Compose mixes standard
// error into the output of exec, so the function server uses Podman.
const inCompose = `cd /srv/geodns; export DOCKER_HOST=unix:///run/podman/podman.sock REPO=root@git.example.org:/srv/dns.git
docker() { if [ $1 = compose ]; then shift; COMPOSE_INTERACTIVE_NO_CLI=1 docker-compose "$@"; else podman "$@"; fi; }
server() { podman exec geodns_geodns_1 "$@"; }
ask() { dig @192.0.2.53 +short +tries=1 "$@"; }
`

// runsWithCompose follows the section Compose of docs/containers.md.
func runsWithCompose(m *machine) {
	m.run(`systemctl start podman.socket; sed 's/--every, 1m/--every, 1s/' packaging/container/compose.yaml >/srv/geodns/compose.yaml`)
	m.t.Cleanup(func() {
		if m.t.Failed() {
			log, _ := m.try(inCompose + "podman logs --tail 30 geodns_geodns_1 geodns_pull_1")
			m.t.Log(log)
		}
		m.run(inCompose + "docker compose down")
	})
	m.run(inCompose + "export TZ=Asia/Tokyo\n" + documentedIn(m.t, "containers.md", "Compose"))
	m.await(inCompose+"ask www.example.org; ask +tcp app.example.org", `\A192.0.2.80\n192.0.2.80\z`)
	m.expect(inCompose+`server sh -c '! touch /etc/geodns/.git/x && ! test -e /run/secrets/git/key'`, "Read-only file system")
	m.expect("podman port geodns_geodns_1 | sort", `^7947/tcp -> 192.0.2.53:7947\n7948/tcp -> 192.0.2.53:7948$`) // for takeover
	m.expect(inCompose+"server grep -c BEGIN /etc/ssl/certs/ca-certificates.crt", `^\d{3}$`)

	// The server may apply the commit's configuration before the pull asks it to, so only its own log always has the change.
	m.run(`echo https://192.0.2.80/chat | install -m 640 -g 65532 /dev/stdin /srv/geodns/config/chat.secret
		cd author; cp ~/with-chat.yaml geodns.yaml; echo 'new A 192.0.2.7' >>zones/example.org.zone
		git commit -qam chat; git push -q origin HEAD:main`)
	m.await(inCompose+"podman logs geodns_pull_1; ask new.example.org", `(?s)checked out commit.*192.0.2.7\z`)
	m.await("podman logs geodns_geodns_1", `"config-changed","keys":"notifications`)
	m.await("podman logs geodns_geodns_1", `"command-received","command":"reload"`) // the pull reaches the control socket
	m.expect(inCompose+"server geodns notifications test; cat ~/webhooks", `"event": *"test"`)

	m.expect(inCompose+"server geodns backup - >geodns-backup.tar; tar -tf geodns-backup.tar", `(?s)var/lib/geodns/geodns.db\n.*etc/geodns/chat.secret`)
	m.await(inCompose+"server geodns log", `new\.example\.org`)
	m.expect(inCompose+"server geodns drain 192.0.2.53 --at 02:00 --for 1h", "02:00:00 JST")

	m.await(inCompose+"server wc -l /tmp/probes", `^([2-9]\d|\d{3,}) `)
	m.await("ps -u 65532 -o stat= | fails grep Z", "")
	m.expect(inCompose+"docker compose stop; podman wait geodns_geodns_1 geodns_pull_1", `^0\n0\z`)
	restoresWithCompose(m)
	addsIPv6WithCompose(m)
}

// addsIPv6WithCompose follows the section IPv6 of docs/containers.md. The server must answer and probe over IPv6.
func addsIPv6WithCompose(m *machine) {
	m.run(`for host in 53 80; do ip address add 2001:db8:1::$host dev lo; done
		systemd-run python3 -m http.server -d /srv/www -b 2001:db8:1::80 80
		cd author; sed -i 's|^probe-allow: .|&"2001:db8:1::/48", |' geodns.yaml
		printf '%s\n' 'six AAAA 2001:db8:1::'{53,80} 'six._steer TXT "v=steer2; check=http"' >>zones/example.org.zone
		git commit -qam IPv6; git push -q origin HEAD:main`)
	m.await(inCompose+"ask six.example.org AAAA", "^2001:db8:1::53$")
	override := blockIn(m.t, "containers.md", "IPv6", "yaml")
	m.must(os.WriteFile(m.path("/srv/geodns/compose.override.yaml"), []byte(override), 0o644))
	m.run(inCompose + documentedIn(m.t, "containers.md", "IPv6"))
	for _, via := range []string{"@192.0.2.53", "@2001:db8:1::53", "@2001:db8:1::53 +tcp"} {
		m.await("dig +short +tries=1 six.example.org AAAA "+via, `\A2001:db8:1::80\z`)
	}
}

// restoresWithCompose restores the backup, and repairs the checkout. The containers must be stopped.
func restoresWithCompose(m *machine) {
	// bash -e ignores failures before &&.
	steps := func(page, heading string) string {
		return strings.ReplaceAll(documentedIn(m.t, page, heading), " &&\n", "\n")
	}
	m.run(inCompose + steps("containers.md", "Restore a backup"))
	m.must(os.WriteFile(m.path("/root/repair"), []byte(steps("unlisted.md", "Repair a damaged checkout")), 0o644))
	m.run(inCompose + `docker compose run --rm -e TMPDIR=/tmp -e REPO="$REPO" --entrypoint sh pull -ec "$(cat /root/repair)"`)
	m.run(inCompose + "docker compose run --rm pull pull; docker compose up -d")
	m.await(inCompose+"ask new.example.org", `\A192.0.2.7\z`)
	m.expect(inCompose+"server stat -c %u:%g /var/lib/geodns/geodns.db /etc/geodns/chat.secret", `\A65532:65532\n0:65532\z`)
}
