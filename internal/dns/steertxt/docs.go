package steertxt

import (
	"slices"
	"strings"
)

// Values of TagDoc.Record, named after the subtree labels.
const (
	site  = "site"
	node  = "node"
	check = "check"
	steer = "steer"
	state = "state"

	siteMap = "map"
)

// TagDoc documents one tag of one record kind. The parsers accept only documented tags, and the
// manuals are generated from the same table.
type TagDoc struct {
	Record string // "site", "node", "check", "map", "steer" or "state"
	Tag    string // the key, in lower case
	// Types lists the check types that accept the tag, or is nil if all do.
	Types    []CheckType
	Values   string // value syntax, with placeholders in capitals
	Repeats  bool   // may appear several times, with one value each
	Required bool
	Bare     bool   // may appear without a value
	Default  string // "" if there is no default
	Text     string // description
	Example  string // example, including the key
}

// Tags returns the documentation for all tags of all record kinds, in canonical order.
func Tags() []TagDoc {
	docs := slices.Clone(tagDocs)
	for i := range docs {
		if docs[i].Record == check {
			docs[i].Types = typesWith(docs[i].Tag)
		}
	}
	return docs
}

const (
	textMust     = "a server that does not know one of these tags rejects the record instead of ignoring the tag"
	textCapacity = "the maximum number of answers per second from each name server; excess clients are sent to their next choice"
	textFleetCap = "the maximum number of answers per second from all name servers of a fleet together; with capacity=, both limits apply"
	textOverride = " when probing here, for the named check or else all; a node's tag wins over its site's"
	textDrain    = "receives no new clients, regardless of health"
)

// versionDoc documents v=, which every record kind has.
func versionDoc(record string) TagDoc {
	return TagDoc{
		Record: record, Tag: "v", Values: record + "1", Required: true,
		Text: "the record kind and version; must be the first tag", Example: "v=" + record + "1",
	}
}

