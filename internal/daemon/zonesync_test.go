package daemon

import (
	"fmt"
)

// pairText returns a zone file with external name servers.
func pairText(serial int, more string) string {
	return fmt.Sprintf("$TTL 60\n@ SOA ns1.example.net. hostmaster %d 3600 600 604800 60\n@ NS ns1.example.net.\nwww A 192.0.2.1\n", serial) + more
}
