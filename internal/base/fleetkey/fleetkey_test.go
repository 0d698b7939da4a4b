package fleetkey

import "testing"

// Git servers and sealed files outlive a release.
func TestKeysNeverChange(t *testing.T) {
	key := []byte("00000000000000000000000000000001")
	for got, want := range map[string]string{
		DeployLine(key): "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMC63+k4yino3xiObRnsUV9XVQN+/HmjeH6ZGQXu6015 geodns-deploy",
		Recipient(key):  "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFevQpDozgiwcyaN++Z3Kj/GP4RH6nb0Wv3wEG3i/cyT geodns-seal",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
