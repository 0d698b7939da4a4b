package route53

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/tools/migrate"
)

// health converts health checks. Route 53 has one for each record, and geodns one for each policy,
// whose port, host and path a node may override.
type health struct {
	im     *migrate.Import
	source map[string]*healthCheck
	labels map[string]string // by the text of a check and of its overrides
}

// policyCheck is the check of one policy. Its label is "" if there is none.
type policyCheck struct {
	label     string
	overrides map[string]steertxt.Overrides // by the ID of a member's health check
}

func (h *health) alwaysUp(m member) bool {
	c := h.source[m.check]
	return m.check == "" || (c != nil && c.Config.Disabled && !c.Config.Inverted)
}

func (h *health) alwaysDown(m member) bool {
	c := h.source[m.check]
	return c != nil && c.Config.Disabled && c.Config.Inverted
}

// probes gives the tags of each type of check, and how many seconds Route 53 waits.
var probes = map[string]struct {
	tags    string
	timeout uint16
}{
	"TCP":  {"type=tcp", 10},
	"HTTP": {"type=http; status=200-399", 6}, "HTTP_STR_MATCH": {"type=http; status=200-399", 8},
	"HTTPS": {"type=https; status=200-399", 6}, "HTTPS_STR_MATCH": {"type=https; status=200-399", 8},
}

// convert returns the check that a member has in Route 53. ok is false if it has none that geodns can run.
func (h *health) convert(m member) (check steertxt.Check, ok bool) {
	hc := h.source[m.check]
	if h.alwaysUp(m) || h.alwaysDown(m) {
		return check, false
	} else if hc == nil {
		h.im.Differs(m.from.at,
			"health check %s is not in the source; pass the output of aws route53 list-health-checks with --health-checks", m.check)
		return check, false
	}
	c := &hc.Config
	probe, known := probes[c.Type]
	if !known || c.Inverted {
		h.im.Differs(hc.at, "health check %s has no counterpart (type %s, inverted: %v); see type=exec and type=file in docs/health.md",
			hc.ID, c.Type, c.Inverted)
		return check, false
	}
	every, threshold := cmp.Or(c.RequestInterval, 30), cmp.Or(c.FailureThreshold, 3)
	text := fmt.Sprintf("v=check1; %s; every=%ds; timeout=%ds; fall=%d; rise=%[4]d",
		probe.tags, every, min(probe.timeout, every), threshold)
	tag := func(name, value string) { text += "; " + name + "=" + migrate.Escape(value) }
	if c.Port != 0 {
		tag("port", fmt.Sprint(c.Port))
	}
	if c.Type != "TCP" {
		tag("path", "/"+strings.TrimPrefix(c.ResourcePath, "/"))
		if c.FullyQualifiedDomainName != "" {
			tag("host", strings.TrimSuffix(c.FullyQualifiedDomainName, ".")+".")
		}
		if strings.HasSuffix(c.Type, "_STR_MATCH") {
			tag("body", c.SearchString)
		}
	}
	check, err := migrate.ParseCheck(text)
	if err != nil {
		h.im.Differs(hc.at, "health check %s was not imported: %v", hc.ID, err)
	}
	return check, err == nil
}

// checkFor declares the check of a plan.
func (h *health) checkFor(z *zone, k key, p *plan) (out policyCheck) {
	all := p.members()
	if len(all) == 1 || (p.routing == simple && routingOf(all[0].from) == simple && p.groups[0].answers == 0) {
		return out // Route 53 has nothing to choose from
	}
	own := map[string]steertxt.Check{}
	var ids []string
	for _, m := range all {
		if c, ok := h.convert(m); ok {
			h.compareTarget(z, m)
			if !slices.Contains(ids, m.check) {
				own[m.check] = c
				ids = append(ids, m.check)
			}
		}
	}
	if ids == nil {
		return out
	}
	// A node can override a host, but not remove it.
	base := own[ids[max(0, slices.IndexFunc(ids, func(id string) bool { return own[id].Host == "" }))]]
	signature := []string{base.String()}
	for _, m := range all {
		c, ok := own[m.check]
		if !ok {
			if !h.alwaysDown(m) && !slices.ContainsFunc(p.last, m.same) {
				h.im.Differs(m.from.at, "geodns probes all records of %s, so %q is left out when it fails the check of the others",
					k, m.from.SetIdentifier)
			}
			continue
		}
		if c.Port != base.Port || c.Host != base.Host || c.Path != base.Path {
			signature = append(signature, fmt.Sprint(m.addr, m.host, c.Port, c.Host, c.Path))
		}
		c.Port = base.Port
		c.Host = base.Host
		c.SNI = base.SNI
		c.Path = base.Path
		if c.String() != base.String() {
			h.im.Differs(h.source[m.check].at, "the health checks of %s differ in more than port, host and path; all its records get: %s",
				k, base.String())
		}
	}
	id := strings.Join(signature, "\n")
	if h.labels[id] == "" {
		name := strings.Trim(migrate.Relative([]byte(k.name), z.out.Apex), "@*.")
		h.labels[id] = h.im.Check(cmp.Or(name, "apex"), "Route 53 health check "+strings.Join(ids, ", "), base)
	}
	out = policyCheck{h.labels[id], map[string]steertxt.Overrides{}}
	for id, c := range own {
		override := func(differs bool, value string) []steertxt.Override {
			if !differs {
				return nil
			}
			return []steertxt.Override{{Check: out.label, Value: value}}
		}
		out.overrides[id] = steertxt.Overrides{
			Ports: override(c.Port != base.Port, fmt.Sprint(c.Port)),
			Hosts: override(c.Host != base.Host && base.Path != "", c.Host+"."),
			Paths: override(c.Path != base.Path && base.Path != "" && c.Path != "", c.Path),
		}
	}
	return out
}

// compareTarget reports a health check that probes something other than its record, as geodns does.
func (h *health) compareTarget(z *zone, m member) {
	hc := h.source[m.check]
	c := &hc.Config
	probed, own := cmp.Or(c.IPAddress, c.FullyQualifiedDomainName), m.addr.String()
	if m.host != "" {
		own = wire.Domain(m.host).String()
	}
	addr, _ := netip.ParseAddr(probed)
	if set := z.sets[key{parseName(probed), "A"}]; len(set) == 1 && len(set[0].ResourceRecords) == 1 && m.host == "" {
		addr, _ = netip.ParseAddr(set[0].ResourceRecords[0].Value)
	}
	switch {
	case m.host != "" && parseName(probed) == m.host, addr.IsValid() && addr == m.addr:
	case addr.IsValid() && m.host == "":
		h.im.Differs(hc.at,
			"health check %s probes %s, but geodns probes the record's own address, %s; to change that, add a _node record with probe=",
			hc.ID, probed, own)
	default:
		h.im.Note(hc.at, "health check %s probes %s, and geodns probes %s; make sure that they are the same server", hc.ID, probed, own)
	}
}
