//go:build packages

package packages

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"geodns/tests/harness/needs"
)

// These are the addresses of docs/guide. The third server is behind NAT, and has only natInside.
var (
	publicAddresses = []string{"192.0.2.53", "198.51.100.53", "203.0.113.53"}
	ipv6Addresses   = []string{"2001:db8:1::53", "2001:db8:2::53"}
)

const (
	natInside  = "10.0.0.3"
	repository = "git@git.example:dns.git"
)

// company is three new servers, and an office. The office is the operator's machine, the git server, the chat, the web
// and mail servers of both sites, and the router between the servers.
type company struct {
	t       *testing.T
	office  *machine
	servers [3]*machine
	links   int
}

const officeSetUp = `
for node in {192.0.2.,198.51.100.,2001:db8:1::,2001:db8:2::}{10,11,25}; do ip address add $node dev lo; done
echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding
: >/etc/apt/sources.list
echo 'server { listen 80; listen [::]:80; if (-e /srv/crashed/$server_addr) { return 502; } return 200; }' >/etc/nginx/sites-enabled/default
postconf -e myhostname=mx.example.org smtpd_peername_lookup=no
echo 192.0.2.1 git.example >>/etc/hosts
dpkg-deb --fsys-tarfile geodns_*.deb | tar -xC / ./usr/bin/geodns
useradd -m me; useradd -m git; cp geodns_*.deb ~me/geodns.deb
runuser -u git -- sh -ec 'cd; mkdir .ssh; git init -q --bare -b main dns.git'
runuser -u me -- sh -ec 'cd; ssh-keygen -qt ed25519 -N "" -f ~/.ssh/id_ed25519
	printf "StrictHostKeyChecking accept-new\nLogLevel error\n" >.ssh/config
	git config --global user.name author; git config --global user.email author@example.org'
install -o git ~me/.ssh/id_ed25519.pub ~git/.ssh/authorized_keys
cat >chat.py <<'END'
import http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open("/root/chat", "ab") as chat:
            chat.write(self.rfile.read(int(self.headers["Content-Length"])) + b"\n")
        self.send_response(200)
        self.end_headers()
    def log_message(*_): pass
http.server.ThreadingHTTPServer(("192.0.2.1", 8080), Handler).serve_forever()
END
touch chat; systemd-run python3 /root/chat.py; systemctl start nginx`

func newCompany(t *testing.T) *company {
	needs.Programs(t, "nft")
	c := &company{t: t, office: boot(t, "192.0.2.1")}
	c.office.run(officeSetUp)
	c.inOfficeNetwork("nft", fmt.Sprintf(`table ip nat {
		chain in { type nat hook prerouting priority -100; ip daddr %[1]s dnat to %[2]s; }
		chain own { type nat hook output priority -100; ip daddr %[1]s dnat to %[2]s; }
		chain out { type nat hook postrouting priority 100; ip saddr %[2]s snat to %[1]s; }
	}`, publicAddresses[2], natInside))
	for i := range c.servers {
		c.rent(i)
	}
	return c
}

func (c *company) inOfficeNetwork(words ...string) {
	if out, err := exec.Command("nsenter", append([]string{"-n", "-t", c.office.pid}, words...)...).CombinedOutput(); err != nil {
		c.t.Fatalf("%q failed with %v: %s", words, err, out)
	}
}

// rent boots a new machine for a server, in place of any old one. It has only the package's file and the operator's key,
// and no mirror.
func (c *company) rent(i int) {
	if old := c.servers[i]; old != nil {
		old.halt()
	}
	address := publicAddresses[i]
	if i == 2 {
		address = natInside
	}
	m := boot(c.t, address)
	c.servers[i] = m
	c.links++
	port := fmt.Sprint("port", c.links)
	c.inOfficeNetwork("ip", "link", "add", port, "up", "type", "veth", "peer", "lan", "netns", m.pid)
	m.run(`ip link set lan up; ip route add default via 192.0.2.1 dev lan onlink src ` + address + `
		echo 192.0.2.1 git.example >>/etc/hosts; mkdir -p .ssh
		: >/etc/apt/sources.list`)
	m.copy(c.office.path("/home/me/.ssh/id_ed25519.pub"), "/root/.ssh/authorized_keys")
	for _, to := range []string{address, publicAddresses[i]} {
		c.office.run("ip route replace " + to + " dev " + port + " src 192.0.2.1")
	}
	if i < len(ipv6Addresses) {
		m.run("ip address add " + ipv6Addresses[i] + " dev lan nodad; ip route add default via fe80::1 dev lan")
		c.office.run("ip address add fe80::1/64 dev " + port + " nodad; ip route replace " + ipv6Addresses[i] + " dev " + port)
	}
}

// asOperator returns a script that runs another one as an ordinary user, in the clone if there is one.
func (c *company) asOperator(script string) string {
	file := c.office.path("/home/me/typed")
	c.office.must(os.WriteFile(file, []byte("cd; [ ! -d dns ] || cd dns\nfails() { ! \"$@\"; }\n"+script), 0o644))
	return "runuser -u me -- bash -e /home/me/typed </dev/null"
}

func (c *company) types(script string) string {
	c.t.Helper()
	out := c.office.run(c.asOperator(script))
	c.t.Logf("$ %s\n%s", strings.TrimSpace(script), out)
	return out
}

// allow gives the deploy key in an output access to the repository, as a git server's page would.
func (c *company) allow(output, options string) {
	c.t.Helper()
	key := deployKey.FindString(output)
	if key == "" {
		c.t.Fatalf("got %q, want a deploy key in it", output)
	}
	c.office.run("sed -i /geodns-deploy/d ~git/.ssh/authorized_keys; echo '" + options + " " + key + "' >>~git/.ssh/authorized_keys")
}
