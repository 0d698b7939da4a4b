package steertxt

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
)

// Value parsers shared by several record kinds. Each records any problems and reports whether the
// value is usable.

const day = 24 * time.Hour

// number parses a decimal number in the range [low, high].
func (p *parser) number(t *Tag, low, high uint64) (uint64, bool) {
	n, err := strconv.ParseUint(t.Value, 10, 64)
	if err == nil && n >= low && n <= high {
		return n, true
	}
	p.bad(t, fmt.Sprintf("%s=%s is not a number from %d to %d", t.Key, quote(t.Value), low, high),
		"use a whole number, without a sign or unit")
	return 0, false
}

// word parses one of the given keywords, ignoring case.
func (p *parser) word(t *Tag, words ...string) (string, bool) {
	for _, w := range words {
		if strings.EqualFold(t.Value, w) {
			return w, true
		}
	}
	values := strings.Join(words, ", ")
	remedy := "valid values are " + values
	if len(words) == 1 {
		remedy = "the only valid value is " + values
	}
	if ours := translateValue(t); ours != "" {
		remedy = ours
	} else if near := Nearest(t.Value, words); near != "" {
		remedy = "did you mean " + near + "? Valid values are " + values
	}
	p.bad(t, t.Key+"="+quote(t.Value)+" is not a valid value", remedy)
	return "", false
}

func (p *parser) yes(t *Tag) bool {
	w, _ := p.word(t, "yes", "no")
	return w == "yes"
}

// units lists the duration units. "ms" must precede its suffix "s".
var units = []struct {
	name string
	d    time.Duration
}{{"ms", time.Millisecond}, {"s", time.Second}, {"m", time.Minute}, {"h", time.Hour}, {"d", day}}

// readDuration parses an integer followed by a unit.
func readDuration(s string) (time.Duration, bool) {
	for _, u := range units {
		head, ok := strings.CutSuffix(s, u.name)
		if !ok || head == "" || !digit(head[0]) {
			continue
		}
		n, err := strconv.ParseUint(head, 10, 40)
		if err != nil || n > uint64(1000*day/u.d) {
			return 0, false
		}
		return time.Duration(n) * u.d, true
	}
	return 0, false
}

// durationText returns the shortest text that readDuration parses as d, which must be whole
// milliseconds.
func durationText(d time.Duration) string {
	for i := len(units) - 1; i > 0; i-- {
		if d%units[i].d == 0 {
			return strconv.FormatInt(int64(d/units[i].d), 10) + units[i].name
		}
	}
	return strconv.FormatInt(d.Milliseconds(), 10) + "ms"
}

// duration parses a duration in the range [low, high].
func (p *parser) duration(t *Tag, low, high time.Duration) (time.Duration, bool) {
	d, ok := readDuration(strings.ToLower(t.Value))
	if ok && d >= low && d <= high {
		return d, true
	}
	if ok {
		p.bad(t, fmt.Sprintf("%s=%s is outside the range %s to %s", t.Key, t.Value, durationText(low), durationText(high)),
			"choose a duration in this range")
		return 0, false
	}
	remedy := "use a whole number with a unit, such as 200ms, 5s, 1m, 2h or 1d"
	if _, err := strconv.ParseUint(t.Value, 10, 32); err == nil {
		remedy = "add the unit, as in " + t.Key + "=" + t.Value + "s"
	}
	p.bad(t, t.Key+"="+quote(t.Value)+" is not a valid duration", remedy)
	return 0, false
}

// addr parses a node address.
func (p *parser) addr(key string, it item) (netip.Addr, bool) {
	a, err := netip.ParseAddr(it.text)
	switch {
	case err != nil:
		p.fail(it.at, key, quote(it.text)+" is not a valid IP address", "use an IPv4 or IPv6 address, as in 192.0.2.1 or 2001:db8::1")
	case a.Zone() != "":
		p.fail(it.at, key, "the address "+quote(it.text)+" has an IPv6 zone ID", "remove the % suffix")
	case a.Is4In6():
		p.fail(it.at, key, quote(it.text)+" is an IPv4 address in IPv6 form", "use "+a.Unmap().String())
	case a.IsUnspecified() || a.IsMulticast() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		p.fail(it.at, key, a.String()+" is not a host address", "use a unicast address")
	default:
		return a, true
	}
	return a, false
}

// prefix parses a CIDR prefix and rejects it if host bits are set.
func (p *parser) prefix(t *Tag) (netip.Prefix, bool) {
	n, err := netip.ParsePrefix(t.Value)
	if err == nil && n == n.Masked() && !n.Addr().Is4In6() {
		return n, true
	}
	a, addrErr := netip.ParseAddr(t.Value)
	switch {
	case err == nil && n.Addr().Is4In6():
		p.bad(t, quote(t.Value)+" is an IPv4 prefix in IPv6 form", "use an IPv4 prefix")
	case err == nil:
		p.bad(t, fmt.Sprintf("%s has host bits set", t.Value), "use "+n.Masked().String())
	case addrErr == nil && a.Zone() == "":
		p.bad(t, quote(t.Value)+" has no prefix length", "use "+netip.PrefixFrom(a, a.BitLen()).String()+" for a single address")
	default:
		p.bad(t, quote(t.Value)+" is not a valid network prefix", "use CIDR notation, as in 192.0.2.0/24 or 2001:db8::/32")
	}
	return n, false
}

