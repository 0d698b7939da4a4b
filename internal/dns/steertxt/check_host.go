package steertxt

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
