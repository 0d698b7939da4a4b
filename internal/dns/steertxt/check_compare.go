package steertxt

// A check of version 2 also compares the nodes of a name. The tags that turn this off, verify=no and tls=no, are
// not in the canonical text, because that text is a stored key and the ID of the fleet's vote.

// ComparesSites reports whether the check compares what web servers show to their visitors.
func (c *Check) ComparesSites() bool {
	return c.Version.defaults().comparesNodes && (c.Type == CheckHTTP || c.Type == CheckHTTPS)
}

// ComparesTLSA reports whether the check compares mail servers by their TLSA records.
func (c *Check) ComparesTLSA() bool {
	return c.Version.defaults().comparesNodes && c.Type == CheckSMTP && c.TLS != TLSYes
}

// MayTryMail reports whether some probes may send MAIL, although the check does not ask for it.
func (c *Check) MayTryMail() bool { return c.ComparesTLSA() && !c.Mail }

// AcceptsAnyCertificate reports whether the record has verify=no or tls=no.
func (c *Check) AcceptsAnyCertificate() bool {
	return (c.Tags.Has("verify") && !c.Verify) || (c.Tags.Has("tls") && c.TLS == TLSNone)
}

// SendsFullHelo reports whether the default name in EHLO must be a full name or an address literal.
func (c *Check) SendsFullHelo() bool { return c.Version.defaults().fullHelo }

// validateVerify validates verify= in a check without TLS, whose probes may still come upon a certificate.
func (p *parser) validateVerify(c *Check) {
	t := p.tag("verify")
	switch {
	case t == nil:
	case !c.Verify && (c.ComparesSites() || c.ComparesTLSA()):
	case c.Type == CheckHTTP:
		p.clash(t.At, t.Key, "type=http accepts only verify=no", "use type=https, or remove verify=")
	default:
		p.clash(t.At, t.Key, "verify= requires TLS", "add tls=yes, or remove verify=")
	}
}