var tagDocs = []TagDoc{
	versionDoc(site),
	{
		Record: site, Tag: "net", Values: "PREFIX", Repeats: true,
		Text:    "a network that belongs to this site; a node belongs to the site with the longest matching prefix",
		Example: "net=192.0.2.0/24",
	},
	{
		Record: site, Tag: "at", Values: "LATITUDE,LONGITUDE in degrees, north and east positive",
		Text: "the site's coordinates, for policy=nearest", Example: "at=51.51,-0.13",
	},
	{
		Record: site, Tag: "subdivision", Values: "ISO 3166-2", Repeats: true,
		Text: "clients in this subdivision are sent here with policy=nearest", Example: "subdivision=US-CA",
	},
	{
		Record: site, Tag: "country", Values: "ISO 3166-1 alpha-2", Repeats: true,
		Text: "clients in this country are sent here with policy=nearest", Example: "country=US",
	},
	{
		Record: site, Tag: "asn", Values: "NUMBER from 1 to 4294967295", Repeats: true,
		Text: "clients in this autonomous system are sent here with policy=nearest", Example: "asn=64500",
	},
	{
		Record: site, Tag: "continent", Values: "AF|AN|AS|EU|NA|OC|SA", Repeats: true,
		Text: "clients on this continent are sent here with policy=nearest", Example: "continent=EU",
	},
	{Record: site, Tag: "drain", Values: "yes|no", Default: "no", Text: textDrain, Example: "drain=yes"},
	{Record: site, Tag: "capacity", Values: "NUMBER of answers per second", Text: textCapacity, Example: "capacity=900"},
	{Record: site, Tag: "fleet-capacity", Values: "NUMBER of answers per second", Text: textFleetCap, Example: "fleet-capacity=2700"},
	{
		Record: site, Tag: "name", Values: "TEXT of at most 255 bytes",
		Text: "the name shown on the status page instead of the label", Example: "name=New York",
	},
	{
		Record: site, Tag: "check-port", Values: "[CHECK:]NUMBER from 1 to 65535", Repeats: true,
		Text: "replaces port=" + textOverride, Example: "check-port=web:8443",
	},
	{
		Record: site, Tag: "check-host", Values: "[CHECK:]NAME", Repeats: true,
		Text: "replaces host= and, unless the check has sni=, the TLS server name" + textOverride, Example: "check-host=origin",
	},
	{
		Record: site, Tag: "check-path", Values: "[CHECK:]PATH", Repeats: true,
		Text: "replaces path=" + textOverride, Example: "check-path=/ready",
	},
	{Record: site, Tag: "must", Values: "TAG[,TAG...]", Text: textMust, Example: "must=net"},

	versionDoc(node),
	{
		Record: node, Tag: "addr", Values: "ADDRESS", Repeats: true,
		Text: "an address of the machine, as returned in answers; all its addresses share one health state. " +
			"A node has either addr= or target=", Example: "addr=192.0.2.10",
	},
	{
		Record: node, Tag: "target", Values: "NAME", Text: "the host that the node stands for, in pool= or as the target of an ALIAS",
		Example: "target=shop.cdn-a.example.",
	},
	{
		Record: node, Tag: "probe", Values: "ADDRESS", Repeats: true, Default: "each addr=, all of which must answer",
		Text:    "the address of a real server behind the node's virtual address; it is probed only if probe-allow lists it",
		Example: "probe=192.0.2.201",
	},
	{
		Record: node, Tag: "need", Values: "NUMBER from 1 to the number of probe= tags", Default: "1",
		Text: "how many of the probe= addresses must answer for the node to be up; if no node is up, one is enough", Example: "need=1",
	},
	{
		Record: node, Tag: "probe-addr", Values: "yes|no", Default: "no, with a warning",
		Text: "with probe=, whether the virtual address must pass the checks too, so that a dead balancer is noticed; " +
			"agent and file checks are exempt", Example: "probe-addr=yes",
	},
	{
		Record: node, Tag: "weight", Values: "NUMBER from 0 to 65535", Default: "1",
		Text: "the weight for pick=weighted, unless the _steer record overrides it; " +
			"weight 0 is used only when nothing with a higher weight is left", Example: "weight=3",
	},
	{
		Record: node, Tag: "site", Values: "SITE", Default: "the site whose net= matches",
		Text: "the site that the node belongs to", Example: "site=lon",
	},
	{Record: node, Tag: "drain", Values: "yes|no", Default: "no", Text: textDrain, Example: "drain=yes"},
	{Record: node, Tag: "capacity", Values: "NUMBER of answers per second", Text: textCapacity, Example: "capacity=900"},
	{Record: node, Tag: "fleet-capacity", Values: "NUMBER of answers per second", Text: textFleetCap, Example: "fleet-capacity=2700"},
	{
		Record: node, Tag: "check-port", Values: "[CHECK:]NUMBER from 1 to 65535", Repeats: true,
		Text: "replaces port=" + textOverride, Example: "check-port=web:8443",
	},
	{
		Record: node, Tag: "check-host", Values: "[CHECK:]NAME", Repeats: true,
		Text: "replaces host= and, unless the check has sni=, the TLS server name" + textOverride, Example: "check-host=origin",
	},
	{
		Record: node, Tag: "check-path", Values: "[CHECK:]PATH", Repeats: true,
		Text: "replaces path=" + textOverride, Example: "check-path=/ready",
	},
	{Record: node, Tag: "must", Values: "TAG[,TAG...]", Text: textMust, Example: "must=addr"},

	versionDoc(check),
	{Record: check, Tag: "type", Values: strings.Join(typeNames(), "|"), Required: true, Text: "the probe protocol", Example: "type=http"},
	{Record: check, Tag: "port", Values: "NUMBER from 1 to 65535", Default: portsText(), Text: "the port to probe", Example: "port=8080"},
	{
		Record: check, Tag: "every", Values: "DURATION from 200ms to 1d", Default: "10s",
		Text: "the interval between probes", Example: "every=5s",
	},
	{
		Record: check, Tag: "timeout", Values: "DURATION from 10ms to every=", Default: "2s, or every= if that is less",
		Text: "how long one probe may take", Example: "timeout=2s",
	},
	{
		Record: check, Tag: "fall", Values: "NUMBER from 1 to 100", Default: "3",
		Text: "consecutive failures before a node is marked down", Example: "fall=3",
	},
	{
		Record: check, Tag: "rise", Values: "NUMBER from 1 to 100", Default: "2",
		Text: "consecutive successes before a node is marked up", Example: "rise=2",
	},
	{
		Record: check, Tag: "hold", Values: "yes|no", Default: "no",
		Text: "keeps the connection open between probes, so a disconnect is detected immediately", Example: "hold=yes",
	},
	{
		Record: check, Tag: "path", Values: "PATH and optional query string, starting with /",
		Default: "/", Text: "the request path", Example: "path=/healthz",
	},
	{
		Record: check, Tag: "host", Values: "NAME", Default: "the address that is probed",
		Text: "the HTTP Host header or gRPC authority, also used as the TLS server name", Example: "host=www",
	},
	{Record: check, Tag: "method", Values: "GET|HEAD", Default: "GET", Text: "the request's method", Example: "method=HEAD"},
	{
		Record: check, Tag: "status", Values: "CODE|CODE-CODE[,...]", Default: "200-299",
		Text: "the status codes that count as success; redirects are not followed", Example: "status=200-299,404",
	},
	{
		Record: check, Tag: "body", Values: "TEXT of at most 255 bytes",
		Text: "exact text that must appear in the first 256 KiB of the body", Example: "body=ready",
	},
	{
		Record: check, Tag: "header", Values: "NAME: VALUE", Repeats: true,
		Text: "a request header; put secret ones in geodns.yaml, and name the entry in use=", Example: "header=X-Probe: 1",
	},
	{Record: check, Tag: "http2", Values: "yes|no", Default: "no", Text: "the server must support HTTP/2", Example: "http2=yes"},
	{
		Record: check, Tag: "tls", Values: "no|yes|starttls (" + namesWhere(protocol.startsTLS) + ")", Default: "no",
		Text: "use implicit TLS or STARTTLS; for HTTP over TLS, use type=https", Example: "tls=yes",
	},
	{
		Record: check, Tag: "sni", Values: "NAME", Default: "host=",
		Text: "the TLS server name, also used to verify the certificate", Example: "sni=www",
	},
	{
		Record: check, Tag: "verify", Values: "yes|no", Default: "no",
		Text:    "the certificate must be valid for the name and issued by a CA that the system trusts, or by the one in use=",
		Example: "verify=yes",
	},
	{
		Record: check, Tag: "cert-days", Values: "NUMBER from 1 to 3650",
		Text: "the certificate and its chain must be valid for at least this many more days", Example: "cert-days=7",
	},
	{
		Record: check, Tag: "send", Values: "TEXT of at most 255 bytes",
		Text:    "one line to send after connecting; CR LF is added. An address in probe-allow gets it only if probe-send lists it",
		Example: "send=PING",
	},
	{
		Record: check, Tag: "expect", Values: "TEXT of at most 255 bytes",
		Text: "exact text that must appear in the server's first line (smtp: its greeting)", Example: "expect=ESMTP",
	},
	{
		Record: check, Tag: "helo", Values: "NAME", Default: "the server's own name",
		Text: "the hostname to send in EHLO", Example: "helo=ns1",
	},
	{Record: check, Tag: "name", Values: "NAME", Default: "the apex of the zone", Text: "the query name", Example: "name=www"},
	{
		Record: check, Tag: "qtype", Values: "A|AAAA|CNAME|MX|NS|PTR|SOA|SRV|TXT or TYPE and a number",
		Default: "SOA", Text: "the query type", Example: "qtype=A",
	},
	{
		Record: check, Tag: "rcode", Values: "NOERROR|NXDOMAIN|REFUSED|SERVFAIL", Default: "NOERROR",
		Text: "the response code that counts as success", Example: "rcode=NXDOMAIN",
	},
	{
		Record: check, Tag: "answer", Values: "RDATA in zone file format", Repeats: true,
		Text: "a record that must be in the answer; a single-label name is relative to the zone", Example: "answer=192.0.2.10",
	},
	{Record: check, Tag: "transport", Values: "udp|tcp", Default: "udp", Text: "the transport for the query", Example: "transport=tcp"},
	{
		Record: check, Tag: "use", Values: "NAME",
		Text: "the entry in the checks section of geodns.yaml that defines the command, " +
			"file or login (required for those types), or a private CA and secret headers", Example: "use=app",
	},
	{
		Record: check, Tag: "role", Values: "any|writable|replica", Default: "any",
		Text: "the required database role; with writable, only a node that reports being writable is eligible", Example: "role=writable",
	},
	{Record: check, Tag: "lag", Values: "DURATION from 1s to 1d", Text: "the maximum replication lag", Example: "lag=10s"},
	{
		Record: check, Tag: "service", Values: "TEXT of at most 255 bytes", Default: "the whole server",
		Text: "the service to check", Example: "service=app.Api",
	},
	{
		Record: check, Tag: "flaky", Values: "report|out|FAILURES/RESET/RECOVER", Default: "report",
		Text: "what happens to a node that fails many probes, but too few in a row for fall=. With out, it is also left out " +
			"while better nodes can take its clients. Numbers do the same with other thresholds than 8/9/30", Example: "flaky=out",
	},
	{
		Record: check, Tag: "vote", Values: "yes|no", Default: "yes",
		Text: "lets the name servers of a fleet vote on the result; " +
			"use no if an address means different nodes to them, as with anycast or reused private addresses", Example: "vote=no",
	},
	{Record: check, Tag: "must", Values: "TAG[,TAG...]", Text: textMust, Example: "must=type"},

	versionDoc(siteMap),
	{
		Record: siteMap, Tag: "order", Values: "SITE[+SITE...][,...]", Required: true,
		Text:    "the sites for the clients that this record matches, best first; a+b is one step of both. Other sites follow by route",
		Example: "order=ams,sfo+dfw",
	},
	{
		Record: siteMap, Tag: "only", Values: "yes|no", Default: "no",
		Text: "sites that order= leaves out are never used for these clients", Example: "only=yes",
	},
	{
		Record: siteMap, Tag: "net", Values: "PREFIX", Repeats: true,
		Text: "matches the clients in this network; the longest prefix wins. The selectors are listed in order of precedence, " +
			"and a record without any matches all other clients", Example: "net=198.51.100.0/24",
	},
	{
		Record: siteMap, Tag: "asn", Values: "NUMBER from 1 to 4294967295", Repeats: true,
		Text: "matches the clients in this autonomous system", Example: "asn=64500",
	},
	{
		Record: siteMap, Tag: "subdivision", Values: "ISO 3166-2", Repeats: true,
		Text: "matches the clients in this subdivision", Example: "subdivision=US-CA",
	},
	{
		Record: siteMap, Tag: "country", Values: "ISO 3166-1 alpha-2", Repeats: true,
		Text: "matches the clients in this country", Example: "country=US",
	},
	{
		Record: siteMap, Tag: "group", Values: "EU|EEA", Repeats: true,
		Text: "matches the clients in the member states, including their outermost regions; EU wins over EEA", Example: "group=EU",
	},
	{
		Record: siteMap, Tag: "continent", Values: "AF|AN|AS|EU|NA|OC|SA", Repeats: true,
		Text: "matches the clients on this continent", Example: "continent=EU",
	},
	{Record: siteMap, Tag: "must", Values: "TAG[,TAG...]", Text: textMust, Example: "must=order"},

	versionDoc(steer),
	{
		Record: steer, Tag: "type", Values: "A|AAAA|MX|SRV[,...]", Default: "A,AAAA",
		Text: "the types to steer; MX and SRV are only filtered: a record whose target has no live address is left out. " +
			"The address hints of HTTPS and SVCB records follow A and AAAA automatically", Example: "type=MX",
	},
	{
		Record: steer, Tag: "policy", Values: strings.Join(policyWords(), "|"), Default: "all",
		Text: "which sites serve a client", Example: "policy=nearest",
	},
	{
		Record: steer, Tag: "order", Values: "SITE|NODE|ADDRESS[,...]",
		Text: "the failover's steps, in order of preference; a+b is one step of both", Example: "order=lon,nyc",
	},
	{
		Record: steer, Tag: "failback", Values: "auto|manual|DURATION from 1s to 30d", Default: "auto",
		Text:    "when to fail back to a preferred step: immediately, on command, or after the step has been up for this long",
		Example: "failback=10m",
	},
	{
		Record: steer, Tag: "lead", Values: "primary|self", Default: "primary",
		Text: "with failback=manual, whether a secondary that cannot reach its primary keeps the active step " +
			"(primary) or fails over based on its own probes (self)", Example: "lead=self",
	},
	{
		Record: steer, Tag: "default", Values: "SITE", Default: "all sites",
		Text: "the site for clients whose location is unknown, with policy=nearest", Example: "default=lon",
	},
	{
		Record: steer, Tag: "map", Values: "MAP",
		Text: "the map that orders the sites for each client, instead of the sites' own tags, with policy=nearest", Example: "map=world",
	},
	{
		Record: steer, Tag: "country", Values: "ISO 3166-1 alpha-2:SITE", Repeats: true,
		Text: "sends clients in a country to a site, overriding the _site records and the map", Example: "country=CN:tarpit",
	},
	{
		Record: steer, Tag: "check", Values: "CHECK[,CHECK...]",
		Text: "the health checks to run; a node must pass all of them", Example: "check=web",
	},
	{
		Record: steer, Tag: "floor", Values: "PERCENT% from 1 to 100, or NUMBER",
		Text: "the minimum number of live records, per address family, for a site to count as up", Example: "floor=50%",
	},
	{
		Record: steer, Tag: "empty", Values: "all|none|hold|ADDRESS[,ADDRESS]|NAME", Default: "all; hold with policy=failover",
		Text:    "the answer when nothing is live: all records, NODATA, the previous answer, or a fallback address or host",
		Example: "empty=192.0.2.99",
	},
	{
		Record: steer, Tag: "pick", Values: "rotate|weighted|sticky", Default: "rotate",
		Text: "which live records are returned when answers= leaves some out", Example: "pick=sticky",
	},
	{
		Record: steer, Tag: "weight", Values: "NUMBER from 0 to 65535@SITE|NODE|ADDRESS", Repeats: true, Default: "the nodes' own weights",
		Text: "the weight of a whole site, a node or an address, for pick=weighted; " +
			"weight 0 is used only when nothing with a higher weight is left", Example: "weight=3@lon",
	},
	{
		Record: steer, Tag: "answers", Values: "NUMBER from 1 to 65535", Default: "all",
		Text: "the maximum number of records in an answer; for MX and SRV, of each priority", Example: "answers=2",
	},
	{
		Record: steer, Tag: "backup", Values: "forwards|delivers", Default: "delivers, with a warning",
		Text: "with type=MX, what the hosts of worse priorities do with mail. If they forward it to a better MX, " +
			"a better priority never loses its last record", Example: "backup=forwards",
	},
	{
		Record: steer, Tag: "cname", Values: "SITE:NAME", Repeats: true,
		Text: "the CNAME target for a site; the owner's ordinary CNAME is the default", Example: "cname=lon:a.cdn.example.",
	},
	{
		Record: steer, Tag: "pool", Values: "NODE[,NODE...]", Text: "nodes with target=; the answer is a CNAME to one of them",
		Example: "pool=cdn1,cdn2",
	},
	{
		Record: steer, Tag: "ttl", Values: "SECONDS-SECONDS, or SECONDS", Default: "the zone's TTLs",
		Text: "the TTL of answers: the first value applies while health is changing, the second while it is stable", Example: "ttl=30-300",
	},
	{
		Record: steer, Tag: "ramp", Values: "DURATION from 1s to 1d",
		Text: "how long a recovered site takes to regain its full share of traffic", Example: "ramp=5m",
	},
	{
		Record: steer, Tag: "with", Values: "ZONE, always absolute",
		Text:    "another zone served here that provides the sites, checks, nodes and maps missing from this zone",
		Example: "with=infra.example",
	},
	{Record: steer, Tag: "must", Values: "TAG[,TAG...]", Text: textMust, Example: "must=policy"},

	versionDoc(state),
	{Record: state, Tag: "drain", Values: "yes (the value may be omitted)", Bare: true, Text: textDrain, Example: "drain"},
	{
		Record: state, Tag: "from", Values: "TIME as in RFC 3339, whole seconds", Default: "now",
		Text: "when the drain begins", Example: "from=2026-11-20T02:00:00Z",
	},
	{
		Record: state, Tag: "until", Values: "TIME as in RFC 3339, whole seconds", Default: "never",
		Text: "when the drain ends", Example: "until=2026-11-20T14:00:00Z",
	},
	{
		Record: state, Tag: "immediate", Values: "yes|no", Default: "no",
		Text: "the drain was not scheduled, so it also applies on a server whose clock is before from=", Example: "immediate=yes",
	},
	{
		Record: state, Tag: "name", Values: "NAME", Default: "all names",
		Text: "limits the drain to this steered name; must= lists it, so that older releases ignore the drain", Example: "name=www",
	},
	{
		Record: state, Tag: "token", Values: "TEXT of at most 255 bytes",
		Text: "the name of the API token that set the drain", Example: "token=deploy",
	},
	{Record: state, Tag: "active", Values: "SITE|NODE|ADDRESS", Text: "the active failover step", Example: "active=lon"},
	{
		Record: state, Tag: "type", Values: "A|AAAA", Default: "all types",
		Text: "selects the failover if the name has separate ones for A and AAAA", Example: "type=AAAA",
	},
	{
		Record: state, Tag: "commands", Values: "N", Default: "0",
		Text: "the number of operator commands so far; the higher count wins", Example: "commands=2",
	},
	{
		Record: state, Tag: "turns", Values: "N", Default: "0",
		Text: "the number of automatic switches since the last command; the higher count wins if commands= is equal", Example: "turns=1",
	},
	{
		Record: state, Tag: "force", Values: "yes|no", Default: "no",
		Text: "the step was forced; automatic failover is suspended until that step is up", Example: "force=yes",
	},
	{
		Record: state, Tag: "by", Values: "TEXT of at most 255 bytes",
		Text: "the name server that chose the failover step", Example: "by=ns2",
	},
	{
		Record: state, Tag: "since", Values: "TIME as in RFC 3339, whole seconds",
		Text: "when the failover step was chosen; for display only", Example: "since=2026-11-20T02:00:00Z",
	},
	{Record: state, Tag: "reason", Values: "TEXT of at most 255 bytes", Text: "a note for operators", Example: "reason=new switch"},
	{Record: state, Tag: "must", Values: "TAG[,TAG...]", Text: textMust, Example: "must=drain"},
}
