package querylog

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
)

// Record is an entry for people and scripts. All its text is printable.
type Record struct {
	Time     time.Time `json:"time"`
	Server   string    `json:"server,omitempty"`
	Source   string    `json:"source"`
	Subnet   string    `json:"subnet,omitempty"`
	Country  string    `json:"country,omitempty"`
	Protocol string    `json:"protocol,omitempty"`
	Name     string    `json:"name,omitempty"`
	Type     string    `json:"type,omitempty"`
	Zone     string    `json:"zone,omitempty"`
	// Rcode is empty if the log has only the query.
	Rcode     string `json:"rcode,omitempty"`
	Truncated bool   `json:"truncated,omitempty"`
	// Answers holds the data of the answer records, without signatures.
	Answers []string `json:"answers,omitempty"`
	Site    string   `json:"site,omitempty"`
	// Reason explains the steering in words, and Extra is its source.
	Reason string `json:"reason,omitempty"`
	Extra  string `json:"extra,omitempty"`
	Weight uint64 `json:"weight"`
}

var protocols = map[uint64]string{1: "udp", 2: "tcp", 3: "tls", 4: "https"}

// Record decodes the rest of the entry.
func (e *Entry) Record() Record {
	r := Record{
		Time: e.Time, Server: humanize.Text(string(e.server)), Source: prefixText(e.Source), Protocol: protocols[e.protocol],
		Site: e.text("site="), Reason: e.reason(), Extra: humanize.Text(string(e.extra)), Weight: e.Weight,
	}
	if e.Subnet.IsValid() {
		r.Subnet = e.Subnet.String()
	}
	if len(e.Name) > 0 {
		r.Name, r.Type = wire.NameString(e.Name), wire.TypeString(e.Type)
	}
	if len(e.Zone) > 0 {
		r.Zone = wire.NameString(e.Zone)
	}
	var m dns.Msg
	_ = m.Unpack(e.message) // keeps what precedes an error
	if m.Response {
		r.Rcode, r.Truncated = cmp.Or(dns.RcodeToString[m.Rcode], fmt.Sprint("RCODE", m.Rcode)), m.Truncated
		if m.Rcode == dns.RcodeBadVers { // the library's name for 16 is BADSIG, which only a TSIG carries
			r.Rcode = "BADVERS"
		}
	}
	for _, rr := range m.Answer {
		if h := rr.Header(); h.Rrtype != dns.TypeRRSIG {
			r.Answers = append(r.Answers, humanize.Text(strings.TrimPrefix(rr.String(), h.String())))
		}
	}
	return r
}

func prefixText(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}

func (e *Entry) text(key string) string { return humanize.Text(string(e.note(key))) }

var locatedBy = map[string]string{"subnet": ", by client subnet", "source": ", by source address", "no": ", location unknown"}

// skipReason matches what follows the last colon of each item, since a target can be an IPv6 address.
var skipReason = regexp.MustCompile(`:([a-z-]+)(,|$)`)

// reason puts the steering notes into words.
func (e *Entry) reason() string {
	var parts []string
	if policy := e.text("policy="); policy != "" {
		if name := e.text("map="); name != "" {
			policy += " with map " + name
		}
		if pick := e.text("pick="); pick != "" {
			policy += ", " + pick
		}
		parts = append(parts, "policy "+policy+locatedBy[e.text("located=")])
	}
	skipped, stage := e.text("skipped="), e.text("stage=")
	if skipped != "" {
		parts = append(parts, "skipped "+strings.ReplaceAll(skipReason.ReplaceAllString(skipped, " ($1)$2"), ",", ", "))
	}
	switch widened := e.text("widened="); {
	case widened != "":
		parts = append(parts, "clients are spread because of "+widened+" nodes")
	case stage != "":
		parts = append(parts, "fallback "+stage)
	case skipped == "" && parts != nil && e.note("site=") != nil:
		parts = append(parts, "first choice")
	}
	if limited := e.text("rrl="); limited != "" {
		parts = append(parts, limited+" by the rate limit")
	}
	return strings.Join(parts, "; ")
}

// String returns the record as one line.
func (r *Record) String() string {
	line := []string{r.Time.Format("2006-01-02T15:04:05.000Z07:00"), r.Source}
	add := func(prefix, text, suffix string) {
		if text != "" {
			line = append(line, prefix+text+suffix)
		}
	}
	add("for ", r.Subnet, "")
	add("(", r.Country, ")")
	add("", r.Name, " "+r.Type)
	switch {
	case len(r.Answers) > 0:
		add("-> ", strings.Join(r.Answers, ", "), "")
	case r.Truncated:
		add("-> ", "truncated", "")
	case r.Rcode == "NOERROR":
		add("-> ", "no records", "")
	default:
		add("-> ", r.Rcode, "")
	}
	add("site ", r.Site, "")
	add("[", r.Reason, "]")
	return strings.Join(line, " ")
}
