package primarybyhand

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

const apiAddress = "127.0.0.1:8443"

// asDeploy runs a command with the token "deploy", at the server's site.
func (s *server) asDeploy(command string) (string, error) {
	return s.Shell("GEODNS_SERVER=http://" + apiAddress + " GEODNS_TOKEN=deploy geodns " + command)
}

// A tool's key and a job's token have the same rights after a switchover as before.
func TestGrantsOutlastASwitchover(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	api := fmt.Sprintf("api: {listen: [%q], tokens: {deploy: {sha256: \"%x\", drain: [fra]}}}\n", apiAddress, sha256.Sum256([]byte("deploy")))
	c.write("geodns.yaml", strings.Replace(c.common(), `names: ["*"]`, "steering: true", 1)+c.list()+api)
	c.begin()
	out, err := ns1.asDeploy("drain fra --for 2h")
	c.must(unless(err == nil, out))
	ns1.MustRun("drain", "fra", "--for", "1h", "--reason", "disk")
	ns2.MustRun("promote")
	c.awaitPrimary(ns2, 2)

	// Terraform reads back what it wrote from the server that relays its updates.
	query := new(dns.Msg).SetQuestion(absolute("www._steer"), dns.TypeTXT).SetTsig(keyName, dns.HmacSHA256, 300, time.Now().Unix())
	client := dns.Client{Net: "tcp", Timeout: patience, TsigSecret: map[string]string{keyName: secret(-1)}}
	if r, _, err := client.Exchange(query, ns1.Addr+":53"); err != nil || len(r.Answer) != 1 {
		t.Errorf("the former primary hides the key's own record: %v\n%v", err, r)
	}

	if out, err = ns1.asDeploy("undrain fra"); err == nil || !strings.Contains(out, "the primary, ns2") {
		t.Errorf("the former primary must name the new one: %v: %s", err, out)
	}
	out, err = ns2.asDeploy("undrain fra")
	c.must(unless(err == nil, out))
	status, err := ns2.status()
	left := status.Nodes.Drains
	c.must(cmp.Or(err, unless(len(left) == 1 && left[0].Reason == "disk", fmt.Sprintf("the operator's drain must stay: %+v", left))))
}
