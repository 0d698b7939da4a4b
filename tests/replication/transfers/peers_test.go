package transfers

import (
	"fmt"
	"slices"
	"strings"

	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

// role configures a peer as a primary or secondary.
type role struct {
	zones   map[string]string // zone text by name (no trailing dot); the text is empty on a secondary
	primary int               // host to transfer from, on a secondary
	tell    []int             // hosts to notify, on a primary
	key     string            // transfer secret; defaults to keyName's
	verify  bool              // Knot refuses a version without a matching ZONEMD
}

func (r *role) secret() string {
	if r.key == "" {
		return secret
	}
	return r.key
}

// peer starts a third-party server as a primary or secondary.
func (n *network) peer(kind harness.Kind, host int, r role) *server {
	n.t.Helper()
	dir := n.home(host)
	for name, text := range r.zones {
		if text != "" {
			write(n.t, text, dir, name+".zone")
		}
	}
	var conf thirdparty.Server
	switch kind {
	case harness.BIND:
		conf = n.bind(host, &r)
	case harness.NSD:
		conf = n.nsd(host, &r)
	case harness.Knot:
		conf = n.knot(host, &r)
	}
	s := n.startPeer(kind, host, conf)
	for _, text := range r.zones {
		s.hasFiles = s.hasFiles || text != ""
	}
	return s
}

func (n *network) startPeer(kind harness.Kind, host int, conf thirdparty.Server) *server {
	n.t.Helper()
	command := thirdparty.MustPrepare(n.t, conf)
	return n.serve(kind, host, command[0], command[1:]...)
}

func (n *network) startUnbound(host int, config string) *server {
	n.t.Helper()
	config = "outgoing-interface: 127.0.0.1\n" + config
	return n.startPeer("unbound", host, thirdparty.Unbound{Dir: n.home(host), Listen: n.listeners(host), Config: config})
}

func (n *network) listeners(host int) []string {
	return []string{fmt.Sprintf("%s:%d", n.addr(host), n.port)}
}

func (n *network) bind(host int, r *role) thirdparty.BIND {
	options := fmt.Sprintf(`transfer-source %s; notify-source %[1]s; allow-transfer { key %s; }; max-ixfr-ratio unlimited;
notify explicit; notify-delay 0; notify-rate 1000; startup-notify-rate 1000; serial-query-rate 1000;
empty-zones-enable no; check-names primary ignore; check-names secondary ignore; check-integrity no;
`, n.addr(host), keyName)
	var b strings.Builder
	fmt.Fprintf(&b, "key %s { algorithm hmac-sha256; secret %q; };\n", keyName, r.secret())
	fmt.Fprintf(&b, "key %s { algorithm hmac-sha256; secret %q; };\n", updName, updKey)
	for name, text := range r.zones {
		if text == "" {
			fmt.Fprintf(&b, "zone %q { type secondary; file \"%[1]s.copy\"; allow-notify { key %s; }; primaries port %d { %s key %[2]s; }; };\n",
				name, keyName, n.port, n.addr(r.primary))
			continue
		}
		fmt.Fprintf(&b, "zone %q { type primary; file \"%[1]s.zone\"; allow-update { key %s; }; also-notify port %d {", name, updName, n.port)
		for _, h := range r.tell {
			fmt.Fprintf(&b, " %s key %s;", n.addr(h), keyName)
		}
		b.WriteString(" }; };\n")
	}
	return thirdparty.BIND{Dir: n.home(host), Listen: n.listeners(host), Options: options, Config: b.String()}
}

func (n *network) nsd(host int, r *role) thirdparty.NSD {
	const options = "verbosity: 3\nxfrd-reload-timeout: 0\n"
	var b strings.Builder
	fmt.Fprintf(&b, "key:\n  name: %q\n  algorithm: hmac-sha256\n  secret: %q\n", keyName, r.secret())
	for name, text := range r.zones {
		fmt.Fprintf(&b, "zone:\n  name: %q\n  provide-xfr: 127.0.0.0/8 %s\n  outgoing-interface: %s\n", name, keyName, n.addr(host))
		if text == "" {
			fmt.Fprintf(&b, "  zonefile: \"%s.copy\"\n  store-ixfr: yes\n  allow-notify: %s %s\n  request-xfr: %s@%d %[3]s\n", name, n.addr(r.primary), keyName, n.addr(r.primary), n.port)
			continue
		}
		fmt.Fprintf(&b, "  zonefile: \"%s.zone\"\n  store-ixfr: yes\n  create-ixfr: yes\n  ixfr-number: 500\n", name)
		for _, h := range r.tell {
			fmt.Fprintf(&b, "  notify: %s@%d %s\n", n.addr(h), n.port, keyName)
		}
	}
	return thirdparty.NSD{Dir: n.home(host), Listen: n.listeners(host), Options: options, Config: b.String()}
}

func (n *network) knot(host int, r *role) thirdparty.Knot {
	const options = "  udp-workers: 1\n  tcp-workers: 1\n  background-workers: 2"
	var b strings.Builder
	fmt.Fprintf(&b, "key:\n  - id: %s\n    algorithm: hmac-sha256\n    secret: %s\n", keyName, r.secret())
	fmt.Fprintf(&b, "  - id: %s\n    algorithm: hmac-sha256\n    secret: %s\n", updName, updKey)
	b.WriteString("remote:\n")
	remotes := append([]int{r.primary}, r.tell...)
	slices.Sort(remotes)
	for _, h := range slices.Compact(remotes) {
		fmt.Fprintf(&b, "  - id: r%d\n    address: %s@%d\n    via: %s\n    key: %s\n", h, n.addr(h), n.port, n.addr(host), keyName)
	}
	fmt.Fprintf(&b, "acl:\n  - id: transfer\n    key: %s\n    action: [transfer, notify]\n  - id: update\n    key: %s\n    action: update\n", keyName, updName)
	fmt.Fprintf(&b, "template:\n  - id: default\n    storage: %s\n    journal-content: all\n    zonefile-sync: -1\n    zonefile-load: none\n    acl: [transfer, update]\n    semantic-checks: off\nzone:\n", n.home(host))
	for name, text := range r.zones {
		fmt.Fprintf(&b, "  - domain: %s\n", name)
		if text == "" {
			fmt.Fprintf(&b, "    master: r%d\n    zonemd-verify: %t\n", r.primary, r.verify)
			continue
		}
		fmt.Fprintf(&b, "    file: %s.zone\n    zonefile-load: difference\n    notify: [", name)
		for i, h := range r.tell {
			fmt.Fprintf(&b, "%sr%d", strings.Repeat(", ", min(i, 1)), h)
		}
		b.WriteString("]\n")
	}
	return thirdparty.Knot{Dir: n.home(host), Listen: n.listeners(host), Options: options, Config: b.String()}
}
