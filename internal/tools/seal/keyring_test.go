package seal

import (
	"bytes"
	"reflect"
	"testing"
)

func FuzzParseKeyring(f *testing.F) {
	keys := [][]byte{bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)}
	f.Add(Keyring{Keys: keys, New: keys[1], Without: []string{"ns3"}}.Format())
	f.Add(Keyring{Keys: keys[:1], New: keys[1]}.Format())
	f.Fuzz(func(t *testing.T, data []byte) {
		want, err := ParseKeyring("fleet.key", data)
		if err != nil {
			return
		}
		if got, err := ParseKeyring("fleet.key", want.Format()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("after it was written again, the file has %v (%v), want %v", got, err, want)
		}
	})
}
