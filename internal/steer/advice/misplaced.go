package advice

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// Misplaced reports whether a TXT record looks like a steering record but is ignored because it is
// misnamed. If so, it returns the correct relative name. owner must be in lower case.
func Misplaced(owner, apex, rdata []byte) (name string, ok bool) {
	if !wire.HasSuffix(owner, apex) || len(rdata) == 0 {
		return "", false
	}
	rel := owner[:len(owner)-len(apex)]
	if steer.HiddenRecord(rel, wire.TypeTXT, rdata) {
		return "", false // steer.Compile handles these.
	}
	text := rdata[1:min(len(rdata), 1+int(rdata[0]))]
	kind := steertxt.KindOf(text)
	if kind == "" && !bytes.Contains(rel, []byte("_")) {
		return "", false
	}
	var labels []string
	for i := 0; i < len(rel); i += 1 + int(rel[i]) {
		label := string(rel[i+1 : i+1+int(rel[i])])
		if kind == "" && label[0] == '_' && steer.Hidden(append([]byte{byte(1 + len(stem(label)))}, "_"+stem(label)...)) &&
			steertxt.Begins(stem(label), text) {
			kind = stem(label)
		}
		if bytes.Equal(rel[i:], apex[:len(apex)-1]) {
			break // the zone name appears twice if the trailing dot was forgotten
		}
		labels = append(labels, label)
	}
	if kind == "" {
		return "", false
	}
	labels = subjectOf(labels, kind)
	if kind != "steer" && kind != "state" {
		labels = append(labels, "NAME")[:1] // a declaration has exactly one label
	}
	var meant []byte
	for _, label := range append(labels, "_"+kind) {
		meant = append(append(meant, byte(len(label))), label...)
	}
	return strings.TrimSuffix(wire.NameString(append(meant, 0)), "."), true
}

// stem reduces labels such as _steering and sites to a record kind.
func stem(label string) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.Trim(label, "_-"), "ing"), "s")
}

// subjectOf removes the failed attempt to write the subtree's label from a name.
func subjectOf(labels []string, kind string) []string {
	if kind == "steer" || len(labels) > 1 {
		for i, label := range slices.Backward(labels) {
			if steertxt.Resembles(stem(label), kind) {
				return slices.Delete(labels, i, i+1)
			}
		}
	}
	for i, label := range slices.Backward(labels) {
		if head, ok := strings.CutSuffix(label, kind); ok && len(head) > 1 && strings.Trim(head[len(head)-1:], "_-") == "" {
			labels[i] = head[:len(head)-1] // www_steer
			return labels
		}
		if label == "_tcp" || label == "_udp" || label == "_tls" || label == "_sctp" {
			break // the rest is the name of an SRV record
		}
		if label[0] == '_' {
			return slices.Delete(labels, i, i+1)
		}
	}
	return labels
}

// MistypedMap reports whether a TXT record below _map looks like part of a map, but is not. owner
// must be in lower case.
func MistypedMap(owner, apex, rdata []byte) bool {
	if !wire.HasSuffix(owner, apex) {
		return false
	}
	rel := owner[:len(owner)-len(apex)]
	if !steertxt.InMaps(rel) || steertxt.IsMapRecord(rel, wire.TypeTXT, rdata) {
		return false
	}
	text, _ := wire.JoinText(rdata)
	return bytes.Contains(text, []byte("order=")) || bytes.Contains(text, []byte("v=map"))
}

// maxSearched is the number of names above which LikelyMistake does not search for misnamed records.
const maxSearched = 10_000

// LikelyMistake is like WhyUnsteered, but for mistakes that compile. It is for transferred zones: reading a file
// finds these mistakes exactly, but a copy shows only their traces.
func LikelyMistake(z *zone.Zone, p *steer.Program) (text string) {
	if p == nil {
		return ""
	}
	// Without quotes, all tags after the version are a comment. A policy without tags is valid, so it
	// counts only if the zone has checks or positions that it fails to use.
	rules := p.Rules()
	_, checks := z.Find(append([]byte("\x06_check"), z.Apex()...))
	if i := slices.IndexFunc(rules, func(r *steer.Rule) bool { return len(r.Spec.Tags) == 1 }); i >= 0 &&
		(checks || slices.ContainsFunc(p.Sites, func(s steer.Site) bool { return s.Placed })) {
		return rules[i].SteerName +
			` has no tags after v=steer1; put the whole text in quotes on the primary, or add "policy=all" if that is intended`
	}
	if z.Names() > maxSearched {
		return ""
	}
	for owner, s := range z.Each {
		if s.Type != wire.TypeTXT {
			continue
		}
		for data := range wire.Records(s.Records) {
			if name, ok := Misplaced(wire.AppendLower(nil, owner), z.Apex(), data); ok {
				// The order of names depends on the zone's history, so report the first in sorted order.
				one := wire.NameString(owner) + " is a misnamed steering record; rename it to " + name + " on the primary"
				text = min(cmp.Or(text, one), one)
			}
		}
	}
	return text
}

// WhyUnsteered explains why names that z has policies for are not steered, and gives the remedy. It returns
// "" if they all are. p is the program that serves z, or nil.
func WhyUnsteered(z *zone.Zone, p *steer.Program) string {
	_, policies := z.Find(append([]byte("\x06_steer"), z.Apex()...))
	switch {
	case p != nil:
		return p.Unsteered()
	case !policies:
		return ""
	case dnssec.Presigned(z):
		return "the zone is signed, and steering would invalidate its signatures; let geodns sign it (dnssec: " +
			"on), serve it unsigned, or delegate the steered names to an unsigned zone"
	}
	return "its steering records cannot be compiled; run geodns check on the zone's file"
}
