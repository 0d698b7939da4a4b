// Package idn spells internationalised domain names as clients ask for them (RFC 5891, UTS 46).
package idn

import (
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
)

// rawBelow lists the labels below which names are no hostnames. Clients ask for the instances of a service in
// UTF-8 (RFC 6763 4.1.1), and steering records refer to their declarations by text.
var rawBelow = []string{"_tcp", "_udp", "_site", "_node", "_check", "_map"}

// ToASCII returns a name in presentation form with its labels converted, such as bücher to xn--bcher-kva.
// A label that has an escape, or that no client would convert, stays as it is.
func ToASCII(name string) string { return ToASCIIBelow(name, nil) }

// ToASCIIBelow is like ToASCII for a name that may be relative to origin, which is in wire form.
func ToASCIIBelow(name string, origin []byte) string {
	if isASCII(name) {
		return name
	}
	labels := SplitLabels(name)
	relative := labels[len(labels)-1] != ""
	if relative && slices.ContainsFunc(SplitLabels(wire.NameString(origin)), keepsRaw) {
		return name
	}
	for i := len(labels) - 1; i >= 0 && !keepsRaw(labels[i]); i-- {
		labels[i] = convertLabel(labels[i])
	}
	return strings.Join(labels, ".")
}

// WireToASCII is like ToASCII for a valid name in wire form. The result may exceed wire.MaxName.
func WireToASCII(name []byte) (ascii []byte) {
	for ; len(name) > 1; name = wire.Parent(name) {
		label := convertLabel(string(name[1 : 1+name[0]]))
		ascii = append(ascii, byte(len(label)))
		ascii = append(ascii, label...)
	}
	return append(ascii, 0)
}

// SplitLabels splits a name at the dots that are not escaped. The last label of an absolute name is empty.
func SplitLabels(name string) (labels []string) {
	start := 0
	for i := 0; i < len(name); i++ {
		switch name[i] {
		case '\\':
			i++
		case '.':
			labels = append(labels, name[start:i])
			start = i + 1
		}
	}
	return append(labels, name[start:])
}

func convertLabel(label string) string {
	if isASCII(label) || !utf8.ValidString(label) {
		return label
	}
	if _, pasted := humanize.FindTypography(label); pasted {
		return label // the xn-- form would hide the mistake from the rules that report it
	}
	ascii, err := idna.Lookup.ToASCII(label)
	if err != nil || ascii == "" || len(ascii) > wire.MaxLabel || strings.Contains(ascii, ".") {
		return label
	}
	return ascii
}

func keepsRaw(label string) bool { return slices.Contains(rawBelow, strings.ToLower(label)) }

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}
