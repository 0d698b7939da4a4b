package innocent

import "strings"

// switchInService gives all zones "alias: in-service", or takes it away.
func (c *company) switchInService() {
	const setting = "alias: in-service, "
	if c.inService = !c.inService; c.inService {
		c.entries["*"] = setting + c.entries["*"]
	} else {
		c.entries["*"] = strings.Replace(c.entries["*"], setting, "", 1)
	}
	c.writeEntries()
	c.commit()
}

// followsService reports whether the provider must leave a drained node out of an answer too.
func (c *company) followsService(q question) bool { return c.aliases[q] }
