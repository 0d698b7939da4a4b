package steer_test

import (
	"reflect"
	"testing"

	"geodns/internal/steer"
)

// The state of a zone that is not being served must survive being loaded and stored again.
func TestRememberedAgain(t *testing.T) {
	all := steer.Remembered{Zones: map[string][]steer.SavedRule{"a.example.": {{
		Rule: []byte("\x01\x03www"), Held: [3][]byte{{192, 0, 2, 1}, {}, {}}, Away: []string{"site lon"},
	}}}}
	if again := steer.Remember(all.Recall()); !reflect.DeepEqual(again, all) {
		t.Errorf("the state %+v is %+v after Recall and Remember", all, again)
	}
}
