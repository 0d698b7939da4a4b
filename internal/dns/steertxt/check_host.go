package steertxt

import (
	"slices"
	"strconv"
)

// WithHost returns a copy of the check for another hostname. The TLS server name follows, unless
// sni= differs from host=.
func (c Check) WithHost(host string) Check {
	if c.TLS != TLSNone && (c.SNI == c.Host || c.Tags.Find("sni", "") == 0) {
		c.SNI = host
	}
	if c.Type.Knows("host") {
		c.Host = host
	}
	return c
}

// LacksName reports whether the check has verify=yes, but no hostname to verify.
func (c *Check) LacksName() bool { return c.Verify && c.SNI == "" }

// PortOverridden reports whether check-port= has replaced the record's port.
func (c *Check) PortOverridden() bool {
	if i := slices.IndexFunc(c.Tags, func(t Tag) bool { return t.Key == "port" }); i >= 0 {
		n, _ := strconv.Atoi(c.Tags[i].Value)
		return n != int(c.Port)
	}
	return len(c.Tags) > 0 && c.Port != defaultPort(c)
}
