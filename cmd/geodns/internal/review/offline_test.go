package review

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
)

// A server's configuration works offline without the files that only the server has.
func TestNoSecrets(t *testing.T) {
	dir := t.TempDir()
	config := filepath.Join(dir, "geodns.yaml")
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const production = `zones: .
store: absent/geodns.db
keys: [{file: xfer.key}, {name: b., algorithm: hmac-sha256, secret-file: b.secret}]
zone: {example.org: {updates: [{key: xfer.}]}}
cookies: {secret-file: cookies}
tls: {listen: ["127.0.0.1:853"], certificate: cert.pem, key: key.pem}
checks:
  app: {command: [/absent/check-app]}
  db: {user: geodns, password-file: db.password, server-key: db.pem, networks: [10.0.0.0/8]}
  web: {ca-file: ca.pem, headers-file: web.headers, networks: [10.0.0.0/8]}
`
	write("geodns.yaml", production)
	write("example.org.zone", `$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1.example.net.
@ NS ns2.example.net.
www A 192.0.2.1
www A 198.51.100.1
a._site TXT "v=site1; net=192.0.2.0/24"
b._site TXT "v=site1; net=198.51.100.0/24"
www._steer TXT "v=steer2; policy=failover; order=a,b; check=none"
`)
	runLine := func(line string) (int, string) {
		var out strings.Builder
		return geodns(append(strings.Fields(line), "--config", config), &out, &out), out.String()
	}
	for _, command := range []string{"check", "check -o json", "explain www.example.org A --client 192.0.2.1", "drill plan --lose a"} {
		if code, out := runLine(command); code != cli.ExitConfig || !strings.Contains(out, "--no-secrets") {
			t.Errorf("%s: exit code %d\n%s", command, code, out)
		}
		code, out := runLine(command + " --no-secrets")
		for _, key := range strings.Fields("store keys[0].file keys[1].secret-file cookies.secret-file tls.certificate tls.key checks.app.command[0] " +
			"checks.db.password-file checks.db.server-key checks.web.ca-file checks.web.headers-file") {
			if code != cli.ExitOK || strings.Count(out, "skipped "+key+":") != 1 {
				t.Fatalf("%s: exit code %d, and %s must be skipped once\n%s", command, code, key, out)
			}
		}
	}
	// A hook or pipeline has asked for the secrets to be skipped, and needs no reminder at each commit.
	for _, args := range [][]string{{"check", "-q", "--config", config}, {"diff", config, config}} {
		var out strings.Builder
		if code := geodns(append(args, "--no-secrets"), &out, &out); code != cli.ExitOK || strings.Contains(out.String(), "skipped") {
			t.Errorf("%s: got exit code %d, want 0 and no line about secrets\n%s", args[0], code, &out)
		}
	}
	write("geodns.yaml", production+"geo: {networks: absent.csv}\n")
	write("b.secret", "not base64")
	if code, out := runLine("check --no-secrets"); code != cli.ExitConfig || !strings.Contains(out, "geo.networks") ||
		!strings.Contains(out, "not valid base64") {
		t.Errorf("other errors must remain; exit code %d\n%s", code, out)
	}
}

func TestCheckDetectsZoneFiles(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "master"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"soa": "$TTL 60\n@ SOA ns1.example.net. h 1 3600 600 604800 60\n@ NS ns1.example.net.\n", "master/db.example.org": "$INCLUDE ../soa\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	if code := geodns([]string{"check", "--zone-files", "detect", dir}, &out, &out); code != cli.ExitOK ||
		!strings.Contains(out.String(), "db.example.org: zone example.org., serial 1") {
		t.Errorf("exit code %d\n%s", code, &out)
	}
}
