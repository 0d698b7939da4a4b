package commands

import "testing"

// An import of BIND's notify-source has the address of the former server.
func TestPullRejectsForeignSource(t *testing.T) {
	term := newPullTerminal(t)
	term.Expect(`(umask 077; echo AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE= > ~/fleet.key)
		source_is() { push "sed -i /^transfer:/d geodns.yaml; echo 'transfer: {source: [$1]}' >> geodns.yaml"; }
		servers='[{name: ns1, address: 127.0.0.1, site: fra}, {name: ns2, address: 127.0.0.2, site: dub}]'
		applies() { pull > ~/out 2>&1; current || cat ~/out; }`, "")

	// A server of its own may wait for a floating address.
	term.Expect("source_is 192.0.2.98; applies", "")

	term.Expect(`push "sed -i '/^listen\|^store\|^transfer/d' geodns.yaml; echo 'store: $HOME/db' >> geodns.yaml
		echo 'fleet: {key-file: $HOME/fleet.key, servers: $servers}' >> geodns.yaml"; applies`, "")
	term.rejects("source_is 192.0.2.99", "is rejected.*transfer.source.*192.0.2.99")
	term.Expect("source_is '127.0.0.1, 192.0.2.99'; applies", "")
	term.Expect(`source_is '"2001:db8::99"'; applies`, "") // the members use IPv4
}
