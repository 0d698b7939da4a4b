package daemon

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"geodns/internal/config"
)

// Regression: an upgrade was refused, because only the old process counted a grant that allows nothing.
func TestSourcesDigestCountsEmptyGrant(t *testing.T) {
	const key = "keys: [{name: k, algorithm: hmac-sha256, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]\n"
	want := fmt.Sprintf("%x", sha256.Sum256([]byte("updates example.com.")))
	for _, grant := range []string{"key: k", "key: k, names: []", "key: k, types: []", "key: k, acme: false"} {
		cfg, err := config.Parse("geodns.yaml", []byte(key+"zone: {example.com: {updates: [{"+grant+"}]}}\n"))
		if err != nil {
			t.Fatalf("%s: %v", grant, err)
		}
		if got := sourcesDigest(cfg); got != want {
			t.Errorf("%s: the digest is %s, want %s", grant, got, want)
		}
	}
}
