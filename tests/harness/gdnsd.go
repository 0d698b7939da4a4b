package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// gdnsdCommand completes a gdnsd configuration directory and returns the arguments for it. Spec.Dir
// holds zones/NAME, without a suffix, and optionally geoip/ and admin_state. Spec.Config is the
// configuration, without an options stanza.
func gdnsdCommand(s Spec, port int, state string) ([]string, error) {
	// gdnsd reads admin_state from its state directory.
	conf := fmt.Sprintf("options => {\n listen => 127.0.0.1:%d\n run_dir => %q\n state_dir => %q\n udp_threads => 1\n tcp_threads => 1\n}\n", port, state, s.Dir)
	return []string{"-c", s.Dir, "start"}, os.WriteFile(filepath.Join(s.Dir, "config"), []byte(conf+s.Config), 0o644)
}

// gdnsdZones lists the zones of a gdnsd configuration directory.
func gdnsdZones(dir string) (list []zone, err error) {
	entries, err := os.ReadDir(filepath.Join(dir, "zones"))
	for _, e := range entries {
		if !e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			list = append(list, zone{strings.TrimSuffix(e.Name(), ".") + ".", filepath.Join(dir, "zones", e.Name())})
		}
	}
	return list, err
}
