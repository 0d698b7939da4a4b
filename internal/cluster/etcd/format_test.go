package etcd

import (
	"encoding/json"
	"testing"
)

// The texts are what releases have stored in etcd, so they never change.
func TestStoredStates(t *testing.T) {
	const record = `"term":2,"primary":"ns2","leader":7,"set":[{"name":"ns2","id":7}],"takeovers":[1798000000],`
	const fleet = `"fleet":["192.0.2.1:53"]}`
	for _, text := range []string{
		`{` + record + fleet,
		`{"format":2,` + record + `"kept":[{"term":1,"primary":"ns1"}],` + fleet,
	} {
		var s state
		err := json.Unmarshal([]byte(text), &s)
		if got, _ := json.Marshal(s); err != nil || string(got) != text {
			t.Errorf("reading and writing a state gave %s, %v; want %s", got, err, text)
		}
	}
}
