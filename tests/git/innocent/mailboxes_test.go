package innocent

import (
	"fmt"
	"regexp"
	"strings"
)

// These acts keep mailboxes with failover=manual. The site mail0 has 198.18.0.0/24, and mail1 has 198.18.1.0/24.

func (c *company) isStandby(record string) bool {
	return strings.Contains(record, fmt.Sprintf(" 198.18.%d.", 1-c.mailSite))
}

func (c *company) listMailboxNames() []string {
	return regexp.MustCompile(`(?m)^box\d+\.`).FindAllString(c.Clone.Read(c.ZoneFile), -1)
}

// addMailboxes adds a name on the same machines as the others, with the active site first.
func (c *company) addMailboxes() {
	if c.bind {
		return // it would hand out both copies
	}
	isFirst := c.listMailboxNames() == nil
	name := fmt.Sprint("box", c.nextNumber())
	for site := range 2 {
		if isFirst {
			c.Clone.Append(c.ZoneFile, fmt.Sprintf(`mail%d._site TXT "v=site1; net=198.18.%[1]d.0/24"`, site))
		}
		c.Clone.Append(c.ZoneFile, fmt.Sprintf("%s 30 A 198.18.%d.%d", name, site, 1+c.mailHost))
	}
	c.Clone.Append(c.ZoneFile, fmt.Sprintf(
		`%s._steer TXT "v=steer2; policy=failover; order=mail%d,mail%d; failover=manual; failback=manual; check=none"`, name, c.mailSite, 1-c.mailSite))
	c.commit()
}

func (c *company) renumberMailboxes() {
	c.mailHost++
	c.Clone.MustShell(fmt.Sprintf(`sed -i '/^box.* A /s/[0-9]*$/%d/' %s`, 1+c.mailHost, c.ZoneFile))
	c.commit()
}

func (c *company) switchMailboxes() {
	c.mailSite = 1 - c.mailSite
	for _, name := range c.listMailboxNames() {
		c.pickMember().MustRun("failback", name+mainZone, "--to", fmt.Sprint("mail", c.mailSite))
	}
}

// moveMailServers steers two mail servers that an SPF record lists, and later renumbers them together with that record.
func (c *company) moveMailServers() {
	c.relayHost++
	c.Clone.MustShell("sed -i '/^relay/d' " + c.ZoneFile)
	first, second := fmt.Sprint("198.18.8.", c.relayHost), fmt.Sprint("198.18.9.", c.relayHost)
	c.Clone.Append(c.ZoneFile, "relay 30 A "+first, "relay 30 A "+second, "relay 30 MX 10 relay",
		`relay 30 TXT "v=spf1 mx ip4:`+first+" ip4:"+second+` -all"`, `relay._steer TXT "v=steer2; check=none; answers=2"`)
	c.commit()
}
