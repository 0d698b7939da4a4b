package advice

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// This file warns about checks that do not fit what they probe. It spares records of version 1, which
// must keep passing geodns check --strict.

const httpsPort = 443

// advisePlainHTTP warns about checks that send plain HTTP to the port of HTTPS.
func (a *adviser) advisePlainHTTP() {
	for _, d := range a.declarations {
		if d.Kind != "check" {
			continue
		}
		text, _ := wire.JoinText(d.Data)
		k, _ := steertxt.ParseCheck(text, steertxt.Origin{Apex: a.draft.Zone().Apex()}) // the compiler reports any errors
		if k.Version != steertxt.Version1 && k.Type == steertxt.CheckHTTP && k.Port == httpsPort {
			a.draft.Warn(steer.RuleCheckFit, d.Owner, d.Data, k.Tags.Find("type", ""),
				"type=http sends plain HTTP to port 443, where a web server expects TLS", "use type=https")
		}
	}
}

// adviseMXChecks warns about an MX policy that probes mail hosts as web servers, or web servers as mail hosts.
func (b *policy) adviseMXChecks() {
	if b.Spec.Version == steertxt.Version1 || !b.Steers(wire.TypeMX) {
		return
	}
	mail, web := b.mailAndWebChecks()
	// A declared web check may ask a mail host for its state, unless a mail check does that.
	webIsSuspect := web != nil && (mail != nil || b.isBuiltin(web))
	if !b.Spec.Steers(wire.TypeA) && !b.Spec.Steers(wire.TypeAAAA) {
		if web != nil && b.isBuiltin(web) {
			b.Warn(steer.RuleCheckFit, "check", web.Name, "the built-in web check "+web.Name+" probes the MX hosts, so it does not test their mail service",
				"use check=smtp, or declare "+web.Name+"._check if the MX hosts report their health on a web page")
		}
		return
	}
	const format = "every check applies to every node, so check %s also probes %s, which is not %s"
	const remedy = "write two _steer records: one for the addresses, and one with type=MX and a mail check"
	switch address, host := b.unsharedMachines(); {
	case mail != nil && address != "":
		b.Warn(steer.RuleCheckFit, "check", mail.Name, fmt.Sprintf(format, mail.Name, address, "an MX host"), remedy)
	case webIsSuspect && host != "":
		b.Warn(steer.RuleCheckFit, "check", web.Name, fmt.Sprintf(format, web.Name, "the MX host "+host, "among the name's addresses"), remedy)
	}
}

// mailAndWebChecks returns one of the policy's checks of each kind, or nil. It prefers a built-in web check.
func (b *policy) mailAndWebChecks() (mail, web *steer.Check) {
	b.EachTarget(func(local uint32) {
		k := &b.draft.Checks[b.draft.Targets[local].Check]
		isWeb := k.Type == steertxt.CheckHTTP || k.Type == steertxt.CheckHTTPS
		switch {
		case k.Type.IsMail():
			mail = k
		case isWeb && (web == nil || b.isBuiltin(k)):
			web = k
		}
	})
	return mail, web
}

// isBuiltin reports whether no _check record declares k, in this zone or in that of with=.
func (a *adviser) isBuiltin(k *steer.Check) bool {
	declares := func(d steer.Declaration) bool { return d.Kind == "check" && d.Label == k.Name }
	inThisZone := strings.EqualFold(k.Zone, wire.NameString(a.draft.Zone().Apex()))
	return k.Name == string(k.Type) && inThisZone && !slices.ContainsFunc(a.declarations, declares)
}

// unsharedMachines returns an address of the name that no MX host has, and an MX host that has none of the
// name's addresses. Each is "" if there is none.
func (b *policy) unsharedMachines() (address, host string) {
	own := b.addresses()
	isOwn := func(a netip.Addr) bool { return slices.Contains(own, a) }
	var ofHosts []netip.Addr
	for _, x := range b.draft.Members(b.Rule, wire.TypeMX) {
		machine := machineOf(&x)
		ofHosts = append(ofHosts, machine...)
		if !x.Foreign && !slices.ContainsFunc(machine, isOwn) {
			host = x.Host
		}
	}
	for _, a := range own {
		// If the MX hosts publish only one family, an address of the other family may still be theirs.
		sameFamily := func(other netip.Addr) bool { return other.Is4() == a.Is4() }
		if slices.ContainsFunc(ofHosts, sameFamily) && !slices.Contains(ofHosts, a) {
			return a.String(), host
		}
	}
	return "", host
}

// addresses returns the steered name's addresses of both families.
func (b *policy) addresses() (list []netip.Addr) {
	for data := range wire.Records(slices.Concat(b.set(wire.TypeA).Records, b.set(wire.TypeAAAA).Records)) {
		a, _ := netip.AddrFromSlice(data)
		list = append(list, a)
	}
	return list
}

// machineOf returns the addresses of a host, and those of their nodes.
func machineOf(host *steer.Member) (list []netip.Addr) {
	for _, x := range host.Addresses() {
		list = append(list, x.Addr)
		if x.Node != nil {
			list = append(list, x.Node.Addrs...)
		}
	}
	return list
}
