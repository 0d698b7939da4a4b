package steertxt

import (
	"fmt"
	"strconv"
	"strings"
)

// translateValue returns the remedy for a value that people know from other load balancers, or "" for any other value.
func translateValue(t *Tag) string {
	if t.Key != "policy" && t.Key != "pick" {
		return ""
	}
	switch strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(t.Value)) {
	case "roundrobin", "rr", "cyclic", "rotate":
		if t.Key == "pick" {
			return "for round robin, use pick=rotate"
		}
		return "for round robin, use policy=all"
	case "gslb", "geo", "geoip", "latency", "closest":
		return "to send each client to the nearest site, use policy=nearest"
	case "masterslave", "activepassive":
		return "for a main site and a backup site, use policy=failover with order="
	case "weighted", "wrr":
		return "to split clients by weight, use pick=weighted with weight="
	}
	return ""
}

// readCheckName parses an item of check=. For an item such as http:8080, the error shows the record to write.
func readCheckName(p *parser, key string, it item) (string, bool) {
	protocol, port, _ := strings.Cut(strings.ToLower(it.text), ":")
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 || CheckType(protocol).protocol().name == "" {
		return p.label(key, it)
	}
	p.fail(it.at, key, quote(it.text)+" is not a valid check name",
		fmt.Sprintf(`add the record %[1]s%[2]d._check TXT "v=%[3]s; type=%[1]s; port=%[2]d", and use check=%[1]s%[2]d`,
			protocol, number, p.version.tag(check)))
	return "", false
}
