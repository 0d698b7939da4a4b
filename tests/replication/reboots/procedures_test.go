package reboots

import (
	"fmt"
	"slices"

	"github.com/miekg/dns"
)

// procedure is a task from the manual. Each step returns once its effect shows, and the last one checks the end.
type procedure struct {
	name    string
	prepare func(*company)
	steps   []step
}

type step struct {
	name string
	do   func(*company)
}

func procedures() []procedure {
	return []procedure{turnOn(), turnOff(), replaceKey(), moveWithKeys(), moveWithoutKeys(), maintainNode(), rollBack(), removeZone()}
}

func serveUnsigned(c *company) {
	c.setSigning("off")
	c.addZone()
	c.delegateHere()
}

func serveSecure(c *company) {
	c.addZone()
	c.delegateHere()
	c.passTimeUntil("awaiting-ds")
	submitFirstDS(c)
}

func submitFirstDS(c *company) {
	c.setDS(c.readSigning().DS...)
	c.awaitState("secure")
	c.expireCaches()
	c.validates = true
}

func serveAtProvider(c *company) {
	c.servers = []string{domain + ". NS " + c.provider.Host}
	c.setDS(c.provider.ServeSigned(domain, mailRecord))
	c.expireCaches()
	c.validates = true
}

// turnOn follows "From unsigned to secure" in dnssec.md.
func turnOn() procedure {
	return procedure{"dnssec-on", serveUnsigned, []step{
		{"set dnssec: on", func(c *company) {
			c.setSigning("on")
			c.apply()
			c.awaitRecords(dns.TypeDNSKEY, 1)
		}},
		{"wait", func(c *company) { c.passTimeUntil("awaiting-ds") }},
		{"publish the DS", func(c *company) {
			c.passTimeUntil("awaiting-ds")
			submitFirstDS(c)
		}},
		{"end", expectOneKey},
	}}
}

func expectOneKey(c *company) {
	c.passTimeUntil("secure")
	c.awaitRecords(dns.TypeDNSKEY, 1)
	if s := c.readSigning(); len(s.Problems) > 0 || !slices.Equal(s.DS, s.ParentDS) {
		c.t.Errorf("at the end, the status is %+v, want the parent's DS and no problem", s)
	}
}

// turnOff follows "Turn it off".
func turnOff() procedure {
	return procedure{"dnssec-off", serveSecure, []step{
		{"set dnssec: off", func(c *company) {
			c.setSigning("off")
			c.apply()
		}},
		{"geodns dnssec off", func(c *company) {
			c.run("dnssec", "off", domain)
			c.awaitState("leaving")
		}},
		{"remove the DS", func(c *company) {
			c.validates = false
			c.setDS()
		}},
		{"wait", func(c *company) { c.passTimeUntil("off") }},
		{"end", func(c *company) { c.awaitRecords(dns.TypeDNSKEY, 0) }},
	}}
}

// replaceKey follows "Replace a key".
func replaceKey() procedure {
	return procedure{"replace-key", serveSecure, []step{
		{"geodns dnssec roll", func(c *company) {
			c.run("dnssec", "roll", domain)
			c.awaitRecords(dns.TypeDNSKEY, 2)
		}},
		{"wait for the new key", func(c *company) { c.passTimeUntil("roll-ds") }},
		{"replace the DS", func(c *company) { c.setDS(c.readSigning().DS...) }},
		{"wait for the DS", func(c *company) { c.passTimeUntil("roll-sign") }},
		{"wait for the signatures", func(c *company) { c.passTimeUntil("secure") }},
		{"end", expectOneKey},
	}}
}

// moveWithKeys follows "Move a signed zone here".
func moveWithKeys() procedure {
	return procedure{"move-with-keys", serveAtProvider, []step{
		{"import the keys", func(c *company) { c.run(append([]string{"dnssec", "import"}, c.provider.KeyFiles(domain)...)...) }},
		{"add the zone", func(c *company) {
			c.addZone()
			c.awaitState("secure")
		}},
		{"change the NS records", (*company).delegateHere},
		{"stop the old server", func(c *company) {
			c.provider.Stop()
			expectOneKey(c)
		}},
	}}
}

// moveWithoutKeys follows "Without its private keys".
func moveWithoutKeys() procedure {
	return procedure{"move-without-keys", serveAtProvider, []step{
		{"import the public keys", func(c *company) {
			c.Clone.MustShell(fmt.Sprintf("dig @%s %s DNSKEY > ../provider.keys", c.provider.Addr, domain))
			c.run("dnssec", "import", "--other-signer", c.Clone.Path("../provider.keys"))
		}},
		{"add the DS and the DNSKEY", func(c *company) {
			s := c.readSigning()
			c.setDS(c.provider.ServeSigned(domain, mailRecord, s.DNSKEY[0]), s.DS[0])
		}},
		{"wait for standby", func(c *company) { c.passTimeUntil("standby") }},
		{"add the zone", func(c *company) {
			c.addZone()
			c.awaitState("move-ns")
		}},
		{"change the NS records", (*company).delegateHere},
		{"remove the old DS", func(c *company) {
			c.provider.Stop()
			c.setDS(c.ds[1])
		}},
		{"end", expectOneKey},
	}}
}

// maintainNode follows runbooks/planned-maintenance.md.
func maintainNode() procedure {
	return procedure{"maintenance", serveSecure, []step{
		{"drain", func(c *company) {
			c.run("drain", c.Web[0], "--for", "3h")
			c.expect("www", c.Web[1])
		}},
		{"restart the node", func(c *company) {
			c.stopNode()
			c.ServeWeb(c.Web[0])
		}},
		{"undrain", func(c *company) {
			c.run("undrain", c.Web[0])
			c.expect("www", c.Web[0]+" "+c.Web[1])
		}},
		{"end", expectOneKey},
	}}
}

// rollBack follows mistakes.md.
func rollBack() procedure {
	var serial string
	return procedure{"rollback", serveSecure, []step{
		{"make a mistake", func(c *company) {
			c.awaitSafe() // all members then have this version in their history
			serial = dns.Field(lookUp(c.AwaitPrimary(), dns.TypeSOA)[0], 3)
			c.Clone.Replace(zoneFile, "192.0.2.21", "192.0.2.99")
			c.apply()
			c.expect("ftp", "192.0.2.99")
		}},
		{"roll back", func(c *company) {
			c.run("zone", "rollback", domain, serial)
			c.expect("ftp", "192.0.2.21")
		}},
		{"correct the file", func(c *company) {
			c.Clone.Replace(zoneFile, "192.0.2.99", "192.0.2.22")
			c.apply()
			c.expect("ftp", "192.0.2.22")
		}},
		{"end", expectOneKey},
	}}
}

// removeZone follows "Remove a domain" in guide/domains.md, and then brings the zone back under its old DS.
func removeZone() procedure {
	var ds []string
	return procedure{"remove-zone", serveSecure, []step{
		{"remove the delegation", func(c *company) {
			ds, c.servers = c.ds, nil
			c.setDS()
			c.awaitState("awaiting-ds")
		}},
		{"delete the file", func(c *company) {
			c.Clone.Remove(zoneFile)
			c.Push()
			for _, m := range c.Members {
				c.runTimer(m)
			}
		}},
		{"confirm the removal", func(c *company) {
			c.run("zone", "reload", domain, "--force")
			c.expect("mail", "REFUSED")
		}},
		{"bring it back", func(c *company) {
			c.addZone()
			c.ds = ds
			c.delegateHere()
			expectOneKey(c)
		}},
	}}
}
