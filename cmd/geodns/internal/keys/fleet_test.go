package keys

import (
	"encoding/base64"
	"strings"
	"testing"

	"geodns/internal/config"
)

func TestFleetKeygenPrintsANewKey(t *testing.T) {
	var out strings.Builder
	for range 2 {
		if code := geodns([]string{"fleet", "keygen"}, &out, &out); code != 0 {
			t.Fatalf("exit code %d: %s", code, &out)
		}
	}
	keys := strings.Fields(out.String())
	if key, err := base64.StdEncoding.DecodeString(keys[0]); err != nil || len(key) != config.FleetKeySize || len(keys) != 2 || keys[0] == keys[1] {
		t.Errorf("two runs of keygen print %q (decoding error %v), want two different keys of the full size", keys, err)
	}
}
