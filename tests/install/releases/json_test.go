package releases

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"geodns/internal/cluster/builtinetcd"
	"geodns/internal/status/cacheexpiry"
	"geodns/internal/steer/conditions"
)

// Release 1.6.0 took these keys from the names of Go's fields. Its types wrote each file: the first line with every
// field set, and the second with zero values, which shows what is omitted.
func TestReleasedJSON(t *testing.T) {
	checkRoundTrip[conditions.SavedState](t, "steering-state") // its rules also travel between servers
	checkRoundTrip[cacheexpiry.Offer](t, "cached-answer")
	checkRoundTrip[builtinetcd.Spec](t, "etcd-process")
}

func checkRoundTrip[T any](t *testing.T, name string) {
	t.Helper()
	golden, err := os.ReadFile("testdata/json-1.6.0/" + name + ".jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for want := range strings.SplitSeq(strings.TrimSpace(string(golden)), "\n") {
		var value T
		if err := json.Unmarshal([]byte(want), &value); err != nil {
			t.Fatalf("cannot read %s: %v", name, err)
		}
		if got, err := json.Marshal(value); err != nil || string(got) != want {
			t.Errorf("%s is written as\n%s (%v), want\n%s", name, got, err, want)
		}
	}
}
