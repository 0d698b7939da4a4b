package updates

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness/project"
)

// recipe matches a code block that follows "<!-- test: KIND -->" in the manual.
var recipe = regexp.MustCompile("(?s)<!-- test: ([a-z]+) -->\n```[a-z]*\n(.*?)```\n")

// checker validates a server's configuration without starting the server.
type checker struct {
	program string
	args    []string // the file name is appended
	around  string   // the configuration, with %s for the recipe
}

var checkers = map[string]checker{
	"geodns": {"", []string{"check", "--config"}, "%s"},
	"bind":   {"/usr/bin/named-checkconf", nil, "%s"},
	"nsd":    {"/usr/sbin/nsd-checkconf", nil, "server:\n    zonesdir: \".\"\n    username: \"\"\n%s"},
	"knot":   {"/usr/sbin/knotc", []string{"conf-check"}, "server:\n    rundir: \".\"\n%s"},
}

// command returns the command that checks a file.
func (c checker) command(file string) *exec.Cmd {
	args := append([]string(nil), c.args...)
	if c.program == "/usr/sbin/knotc" {
		args = append([]string{"-c", file}, args...)
	} else {
		args = append(args, file)
	}
	program := c.program
	if program == "" {
		program = target.Binary
	}
	return exec.Command(program, args...)
}

// Every configuration in docs/replication.md and docs/update.md passes its server's checker: BIND's,
// NSD's, Knot's or "geodns check".
func TestRecipes(t *testing.T) {
	t.Parallel()
	var page []byte
	for _, name := range []string{"replication.md", "update.md"} {
		text, err := os.ReadFile(project.Path("docs/" + name))
		if err != nil {
			t.Fatal(err)
		}
		page = append(page, text...)
	}
	seen, last := map[string]int{}, ""
	for i, m := range recipe.FindAllStringSubmatch(string(page), -1) {
		kind, text := m[1], forSingleServer(m[2])
		c, known := checkers[kind]
		if !known {
			t.Errorf("there is no checker for %q", kind)
			continue
		}
		// A recipe without a key of its own continues the one before it, from the line that they share.
		if kind != "geodns" && !strings.Contains(text, "key") {
			first, _, _ := strings.Cut(text, "\n")
			start, _, _ := strings.Cut(last, first+"\n")
			text = start + text
		}
		seen[kind]++
		last = text
		dir := recipeDir(t)
		if strings.Contains(text, "secondary:") {
			// A zone that is transferred from other servers has no file.
			if err := os.Remove(filepath.Join(dir, "zones", "example.org.zone")); err != nil {
				t.Fatal(err)
			}
		}
		file := write(t, fmt.Sprintf(c.around, text), dir, fmt.Sprintf("%s%d.conf", kind, i))
		cmd := c.command(file)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("the checker for %s rejects the recipe: %v\n%s\n%s", kind, err, text, out)
		}
		// Make sure that the checker works: it must reject a misspelt keyword.
		broken := write(t, fmt.Sprintf(c.around, strings.Replace(text, "key", "kee", 1)), dir, "broken.conf")
		cmd = c.command(broken)
		cmd.Dir = dir
		if strings.Contains(text, "key") && cmd.Run() == nil {
			t.Errorf("the checker for %s accepts a misspelt recipe, so it proves nothing", kind)
		}
	}
	for kind, least := range map[string]int{"geodns": 7, "bind": 2, "nsd": 2, "knot": 2} {
		if seen[kind] < least {
			t.Errorf("the page has %d recipes for %s: has its form changed?", seen[kind], kind)
		}
	}
	if marks := strings.Count(string(page), "<!-- test:"); marks != len(recipe.FindAllString(string(page), -1)) {
		t.Errorf("%d marks of recipes have no recipe behind them", marks)
	}
}

// recipeDir creates a directory with the files that the recipes refer to.
func recipeDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	write(t, strings.ReplaceAll(base, "zone.example", "example.org"), dir, "zones", "example.org.zone")
	for _, name := range []string{"xfer.example", "plain.example", "acme", "kubernetes", "terraform"} {
		k := newKey(name+".", "hmac-sha256.", name[0])
		file := strings.TrimSuffix(name, ".example") + ".key"
		write(t, fmt.Sprintf("key %q {\n\talgorithm hmac-sha256;\n\tsecret %q;\n};\n", name, k.secret), dir, file)
	}
	certificate(t, filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	return dir
}

// certificate writes a self-signed certificate and its key.
func certificate(t *testing.T, certFile, keyFile string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "ns1.example.org"}, DNSNames: []string{"ns1.example.org"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(90 * 24 * time.Hour),
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	write(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})), certFile)
	write(t, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), keyFile)
}
