package config

import (
	"fmt"
	"slices"
	"strings"
)

// maxInterfaceName is IFNAMSIZ without the final zero.
const maxInterfaceName = 15

func xdpSection(interfaces *[]string) field {
	return orEmpty(section("xdp", atStart(orEmpty(words("interfaces", interfaces, "[eth0]", func(name string) error {
		switch {
		case name == "" || len(name) > maxInterfaceName || strings.ContainsAny(name, "/: \t\r\n"):
			return fmt.Errorf("%s is not a valid interface name; use one that ip link lists, such as eth0", quote(name))
		case slices.Contains(*interfaces, name):
			return fmt.Errorf("%s is listed twice; remove one", quote(name))
		}
		return nil
	})))))
}
