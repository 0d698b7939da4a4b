package releases

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness"
)

// The copies must not expire, however old a fixture is.
const head = "$TTL 60\n@ SOA ns1 hostmaster 100 3600 600 2000000000 60\n NS ns1\n NS ns2\nns1 A 127.0.0.1\nns2 A 127.0.0.1\n"

// steeredZone has the node 127.28.1.12, which is always down.
var steeredZone = head + fmt.Sprintf(`$GENERATE 1-4 www A 127.28.$.10
www A 127.28.1.11
www A 127.28.1.12
www A 127.28.2.11
$GENERATE 1-2 db A 127.28.$.20
$GENERATE 1-2 moved A 127.28.$.30
lon._site TXT "v=site1; net=127.28.1.0/24"
nyc._site TXT "v=site1; net=127.28.2.0/24"
tyo._site TXT "v=site1; net=127.28.3.0/24"
ams._site TXT "v=site1; net=127.28.4.0/24"
one._node TXT "v=node1; addr=127.28.1.11"
two._node TXT "v=node1; addr=127.28.2.11"
tcp._check TXT "v=check1; type=tcp; port=%d; every=2s; timeout=2s; fall=3; rise=1"
www._steer TXT "v=steer1; check=tcp"
db._steer TXT "v=steer1; policy=failover; order=lon,nyc; failback=manual; check=tcp"
moved._steer TXT "v=steer1; policy=failover; order=lon,nyc; failback=manual; check=tcp"
`, nodePort)

// signedZone has what format 1.5 added. It shares no site with the other zones, so that no test
// needs a new version of it: signing pauses once a fixture is 30 days old.
var signedZone = head + `$GENERATE 1-3 www A 192.0.2.$
$GENERATE 1-3 n$ A 192.0.2.$
s1._site TXT "v=site1; net=192.0.2.1/32"
s2._site TXT "v=site1; net=192.0.2.2/32"
s3._site TXT "v=site1; net=192.0.2.3/32"
c1._node TXT "v=node1; target=n1"
c2._node TXT "v=node1; target=n2"
cdn CNAME n1
world._map TXT "v=map1; order=s2+s3,s1; only=yes"
www._steer TXT "v=steer1; policy=nearest; map=world"
cdn._steer TXT "v=steer1; policy=failover; pool=c1,c2; order=c1,c2; failback=manual"
`

// startNodes starts the live nodes, and returns the functions that stop them, by address.
func startNodes(t *testing.T) map[string]func() {
	stop := map[string]func(){}
	for host := range strings.FieldsSeq("1.10 2.10 3.10 4.10 1.11 2.11 1.20 2.20 1.30 2.30") {
		stop["127.28."+host] = listen(t, "127.28."+host)
	}
	return stop
}

