package zonedir

import (
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/idn"
	"geodns/internal/dns/wire"

	"golang.org/x/net/publicsuffix"
)

// The conventions by which people name zone files, copies and other files. Paths use slashes.
var (
	zoneSuffixes = []string{Suffix, ".db", ".hosts", ".txt", ".dns", ".bind", ".zonefile", ".rev", ".reverse", ".fwd", ".forward"}
	// privateTLDs are the top-level domains in common use that ICANN has not delegated.
	privateTLDs = strings.Fields("example test invalid localhost local localdomain lan home internal intern intranet corp private dn42")
	// roleLabels, at the start of a file's name, may describe the file or be part of the zone's name.
	roleLabels = strings.Fields("db named zone pri primary master fwd forward rev reverse internal external")

	// copyWords end the names of backups, templates and generated files, and of their folders.
	copyWords = strings.Fields(`bak bkp backup backups old orig save saved swp swo tmp temp new rej dist copy prev disabled off
		rpmnew rpmsave rpmorig signed jnl jbk sample template templates tmpl tpl j erb inc include slave slaves`)
	// pastWords are like copyWords, but may also begin the name of a folder.
	pastWords = strings.Fields(
		"old bak backup backups previous former archive archives archived attic unused retired obsolete deprecated disabled")
	// otherSuffixes are those of scripts and documents. Some are also top-level domains.
	otherSuffixes = strings.Fields(".md .rst .adoc .htm .html .sh .py .pl .rb .go .yml .yaml .json .toml .conf .diff .patch .log")
)

// isScriptOrDoc reports whether a file is named like a script or a document.
func isScriptOrDoc(file string) bool {
	name := strings.ToLower(path.Base(file))
	first, _, _ := strings.Cut(name, ".")
	return slices.Contains(otherSuffixes, path.Ext(name)) ||
		slices.Contains([]string{"readme", "makefile", "changelog", "todo", "notes"}, first)
}

// isBINDState reports whether a file holds BIND's root hints or trust anchors.
func isBINDState(file string) bool {
	return slices.Contains([]string{"db.root", "db.cache", "managed-keys.bind"}, path.Base(file)) || strings.HasSuffix(file, ".mkeys")
}

// stem removes the marks of a zone file from a file's name, and reports whether there were any.
func stem(file string) (name string, marked bool) {
	name = strings.ToLower(path.Base(file))
	if rest, ok := strings.CutSuffix(name, Suffix); ok {
		return rest, true
	}
	name, marked = strings.CutPrefix(name, "db.")
	if i := slices.IndexFunc(zoneSuffixes, func(s string) bool { return strings.HasSuffix(name, s) }); i >= 0 {
		return strings.TrimSuffix(name, zoneSuffixes[i]), marked || zoneSuffixes[i] != ".txt"
	}
	return name, marked
}

// impliedZone returns the zone that a file's name clearly implies, without the final dot, or "".
func impliedZone(file string) string {
	name, _ := stem(file)
	name = strings.TrimSuffix(name, ".")
	labels := strings.Split(name, ".")
	tld := labels[len(labels)-1]
	// Debian's db.local is the zone localhost, and internal is the name of a view.
	ambiguous := tld == "internal" || tld == "private" || (tld == "local" && !strings.HasSuffix(file, Suffix))
	switch {
	case strings.Trim(name, "0123456789.") == "":
		return reverseZone(labels)
	case tld == "in-addr" || tld == "ip6":
		return name + ".arpa"
	case len(labels) == 1 && slices.Contains(privateTLDs, tld) && !ambiguous:
		return name
	case len(labels) == 1, len(labels) > 2 && labels[0] == "db":
		return ""
	case strings.HasSuffix(file, Suffix):
		return name
	case len(labels) > 2 && slices.Contains(roleLabels, labels[0]):
		return "" // such as named.example.org
	case len(labels) > 2 && slices.Contains(privateTLDs[2:], tld) && isPublicTLD(labels[len(labels)-2]):
		return "" // such as example.org.internal
	case slices.Contains(privateTLDs, tld), isPublicTLD(tld):
		return name
	}
	return ""
}

func isPublicTLD(label string) bool {
	_, icann := publicsuffix.PublicSuffix("example." + idn.ToASCII(label))
	return icann
}

