package recipes

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"

	"geodns/tests/harness"
)

const challenge = "_acme-challenge.example.org"

// sendUpdate adds a TXT record through a member. An error includes the response code.
func (o operator) sendUpdate(to *harness.Machine, keyFile, name, text string) error {
	_, err := o.Clone.Shell(fmt.Sprintf("nsupdate -v -k %s <<END\nserver %s\nupdate add %s 60 TXT %s\nsend\nEND", keyFile, to.Addr, name, text))
	return err
}

// expectAccepted requires that all members serve an update, and returns the text of its record.
func (o operator) expectAccepted(keyFile, name string) string {
	o.Helper()
	text := rand.Text()
	o.must(o.sendUpdate(o.AwaitProtected(), keyFile, name, text))
	o.awaitDig("+short TXT "+name, text)
	return text
}

func (o operator) expectRefused(keyFile, name, reason string) {
	o.Helper()
	for _, m := range o.Members {
		o.expectText("an update with "+keyFile, fmt.Sprint(o.sendUpdate(m, keyFile, name, "unwanted")), reason)
	}
}

func replaceLeakedKey(o operator) {
	o.runInClone("cp acme.key ~/leaked.key")
	o.expectAccepted("~/leaked.key", challenge)
	o.runInClone(o.readSection("update.md", "Replace a leaked key").findBlock("keygen"))
	o.pullEverywhere()
	o.expectRefused("~/leaked.key", challenge, "BADSIG")
	o.expectAccepted("acme.key", challenge)
}

func grantUpdateRights(o operator) {
	page := o.readSection("update.md", "Who may change what")
	o.runInClone(page.findBlock("keygen"))
	o.applyChange(page.findBlock("keys:"))
	o.expectAccepted("acme.key", challenge)
	o.expectAccepted("kubernetes.key", "app.k8s.example.org")
	o.expectRefused("kubernetes.key", "www.example.org", "REFUSED")
	o.runInClone(o.readSection("update.md", "nsupdate").findBlock("nsupdate"))
	o.awaitDig("-k kubernetes.key example.org AXFR", "192.0.2.80")
}

func rotateUpdateKey(o operator) {
	page := o.readSection("update.md", "Rotate an update key")
	o.runInClone(page.findBlock("keygen"))
	o.applyChange(page.findBlock("keys:"))
	byOldKey := o.expectAccepted("acme.key", challenge)
	o.runInClone(page.findBlock("nsupdate"))
	o.expectText("the history", o.runOn(o.AwaitPrimary(), page.findBlock("history")), " acme2. ")

	oldEntries := regexp.MustCompile(`\{[^{}]*"(file|key)": "acme\.[^}]*\}, `)
	o.Clone.Write("geodns.yaml", oldEntries.ReplaceAllString(o.Clone.Read("geodns.yaml"), ""))
	o.runInClone("mv acme.key acme.key.age ~")
	o.applyChange()
	o.expectRefused("~/acme.key", challenge, "BADKEY")
	o.expectAccepted("acme2.key", challenge)
	o.awaitDig("+short TXT "+challenge, byOldKey)
}

func (o operator) createCertificate() {
	o.runInClone(o.readSection("replication.md", "A private CA").findBlock("openssl"))
}

func drainWithToken(o operator) {
	page := o.readSection("access.md", "Remote commands")
	o.createCertificate()
	o.runInClone(page.findCode("geodns seal"))
	token, entry, _ := strings.Cut(o.runInClone(page.findCode("geodns api token")), "\n")
	hash := regexp.MustCompile(`sha256: "[^"]*"`)
	o.applyChange(hash.ReplaceAllString(page.findBlock("api:"), hash.FindString(entry)))

	job := harness.NewMachine(o.T, "job", target.Binary)
	job.Write("token", token)
	job.Write("job", page.findBlock("geodns drain"))
	job.Write("deploy", "#!/bin/sh\n")
	for _, m := range o.Members {
		job.Append("hosts", m.Addr+" "+m.Name+".example.org")
		job.Append("deploy", "dig +short +time=30 @"+m.Addr+" www.example.org >> answers")
	}
	runJob := "GEODNS_CA_FILE=" + o.Clone.Path("ca.pem") + " no_proxy='*' NO_PROXY='*' unshare -m sh -ec 'mount --bind hosts /etc/hosts; . ./job'"
	job.MustShell(runJob)
	if got, want := job.Read("answers"), strings.Repeat(o.Web[1]+"\n", len(o.Members)); got != want {
		o.Fatalf("during the deployment, the members answered %q, want %q", got, want)
	}
	o.awaitDig("+short www.example.org", o.Web[0])

	o.Clone.Write("geodns.yaml", regexp.MustCompile(`"deploy": \{[^}]*\}`).ReplaceAllString(o.Clone.Read("geodns.yaml"), ""))
	o.applyChange()
	out, _ := job.Shell(runJob)
	o.expectText("the job with a revoked token", out, "the token is missing or not valid")
}

// awaitValidation waits until each member's answer for www validates, with a DS record as the only trust anchor.
func (o operator) awaitValidation(ds string) {
	o.Helper()
	parts := regexp.MustCompile(`(\S+) IN DS (\d+ \d+ \d+) (\w+)`).FindStringSubmatch(ds)
	if parts == nil {
		o.Fatalf("got %q, want a DS record", ds)
	}
	o.Clone.Write("../anchor", fmt.Sprintf("trust-anchors { %s static-ds %s %q; };\n", parts[1], parts[2], parts[3]))
	for _, m := range o.Members {
		o.awaitOutput(o.Clone, fmt.Sprintf("delv -a ~/anchor @%s +root=%s www.%[2]s", m.Addr, parts[1]), "; fully validated")
	}
}

// The flag --force skips the hours of waiting, which TestDNSSECManual covers.
func turnSigningOffAndOn(o operator) {
	page := o.readSection("dnssec.md", "Turn it off")
	o.applyChange(page.findBlock("zone:"))
	o.runOn(o.AwaitPrimary(), page.findCode("geodns dnssec off")+" --force")
	o.awaitDig("example.org DNSKEY", "ANSWER: 0,")

	page = o.readSection("dnssec.md", "From unsigned to secure")
	o.applyChange(page.findBlock("zone:"))
	primary := o.AwaitPrimary()
	o.awaitOutput(primary, logIn+page.findCode("geodns dnssec status"), "example.org.: publishing")
	o.expectText("the exported key", o.runOn(primary, page.findCode("geodns dnssec export")+"; cat backup/*"), "PrivateKey:")
	o.awaitValidation(o.runOn(primary, page.findCode("geodns dnssec ds")+" --force"))
}
