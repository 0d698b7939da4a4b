package config

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// Regression: only 127.0.0.1 counted as the machine's, so both members took its entry.
func TestMembersOnLoopbackNeedNames(t *testing.T) {
	for _, pair := range [][2]string{{"127.0.0.1", "127.0.0.2"}, {"127.0.0.2", "127.8.0.3"}} {
		c, err := listed(t, fmt.Sprintf("{name: first, address: %s, site: a}, {name: second, address: %s, site: b}", pair[0], pair[1]), "")
		if err != nil {
			t.Fatal(err)
		}
		// ErrUnknownEntry would start a roll call, which comes back at every address.
		if m, err := c.OwnEntry(""); err == nil || errors.Is(err, ErrUnknownEntry) || !strings.Contains(err.Error(), "--name") {
			t.Errorf("%v: got %v and %v, want a refusal that asks for --name", pair, m, err)
		}
		if err := os.WriteFile(c.NameFile(), []byte("second\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if m, err := c.OwnEntry(""); err != nil || m.Name != "second" {
			t.Errorf("%v: with a saved name, got %v and %v, want that entry", pair, m, err)
		}
	}
}
