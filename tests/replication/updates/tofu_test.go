package updates

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

// TestOpenTofu changes the TTL of a steered name, which the dns provider does by replacing the RRset.
func TestOpenTofu(t *testing.T) {
	suite.Extra.Only(t)
	prefix, err := filepath.Abs(project.Path("bin/tofu"))
	if err == nil {
		_, err = os.Stat(filepath.Join(prefix, "bin", "tofu"))
	}
	if err != nil {
		t.Skipf("needs OpenTofu, which Debian lacks; scripts/tofu installs it with micromamba: %v", err)
	}
	s, dir := startOwned(t, "", ""), t.TempDir()
	tofu := func(args ...string) {
		t.Helper()
		t.Log(harness.MustRun(t, filepath.Join(prefix, "bin", "tofu"), append([]string{"-chdir=" + dir}, append(args, "-no-color")...)...))
	}
	for i, ttl := range []uint32{300, 60} {
		write(t, fmt.Sprintf(`terraform {
  required_providers {
    dns = {source = "registry.terraform.io/hashicorp/dns"}
  }
}
provider "dns" {
  update {
    server        = "127.0.0.1"
    port          = %d
    transport     = "tcp"
    key_name      = %q
    key_algorithm = "hmac-sha256"
    key_secret    = %q
  }
}
resource "dns_a_record_set" "shop" {
  zone      = "zone.example."
  name      = "shop"
  addresses = ["192.0.2.20", "198.51.100.20"]
  ttl       = %d
}
resource "dns_txt_record_set" "policy" {
  zone = "zone.example."
  name = "shop._steer"
  txt  = ["v=steer1; policy=failover; order=nyc,lon"]
}
`, s.Port, boss.name, boss.secret, ttl), dir, "main.tf")
		if i == 0 {
			tofu("init", "-plugin-dir="+filepath.Join(prefix, "plugins"))
		}
		tofu("apply", "-auto-approve")
		tofu("plan", "-detailed-exitcode") // fails if anything is left to change
		s.answers("shop", dns.TypeA, "NOERROR 198.51.100.20")
		if r := s.ask("shop."+apex, dns.TypeA); len(r.Answer) != 1 || r.Answer[0].Header().Ttl != ttl {
			t.Errorf("want TTL %d:\n%s", ttl, r)
		}
	}
	tofu("destroy", "-auto-approve")
	s.answers("shop", dns.TypeA, "NXDOMAIN")
}