// label parses a site, node or check name, which is a single label, and returns it in lower case.
func (p *parser) label(key string, it item) (string, bool) {
	s := strings.ToLower(it.text)
	switch {
	case s != "" && len(s) <= wire.MaxLabel && alphanumeric(s, "-_"):
		return s, true
	case s == "":
		p.fail(it.at, key, "a name is missing in "+key+"=", "remove the extra comma, or add the name")
	case key == "map":
		p.fail(it.at, key, quote(it.text)+" is not a valid map name",
			"use the single label before _map (letters, digits, hyphens and underscores only)")
	default:
		p.fail(it.at, key, quote(it.text)+" is not a valid site, node or check name",
			"use the single label before _site, _node or _check (letters, digits, hyphens and underscores only)")
	}
	return "", false
}

// step parses a failover step: what readMember accepts, or several joined by "+".
func (p *parser) step(key string, it item) (string, bool) { return together(readMember)(p, key, it) }

// readMember parses a site label, a node label or an address.
func readMember(p *parser, key string, it item) (string, bool) {
	if !looksLikeAddr(it.text) {
		return p.label(key, it)
	}
	a, ok := p.addr(key, it)
	return a.String(), ok
}

// looksLikeAddr reports whether s is probably meant as an IP address: it contains a colon, or
// consists of digits and dots.
func looksLikeAddr(s string) bool {
	return strings.Contains(s, ":") || (strings.Contains(s, ".") && strings.Trim(s, "0123456789.") == "")
}

// labels parses a list and rejects duplicates.
func (p *parser) labels(t *Tag, read reader) []string {
	var out []string
	seen := map[string]bool{}
	for _, it := range t.items() {
		s, ok := read(p, t.Key, it)
		if !ok {
			continue
		}
		for _, name := range Parts(s) {
			if seen[name] {
				p.twice(it.at, t.Key, name+" appears twice in "+t.Key+"=", "remove the duplicate")
				ok = false
			}
			seen[name] = true
		}
		if ok {
			out = append(out, s)
		}
	}
	return out
}

// text255 parses literal text of at most 255 bytes.
func (p *parser) text255(t *Tag) (string, bool) {
	if len(t.Value) <= 255 {
		return t.Value, true
	}
	p.bad(t, fmt.Sprintf("%s= is too long (%d bytes)", t.Key, len(t.Value)), "shorten it to at most 255 bytes")
	return "", false
}

// country parses an ISO 3166-1 code. An unassigned code is only a warning, because the list changes
// and databases use private codes.
func (p *parser) country(key string, it item) (string, bool) {
	c := strings.ToUpper(it.text)
	if len(c) != 2 || !letter(c[0]) || !letter(c[1]) {
		p.fail(it.at, key, quote(it.text)+" is not a valid country code", "use a two-letter ISO 3166-1 code, as in US")
		return "", false
	}
	if !isCountry(c) {
		remedy := "correct the code, unless your geolocation database uses it"
		if c == "UK" {
			remedy = "use GB for the United Kingdom"
		}
		p.add(true, RuleCountry, it.at, key, "unknown country code "+c, remedy)
	}
	return c, true
}

// isCountry reports whether c is an ISO 3166-1 code or the widely used XK or EU.
func isCountry(c string) bool {
	const codes = "ADAEAFAGAIALAMAOAQARASATAUAWAXAZBABBBDBEBFBGBHBIBJBLBMBNBOBQBRBSBTBVBWBYBZCACCCDCFCGCHCICKCLCMCNCOCRCUCVCWCXCYCZ" +
		"DEDJDKDMDODZECEEEGEHERESETFIFJFKFMFOFRGAGBGDGEGFGGGHGIGLGMGNGPGQGRGSGTGUGWGYHKHMHNHRHTHUIDIEILIMINIOIQIRISITJEJMJOJP" +
		"KEKGKHKIKMKNKPKRKWKYKZLALBLCLILKLRLSLTLULVLYMAMCMDMEMFMGMHMKMLMMMNMOMPMQMRMSMTMUMVMWMXMYMZNANCNENFNGNINLNONPNRNUNZOM" +
		"PAPEPFPGPHPKPLPMPNPRPSPTPWPYQARERORSRURWSASBSCSDSESGSHSISJSKSLSMSNSOSRSSSTSVSXSYSZTCTDTFTGTHTJTKTLTMTNTOTRTTTVTWTZ" +
		"UAUGUMUSUYUZVAVCVEVGVIVNVUWFWSYEYTZAZMZWXKEU"
	for i := 0; i < len(codes); i += 2 {
		if codes[i:i+2] == c {
			return true
		}
	}
	return false
}

// Nearest returns the word closest to key, or "" if none is close enough. The edit distance must be
// within 2 and within half the length of either string.
func Nearest(key string, words []string) string {
	best, edits := "", 3
	for _, w := range words {
		if len(key) > 32 {
			break
		}
		if n := humanize.Distance(key, w); n < edits && 2*n < len(w)+1 && 2*n < len(key)+1 {
			best, edits = w, n
		}
	}
	return best
}
