package check

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
)

// mailNodes checks the reverse DNS of a zone's mail exchangers, which may be in any checked zone.
// Mail servers reject senders without forward-confirmed reverse DNS (RFC 1912 2.1, RFC 8601 3).
func (zs *zoneSet) mailNodes(c *checker) {
	if !zs.reverse {
		return
	}
	for r := range c.z.all(wire.TypeMX) {
		target := wire.Target(wire.TypeMX, c.z.data(r))
		m, k, n := zs.resolve(target)
		if c.z.nm(c.z.rec(r).owner).cut || isRoot(target) || !k.found() {
			continue
		}
		for at := range m.z.of(m.z.find(m.z.nameOf(n)), wire.TypeA, wire.TypeAAAA) {
			if a, ok := netip.AddrFromSlice(m.z.data(at)); ok && !zs.mailChecked[a] {
				zs.confirm(m, at, a, target)
			}
		}
		if m.zone == nil || n.HasCNAME() {
			continue
		}
		// The addresses of an ALIAS have no line of their own.
		for _, s := range zs.sendersOf(target) {
			if s.addr.IsValid() && !zs.mailChecked[s.addr] {
				zs.confirm(c, r, s.addr, target)
			}
		}
	}
}

// confirm checks that an address has forward-confirmed reverse DNS.
func (zs *zoneSet) confirm(c *checker, r recID, a netip.Addr, name []byte) {
	place, ok := zs.findPTR(a)
	if !ok {
		return
	}
	other := place.home
	zs.mailChecked[a] = true
	what := "mail from " + text(name) + " will often be rejected: its address " + a.String()
	host := text(name)
	add := "add one: " + text(place.name) + " PTR " + host
	if !zs.suitsPTR(name, a) {
		host = unsteeredName
		add = "add one at " + text(place.name) + ", and point it to " + host
	}
	if cname := zs.missingCNAME(place, a); cname != "" {
		add = "add one: " + cname
	}
	var first []byte
	confirmed := false
	for _, p := range place.ptrs {
		target := other.z.data(p)
		if looksDynamic(target, a) {
			other.at("mail-dynamic", p, "the PTR for the mail server "+text(name)+" points to "+text(target)+
				", which embeds the address and looks like a dynamic hostname; many servers reject mail from such hosts",
				"point the PTR to "+host)
		}
		if first == nil {
			first = target
		}
		confirmed = confirmed || zs.resolvesTo(target, a)
	}
	switch {
	case first == nil:
		c.at("mail-reverse", r, what+" has no PTR in "+other.z.file, add)
	case !confirmed:
		c.at("mail-reverse", r, what+" has a PTR to "+text(first)+" in "+other.z.file+
			", but that name does not resolve back to the address",
			"point the PTR to "+host+", or add the address to the current PTR target")
	}
}

// resolvesTo reports whether name resolves to the address a. It also returns true if the lookup
// leaves the checked zones, since the result is then unknown.
func (zs *zoneSet) resolvesTo(name []byte, a netip.Addr) bool {
	return slices.ContainsFunc(zs.sendersOf(name), func(s sender) bool { return s.addr == a || s.host != "" })
}

// looksDynamic reports whether name embeds the address, like the names that ISPs assign to customer
// lines.
func looksDynamic(name []byte, a netip.Addr) bool {
	host := strings.ToLower(text(name))
	if a.Is6() {
		long := a.StringExpanded()
		plain := strings.ReplaceAll(long, ":", "")
		return strings.Contains(host, plain) || strings.Contains(host, strings.ReplaceAll(long, ":", "-")) ||
			strings.Contains(host, strings.ReplaceAll(a.String(), ":", "-"))
	}
	b := a.As4()
	if strings.Contains(host, hex.EncodeToString(b[:])) {
		return true
	}
	for range 2 {
		// Match the octets either with separators or zero-padded and run together.
		numbers := fmt.Sprintf(`(^|\D)0{0,2}%d\D+0{0,2}%d\D+0{0,2}%d\D+0{0,2}%d(\D|$)|%03[1]d%03[2]d%03[3]d%03[4]d`, b[0], b[1], b[2], b[3])
		if found, _ := regexp.MatchString(numbers, host); found {
			return true
		}
		slices.Reverse(b[:])
	}
	return false
}
