//go:build packages

package packages

import (
	"os"
	"regexp"
	"testing"

	"geodns/tests/harness/project"
)

// TestXDP applies the drop-in of docs/xdp.md. Only process.NeededCapabilities may remain afterwards.
func TestXDP(t *testing.T) {
	m := serving(t)
	text, err := os.ReadFile(project.Path("docs/xdp.md"))
	m.must(err)
	dropIn := regexp.MustCompile("(?s)```ini\n(.*?)```").FindSubmatch(text)[1]
	m.run("install -Dm644 /dev/stdin /etc/systemd/system/geodns.service.d/xdp.conf <<END\n" + string(dropIn) + `END
		ip link add inner up type veth peer outer; ip link set outer up
		echo 'xdp: {interfaces: [inner]}' >>/etc/geodns/geodns.yaml
		systemctl daemon-reload; systemctl restart geodns`)
	m.await("journalctl --sync; journalctl -u geodns", "xdp-started")
	m.expect("grep -hE 'Cap(Prm|Eff)' /proc/$(pid)/task/*/status | cut -f2 | sort -u", `\A0+3400\z`) // also CAP_NET_ADMIN and CAP_NET_RAW
	m.upgrade("9.0.1")
	m.expect("ip link show inner", "xdp")
	m.run("journalctl --sync; journalctl -u geodns | fails grep xdp-unavailable")
}