// reverseZone returns the zone for the leading octets of an IPv4 network, or "" if their order is in
// doubt. People also write them backwards, as in the zone's name.
func reverseZone(octets []string) string {
	address := func() netip.Addr {
		a, _ := netip.ParseAddr(strings.Join(octets, ".") + strings.Repeat(".0", max(4-len(octets), 0)))
		return a
	}
	forward := address()
	slices.Reverse(octets)
	backward := address()
	first, _ := strconv.Atoi(octets[len(octets)-1])
	writtenBackwards := first == 0 || first >= 224 || (backward.IsPrivate() && octets[0] == "192")
	switch {
	case !forward.IsValid() || len(octets) > 3, len(octets) == 1 && !slices.Contains([]int{0, 10, 127, 255}, first):
		return "" // db.192 is a common name for the file of a /24
	case len(octets) > 1 && writtenBackwards:
		slices.Reverse(octets)
	case (backward.IsPrivate() || backward.IsLoopback()) && !forward.IsPrivate() && !forward.IsLoopback():
		return ""
	}
	return strings.Join(octets, ".") + ".in-addr.arpa"
}

// numberChars make up the numbers and dates in the names of copies.
const numberChars = "0123456789-_."

// lastWord splits a name before its last word, ignoring a number at its end.
func lastWord(s string) (rest, word string) {
	s = strings.TrimRight(s, numberChars)
	i := strings.LastIndexAny(s, "-_. ")
	return s[:max(i, 0)], s[i+1:]
}

// marksCopy reports whether a name that ends with word is that of a copy.
func marksCopy(word string) bool {
	return slices.Contains(copyWords, word) || slices.Contains(pastWords, word)
}

// holdsCopies reports whether a folder is named like zones.old, old-zones or 2026-11-20.
func holdsCopies(folder string) bool {
	first, _, _ := strings.Cut(strings.ReplaceAll(folder, "_", "-"), "-")
	_, last := lastWord(folder)
	dated := last == "" && len(folder) >= 4 && strings.HasPrefix(folder, "20") && folder[3] != '.'
	return marksCopy(last) || slices.Contains(pastWords, first) || dated
}

// isCopy reports whether a path looks like that of a backup, a template or a generated file.
func isCopy(file string) bool {
	folders, base := path.Split(strings.ToLower(file))
	for folder := range strings.SplitSeq(folders, "/") {
		if holdsCopies(folder) {
			return true
		}
	}
	name, _ := stem(base)
	if rest, word := lastWord(name); rest != "" && marksCopy(word) {
		// Some of these words are also top-level domains, so example.new is a zone.
		mayBeZone := !strings.Contains(rest, ".") && isPublicTLD(word) && !strings.HasSuffix(base, ".inc")
		if !mayBeZone {
			return true
		}
	}
	if dot := strings.LastIndexByte(name, '.'); dot > 0 && strings.HasSuffix(base, Suffix) {
		if tld, _, tail := strings.Cut(strings.ReplaceAll(name[dot+1:], "_", "-"), "-"); tail && tld != "in" && isPublicTLD(tld) {
			return true // such as example.org_BASE_1234.zone
		}
	}
	if original, _, _ := strings.Cut(name, Suffix); original != name &&
		strings.Contains(impliedZone(original), ".") && !strings.HasSuffix(base, Suffix) {
		return true // such as example.org.zone.1
	}
	original := strings.TrimRight(name, numberChars)
	numbered := len(original)+1 < len(name) && strings.Contains("-_.", name[len(original):][:1]) &&
		original != "" && strings.Contains(impliedZone(original), ".")
	return numbered || strings.ContainsAny(base, "~# ") || strings.HasSuffix(base, ",v")
}

// withoutNetwork removes the numbers that end a file's name if they are those of its reverse zone, in
// either order, and so not the number of a copy.
func withoutNetwork(file string, zone wire.Domain) string {
	if !strings.HasSuffix(string(zone), "\x04arpa\x00") {
		return file
	}
	numbers := func(s string) []string { return strings.FieldsFunc(s, func(c rune) bool { return c < '0' || c > '9' }) }
	labels := strings.Split(zone.String(), ".")
	labels = labels[:max(len(labels)-3, 0)] // without in-addr.arpa. or ip6.arpa.
	name, _ := stem(file)
	tail := name[len(strings.TrimRight(name, "0123456789-_.")):]
	for range 2 {
		if want := strings.Join(numbers(strings.Join(labels, ".")), ""); want != "" && want == strings.Join(numbers(tail), "") {
			end := strings.LastIndex(file, tail)
			return file[:end] + file[end+len(tail):]
		}
		slices.Reverse(labels)
	}
	return file
}

// extendsZone reports whether a file's name is that of a zone with something appended, as people do to copies.
func extendsZone(file string, zone []byte) bool {
	name, _ := stem(file)
	tail, ok := strings.CutPrefix(idn.ToASCII(name), strings.TrimSuffix(wire.NameString(zone), "."))
	return ok && wire.Labels(zone) > 1 && len(tail) > 1 && strings.Contains("-_.", tail[:1])
}

func hidden(file string) bool { return strings.Contains("/"+file, "/.") }
