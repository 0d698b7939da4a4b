package cacheexpiry

import (
	"encoding/json"
	"testing"
)

// tests/install/releases has the keys of an Offer.
func TestFileHasReleasedKeys(t *testing.T) {
	const want = `{"Since":"0001-01-01T00:00:00Z","Offers":[]}`
	if got, err := json.Marshal(saved{Offers: []Offer{}}); err != nil || string(got) != want {
		t.Errorf("an empty file is %s (%v), want %s", got, err, want)
	}
}
