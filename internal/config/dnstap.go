package config

import (
	"net/netip"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// Dnstap holds the "dnstap" section, which configures the query log. The log is off unless File or
// Socket is set.
type Dnstap struct {
	File string
	// MaxSize limits File and its rotated files together, in bytes (max-size: 1GiB).
	MaxSize int64
	// Socket is a collector's IP:PORT, or the path of its Unix socket.
	Socket string
	// Sample logs one response in so many (sample: 1).
	Sample int
	// MaskIPv4 and MaskIPv6 are the leading bits of client addresses that are kept (mask-ipv4: 32,
	// mask-ipv6: 128).
	MaskIPv4, MaskIPv6 int
}

// Enabled reports whether responses are logged.
func (d Dnstap) Enabled() bool { return d.File != "" || d.Socket != "" }

func defaultDnstap() Dnstap { return Dnstap{MaxSize: 1 << 30, Sample: 1, MaskIPv4: 32, MaskIPv6: 128} }

func dnstapSection(c *Dnstap) field {
	return section("dnstap",
		path("file", &c.File, true),
		size("max-size", &c.MaxSize, 8<<20, 1<<44),
		collector("socket", &c.Socket),
		integer("sample", &c.Sample, 1, 1_000_000),
		integer("mask-ipv4", &c.MaskIPv4, 0, 32),
		integer("mask-ipv6", &c.MaskIPv6, 0, 128),
	).then(func(r *reader, key string, n ast.Node) {
		_, sized := r.places["dnstap.max-size"]
		switch {
		case c.File != "" && c.Socket != "":
			r.failKey("dnstap.socket", "cannot be combined with dnstap.file; remove one of them")
		case !c.Enabled() && *c != defaultDnstap():
			r.warnKey(key, "has no effect without file or socket")
		case c.Socket != "" && sized:
			r.warnKey("dnstap.max-size", "has no effect on a socket")
		}
	})
}

// collector returns a field for IP:PORT or, if the value has no colon, the path of a Unix socket.
func collector(name string, dst *string) field {
	f := path(name, dst, true)
	readPath := f.read
	f.read = func(r *reader, key string, n ast.Node) {
		s, ok := n.(*ast.StringNode)
		if !ok || !strings.Contains(s.Value, ":") {
			readPath(r, key, n)
		} else if a, err := parseAddress(s.Value, 6000); err != nil {
			r.fail(key, n, "%s is not valid; expected IP:PORT, such as 127.0.0.1:6000, or a path, such as /run/dnstap.sock", quote(s.Value))
		} else {
			*dst = a.String()
		}
	}
	return f
}

// Network returns the network of Socket, for net.Dial.
func (d Dnstap) Network() string {
	if _, err := netip.ParseAddrPort(d.Socket); err == nil {
		return "tcp"
	}
	return "unix"
}
