package remedies

import "testing"

func TestLostKeyFileNotifiesWhileItCanBeSaved(t *testing.T) {
	t.Parallel()
	s := newLab(t, remedy{}).paged(signed).start()
	s.eventually("dig +dnssec @" + s.Addr + " shop.example SOA | grep -q RRSIG")
	s.sh("rm state/keys/*.private")
	s.reload() // stands for the wait until the next check
	s.awaitMessages("started dnssec-key-lost")
	s.sh("geodns dnssec export shop.example saved && geodns dnssec import saved")
	s.awaitMessages("started dnssec-key-lost", "ended dnssec-key-lost")
}