// recordFixture plays a day of operation with a binary, and saves both servers' files and what they
// showed. The binaries that introduced formats 1.0 and 1.1 have only drains and verdicts.
func recordFixture(t *testing.T, name, binary string) {
	help := harness.MustRun(t, binary, "--help")
	full, signs := strings.Contains(help, "failback"), strings.Contains(help, "dnssec")
	both, nodes := newPair(t, binary), startNodes(t)
	p, s := both.primary, both.secondary
	configure(both, full, signs)
	follows := addFollower(t, p, binary)
	servers := []*server{p, s}
	if !full {
		servers = servers[:1]
	}
	everywhere := func(name, want string) {
		for _, x := range servers {
			x.until(name+" is "+want, func() bool { return x.addresses(name) == want })
		}
	}
	edit := func(address string, zones ...string) {
		for _, z := range zones {
			p.Write("zones/"+z+".example.zone", head+"a A "+address+"\n")
		}
		if p.Group != 0 {
			p.command("reload")
			everywhere("a."+zones[0]+".example.", address)
		}
	}
	p.Write("zones/steer.example.zone", steeredZone)
	p.Write("zones/untouched.example.zone", steeredZone)
	if signs {
		p.Write("zones/signed.example.zone", signedZone)
	}
	edit("192.0.2.1", "file", "digest", "dyn", "still")
	for _, x := range servers {
		both.start(x)
	}
	everywhere("www.steer.example.", "127.28.1.10 127.28.1.11 127.28.2.10 127.28.2.11 127.28.3.10 127.28.4.10")
	p.command("drain one --for forever")
	if full {
		p.command("failback moved.steer.example --to nyc --reason test")
		// These two commands are older than the history of a release that lacks the file's old records.
		p.Stop()
		p.Write("zones/steer.example.zone", steeredZone+"late A 192.0.2.7\n")
		both.start(p)
		everywhere("late.steer.example.", "192.0.2.7")
		nodes["127.28.1.20"]()
		everywhere("db.steer.example.", "127.28.2.20")
		listen(t, "127.28.1.20")
		p.update("n1.dyn.example. 60 A 192.0.2.11")
		p.update(`t.dyn.example. 300 TXT "a b" "c\"d"`)
		good := p.serials()["dyn.example."]
		p.update("mistake.dyn.example. 60 A 192.0.2.66")
		p.command(fmt.Sprint("zone rollback dyn.example ", good))
		p.update("n2.dyn.example. 60 A 192.0.2.12")
	}
	if signs {
		p.command("failback cdn.signed.example --to c2")
		p.command("drain s2 --name www.signed.example --for forever")
		everywhere("www.signed.example.", "192.0.2.3")
	}
	edit("192.0.2.2", "file", "digest")
	edit("192.0.2.3", "file", "digest")
	if full {
		edit("192.0.2.4", "member")
	}
	p.command("drain tyo --for forever")
	p.command("undrain tyo")
	p.command("drain tyo --for forever --reason switch")
	p.command("drain ams --for 1h --at 2099-01-01T00:00:00Z")
	servers[len(servers)-1].command("drain two --for forever")

	if follows {
		everywhere("follower.example.", "127.28.2.30")
	}

	want := map[string]state{}
	for _, x := range servers {
		x.until("it has settled", func() bool {
			return !strings.Contains(x.addresses("www.steer.example."), "127.28.3.10") && maps.Equal(x.serials(), p.serials()) &&
				!slices.ContainsFunc(x.nodes().Targets, func(n probed) bool { return n.Verdict != "up" && !strings.HasPrefix(n.Address, "127.28.1.12") })
		})
		want[x.Name] = x.state(full)
	}
	if keepsHistory(p) {
		awaitHistory(p)
	}
	for _, x := range servers {
		x.Stop()
	}
	text, err := json.MarshalIndent(want, "", " ")
	must(t, err)
	must(t, os.WriteFile(filepath.Join(both.dir, "shown.json"), text, 0o644))
	harness.MustRun(t, "tar", "czf", "testdata/store-"+name+".tar.gz", "--owner=0", "--group=0", "--exclude=geodns.yaml", "-C", both.dir, ".")
}

// keepsHistory reports whether a server has what format 1.22 added.
func keepsHistory(s *server) bool {
	_, err := os.Stat(s.Path("geodns.db.history"))
	return err == nil
}

// awaitHistory waits until the primary tells of a command that it got while its fixture was recorded.
func awaitHistory(primary *server) {
	primary.until("the history has the drain", func() bool {
		story, _ := primary.Run("history", "--since", "2027-01-01")
		return strings.Contains(story, "drained tyo") && strings.Contains(story, "(switch)")
	})
}

// addFollower adds what format 1.17 added, if the binary knows it: an ALIAS with only the addresses in service.
func addFollower(t *testing.T, primary *server, binary string) bool {
	program, err := os.ReadFile(binary)
	must(t, err)
	if !bytes.Contains(program, []byte("alias: in-service")) {
		return false
	}
	primary.Write("zones/follower.example.zone", head+"@ ALIAS moved.steer.example.\n")
	primary.Replace("template.yaml", "zone: {", "zone: {follower.example: {alias: in-service}, ")
	return true
}

func configure(both *pair, full, signs bool) {
	common := "http: \"\"\nzones: zones\nstore: geodns.db\ncontrol: control.sock\nworkers: 1\nprobe-allow: [127.0.0.0/8]\n" +
		fmt.Sprintf("keys: [{name: %s, algorithm: hmac-sha256, secret: %q}]\n", keyName, secret)
	primary, secondary := common+"listen: [\"PRIMARY\"]\n", common+"listen: [\"SECONDARY\"]\ntransfer: {allow: [\"key:fixture.\"]}\n"
	const source = `primaries: ["PRIMARY"], key: fixture.`
	if full {
		primary += `transfer: {allow: ["key:fixture."], notify: [{to: "SECONDARY", key: fixture.}]}` + "\n"
		primary += "catalog: {produce: catalog.example}\nzone: {dyn.example: {updates: [{key: fixture.}]}, digest.example: {zonemd: make}, still.example: {zonemd: make}}\n"
		secondary += "secondary: [{zone: digest.example, " + source + "}]\ncatalog: {consume: [{zone: catalog.example, " + source + "}]}\n"
	}
	if signs {
		primary = strings.Replace(primary, "zone: {", "dnssec: {resolver: off}\nzone: {signed.example: {dnssec: on}, file.example: {query-allow: [127.0.0.0/8]}, ", 1)
	}
	both.primary.Write("template.yaml", primary)
	both.secondary.Write("template.yaml", secondary)
}
