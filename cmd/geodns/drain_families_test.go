package main

import (
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
)

// startWithDown serves records whose check c finds the given addresses down, and waits for the verdicts.
func startWithDown(t *testing.T, records string, down ...string) *site {
	t.Helper()
	const head = "$TTL 60\n@ SOA ns1.example.net. hostmaster 1 3600 600 604800 60\n@ NS ns1.example.net.\n" +
		"c._check TXT \"v=check2; type=file; use=states; every=1s; timeout=1s; fall=1; rise=1\"\n"
	const checks = "probe-allow: [127.0.0.0/8, \"fd00::/8\"]\nchecks: {states: {file: states}}\n" // only the file is read
	s := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\nstore: geodns.db\n"+checks+unwatched,
		[2]string{"states", strings.Join(down, " => down\n") + " => down\n"}, [2]string{"zones/d.example.zone", head + records})
	await(t, "all nodes have a verdict", func() bool {
		n := s.status().Nodes.Counts
		return n.Down == len(down) && n.Unknown+n.Joining == 0
	})
	return s
}

// previews checks that a dry run of a drain succeeds and prints the given texts. It returns the output.
func (s *site) previews(args string, want ...string) string {
	s.t.Helper()
	code, out, errs := s.geodns(strings.Fields("drain --dry-run " + args)...)
	for _, text := range want {
		if code != cli.ExitOK || !strings.Contains(out+errs, text) {
			s.t.Errorf("a dry run of drain %s exits with %d and prints\n%s%swant success and %q", args, code, out, errs, text)
		}
	}
	return out + errs
}

func TestDrainWarnsOfLastHostOfFamily(t *testing.T) {
	s := startWithDown(t, `x MX 10 x1
x MX 10 x2
x._steer TXT "v=steer2; type=MX; check=c"
x1 A 127.0.1.1
x1 AAAA fd00::1
x2 A 127.0.1.2
x2 AAAA fd00::2
p CNAME x1
p._steer TXT "v=steer2; pool=p1,p2; check=c"
p1._node TXT "v=node2; target=x1.d.example."
p2._node TXT "v=node2; target=x2.d.example."
`, "fd00::2")
	const loses = "lose their last working host"
	s.previews("127.0.1.1", "warning: x.d.example. MX: senders without IPv4 "+loses)
	s.previews("p1", "warning: p.d.example. CNAME: clients without IPv4 "+loses)
	for _, spare := range []string{"127.0.1.2", "p2"} {
		if out := s.previews(spare, "would be drained"); strings.Contains(out, loses) {
			t.Errorf("a drain of %s prints\n%swant no warning, because x1 works in both families", spare, out)
		}
	}
}

func TestDrainPreviewsMoveFromPartlyLiveNode(t *testing.T) {
	s := startWithDown(t, `n1._node TXT "v=node2; addr=127.0.1.1; addr=fd00::1"
n2._node TXT "v=node2; addr=127.0.1.2; addr=fd00::2"
auto A 127.0.1.1
     A 127.0.1.2
     AAAA fd00::1
     AAAA fd00::2
manual A 127.0.1.1
     A 127.0.1.2
     AAAA fd00::1
     AAAA fd00::2
auto._steer TXT "v=steer2; policy=failover; order=n1,n2; check=c"
manual._steer TXT "v=steer2; policy=failover; order=n1,n2; check=c; failback=manual"
`, "fd00::1", "fd00::2")
	s.must("failback", "manual.d.example", "--to", "n1") // the first verdicts come in any order
	await(t, "n1 is active for both names", func() bool {
		list := s.status().Nodes.Sides
		return len(list) == 2 && list[0].Step == "n1" && list[1].Step == "n1"
	})
	const move = " A: n1 (127.0.1.1; down but working in part) -> n2 (127.0.1.2; down but working in part)"
	s.previews("n1", "auto.d.example."+move+"\n", "manual.d.example."+move+"; stays there until you run geodns failback\n")
}

func TestFamilyServedByAnotherStep(t *testing.T) {
	s := startWithDown(t, `fe A 127.0.1.1
fe A 127.0.2.1
fe AAAA fd00:1::1
fe AAAA fd00:2::1
a._site TXT "v=site1; net=127.0.1.0/24; net=fd00:1::/32"
b._site TXT "v=site1; net=127.0.2.0/24; net=fd00:2::/32"
fe._steer TXT "v=steer2; policy=failover; order=a,b; check=c"
`, "127.0.1.1", "fd00:2::1")
	await(t, "a is active", func() bool { return s.status().Nodes.Sides[0].Step == "a" })
	s.has(`.*fe.d.example. A,AAAA: a is active, but A queries get b \(for .*`, "status")
	s.previews("a --force", "fe.d.example. A: b (127.0.2.1; lacks nodes or an address family) keeps serving\n")
	s.previews("127.0.1.1", "fe.d.example. A: b (127.0.2.1; lacks nodes or an address family) keeps serving\n")
}
