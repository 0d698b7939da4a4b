package osfile

import "testing"

func TestInside(t *testing.T) {
	for path, want := range map[string]bool{
		"/etc/geodns/a.key": true, "/etc/geodns/keys/a.key": true, "/etc/geodns2/a.key": false, "/etc/a.key": false,
	} {
		if got := Inside("/etc/geodns", path); got != want {
			t.Errorf("Inside(/etc/geodns, %q) = %v, want %v", path, got, want)
		}
	}
}
