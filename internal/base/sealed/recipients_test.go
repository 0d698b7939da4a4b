package sealed

import (
	"bytes"
	"encoding/base64"
	"testing"
)

// geodns check searches each line of each zone file, and deriving a recipient costs far more than parsing a record.
func TestSearchForKeysSkipsSignatures(t *testing.T) {
	key := bytes.Repeat([]byte{1}, 32)
	to := RecipientsOf([][]byte{key})
	for _, prefix := range []string{"", "KEY=", "+", `"a\n`, "a long line of text "} {
		if text := prefix + base64.StdEncoding.EncodeToString(key); !to.HaveKeyIn(text) {
			t.Errorf("HaveKeyIn(%q) = false, want true", text)
		}
	}
	derivation := testing.AllocsPerRun(10, func() { RecipientsOf([][]byte{key}) })
	for _, size := range []int{64, 128, 256} {
		line := "www RRSIG " + base64.StdEncoding.EncodeToString(make([]byte, size))
		if got := testing.AllocsPerRun(10, func() { to.HaveKeyIn(line) }); got >= derivation/2 {
			t.Errorf("a signature of %d bytes takes %v allocations, want far fewer than the %v of a derivation", size, got, derivation)
		}
	}
}
