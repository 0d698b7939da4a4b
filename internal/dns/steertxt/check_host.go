package steertxt

import (
	"cmp"
	"slices"
	"strconv"
)

// LacksName reports whether the check has verify=yes, but no hostname to verify.
func (c *Check) LacksName() bool { return c.Verify && c.SNI == "" }

// SentName returns the host name that the probe sends, or "".
func (c *Check) SentName() string { return cmp.Or(c.Host, c.SNI) }

// LacksHost reports whether the check needs a name to send, and has none.
func (c *Check) LacksHost() bool { return c.SendsName && c.SentName() == "" }

// Nameless returns the check's text without the names that it sends.
func (c Check) Nameless() string {
	c.Host = ""
	c.SNI = ""
	return c.String()
}

// PortOverridden reports whether check-port= has replaced the record's port.
func (c *Check) PortOverridden() bool {
	if i := slices.IndexFunc(c.Tags, func(t Tag) bool { return t.Key == "port" }); i >= 0 {
		n, _ := strconv.Atoi(c.Tags[i].Value)
		return n != int(c.Port)
	}
	return len(c.Tags) > 0 && c.Port != defaultPort(c)
}
