package steertxt

import (
	"strings"
	"time"
)

// TimingDoc documents the default timing of some check types.
type TimingDoc struct {
	Types          []CheckType
	Every, Timeout time.Duration
	Fall, Rise     int
}

// Timings returns a version's defaults for every=, timeout=, fall= and rise=. Types with the same defaults share an entry.
func Timings(v Version) (docs []TimingDoc) {
	index := map[timing]int{}
	for _, p := range protocols {
		t := v.defaults().timings[p.class]
		i, seen := index[t]
		if !seen {
			i = len(docs)
			index[t] = i
			docs = append(docs, TimingDoc{Every: t.every, Timeout: t.timeout, Fall: t.fall, Rise: t.rise})
		}
		docs[i].Types = append(docs[i].Types, p.name)
	}
	return docs
}

// defaultByType is the default of the tags that Timings documents.
const defaultByType = "[by type](#defaults-by-type-of-check)"

// checkDocs describes the tags of a _check record.
var checkDocs = []TagDoc{
	versionDoc(check),
	{
		Record: check, Tag: "type", Values: strings.Join(typeNames(), "|"), Required: true,
		Text: "geodns probes the nodes with this protocol", Example: "type=http",
	},
	{
		Record: check, Tag: "port", Values: "NUMBER from 1 to 65535", Default: portsText(),
		Text: "The probe connects to this port", Example: "port=8080",
	},
	{
		Record: check, Tag: "every", Values: "DURATION from 200ms to 1d", Default: defaultByType,
		Text: "Each name server probes each address at this interval. Without the tag, the probes of http and https " +
			"[take turns](health.md#what-probes-cost)",
		Example: "every=5s",
	},
	{
		Record: check, Tag: "timeout", Values: "DURATION from 10ms to 1d", Default: defaultByType,
		Text:    "A probe fails if it takes longer than this. If a probe takes longer than every=, the next probe waits for it",
		Example: "timeout=2s",
	},
	{
		Record: check, Tag: "fall", Values: "NUMBER from 1 to 100", Default: defaultByType,
		Text: "geodns marks a node down after this many failed probes in a row", Example: "fall=3",
	},
	{
		Record: check, Tag: "rise", Values: "NUMBER from 1 to 100", Default: defaultByType,
		Text: "geodns marks a node up after this many good probes in a row", Example: "rise=2",
	},
	{
		Record: check, Tag: "hold", Values: "yes|no", Default: "no",
		Text: "With hold=yes, geodns keeps the connection open between probes, and notices a disconnect at once", Example: "hold=yes",
	},
	{
		Record: check, Tag: "path", Values: "PATH and optional query string, starting with /", Default: "/",
		Text: "The probe requests this path", Example: "path=/healthz",
	},
	{
		Record: check, Tag: "host", Values: "NAME", Default: "[the steered name](health.md#the-host-name), or the MX or SRV host",
		Text: "The probe sends this name as the HTTP Host header or gRPC authority. Without a final dot, the zone's name is " +
			"appended. Required if the steered name is a wildcard",
		Example: "host=www",
	},
	{
		Record: check, Tag: "method", Values: "GET|HEAD", Default: "GET",
		Text: "The probe uses this HTTP method", Example: "method=HEAD",
	},
	{
		Record: check, Tag: "status", Values: "CODE|CODE-CODE[,...]", Default: "200-299",
		Text: "The response must have one of these status codes. The probe [follows redirects](health.md#redirects) on the same " +
			"node, unless you list a 3xx code and no 2xx code",
		Example: "status=200-299,404",
	},
	{
		Record: check, Tag: "body", Values: "TEXT of at most 255 bytes",
		Text: "This exact text must appear in the first 256 KiB of the response body", Example: "body=ready",
	},
	{
		Record: check, Tag: "header", Values: "NAME: VALUE", Repeats: true,
		Text:    "The probe sends this header. Put secret headers into [geodns.yaml](configuration.md#checks) instead",
		Example: "header=X-Probe: 1",
	},
	{
		Record: check, Tag: "http2", Values: "yes|no", Default: "no",
		Text: "With http2=yes, the node must support HTTP/2", Example: "http2=yes",
	},
	{
		Record: check, Tag: "tls", Values: "no|yes|starttls", Default: "no",
		Text: "With tls=starttls, the probe switches to TLS after the greeting (" + namesWhere(protocol.startsTLS) +
			" support this). With tls=yes, the probe uses TLS from the start",
		Example: "tls=yes",
	},
	{
		Record: check, Tag: "sni", Values: "NAME", Default: "the value of host=, or else its default",
		Text: "The probe sends this server name in the TLS handshake", Example: "sni=www",
	},
	{
		Record: check, Tag: "verify", Values: "yes|no", Default: "[the nodes are compared](health.md#certificates)",
		Text: "With verify=yes, the node's certificate must match the name in sni= and come from a trusted CA. To trust a private " +
			"CA, set [ca-file](configuration.md#checksnameca-file) in geodns.yaml. verify=no turns off the comparison, and is " +
			"also valid with type=http",
		Example: "verify=yes",
	},
	{
		Record: check, Tag: "cert-days", Values: "NUMBER from 0 to 3650",
		Default: "[an expired certificate fails](health.md#certificates), except for smtp",
		Text: "The node's certificate chain must be valid for at least this many more days. With cert-days=0, an expired " +
			"certificate passes",
		Example: "cert-days=7",
	},
	{
		Record: check, Tag: "send", Values: "TEXT of at most 255 bytes",
		Text: "The probe sends this line, followed by CR LF. To send the line to an internal address (one that is private, or in " +
			"[probe-allow](configuration.md#probe-allow)), also list the line under [probe-send](configuration.md#probe-send) in " +
			"geodns.yaml",
		Example: "send=PING",
	},
	{
		Record: check, Tag: "expect", Values: "TEXT of at most 255 bytes",
		Text:    "This text must appear in the first line that the node sends, or in any line of an SMTP greeting",
		Example: "expect=ESMTP",
	},
	{
		Record: check, Tag: "helo", Values: "NAME", Example: "helo=ns1",
		Default: "the name server's host name. If that has no domain, its name in a steered zone's NS records, or else its address",
		Text:    "The probe sends this host name in EHLO",
	},
	{
		Record: check, Tag: "mail", Values: "yes|no", Default: "no",
		Text: "After any TLS, the node must reply 250 to `MAIL FROM:<>`. That finds a full queue or a dead mail filter, and sends no mail. " +
			"[Some healthy servers refuse it](health.md#mail-servers-that-greet-but-refuse-mail)",
		Example: "mail=yes",
	},
	{
		Record: check, Tag: "name", Values: "NAME", Default: "the apex of the zone",
		Text: "The probe queries this name", Example: "name=www",
	},
	{
		Record: check, Tag: "qtype", Values: "A|AAAA|CNAME|MX|NS|PTR|SOA|SRV|TXT or TYPE and a number",
		Default: "SOA",
		Text:    "The probe queries this record type", Example: "qtype=A",
	},
	{
		Record: check, Tag: "rcode", Values: "NOERROR|NXDOMAIN|REFUSED|SERVFAIL", Default: "NOERROR",
		Text: "The response must have this code", Example: "rcode=NXDOMAIN",
	},
	{
		Record: check, Tag: "answer", Values: "RDATA in zone file format", Repeats: true,
		Text:    "The answer must contain a record with this data. In the data, a host name without dots is relative to the zone",
		Example: "answer=192.0.2.10",
	},
	{
		Record: check, Tag: "transport", Values: "udp|tcp", Default: "udp",
		Text: "The probe sends its query over this protocol", Example: "transport=tcp",
	},
	{
		Record: check, Tag: "use", Values: "NAME",
		Text: "If a check needs a command, a file path or a secret, put that setting in geodns.yaml, under " +
			"[checks](configuration.md#checks). With use=app, the check uses the entry named `app` there. " +
			"The types exec, file, mysql and postgres require this tag",
		Example: "use=app",
	},
	{
		Record: check, Tag: "role", Values: "any|writable|replica", Default: "any",
		Text:    "With role=writable, a database gets clients only if it accepts writes. With role=replica, it must be read-only",
		Example: "role=writable",
	},
	{
		Record: check, Tag: "lag", Values: "DURATION from 1s to 1d",
		Text: "A replica's replication lag must not exceed this time", Example: "lag=10s",
	},
	{
		Record: check, Tag: "service", Values: "TEXT of at most 255 bytes", Default: "the whole server",
		Text: "The probe asks for the health of this gRPC service", Example: "service=app.Api",
	},
	{
		Record: check, Tag: "flaky", Values: "report|out|FAILURES/RESET/RECOVER", Default: "out",
		Text: "A node is flaky if it fails many probes, but not in a row. flaky=out leaves the node out of answers. flaky=report " +
			"only warns about the node. Three numbers, as in flaky=6/9/60, work like flaky=out with [your own " +
			"thresholds](health.md#nodes-that-half-fail) instead of the default 8/9/30",
		Example: "flaky=out",
	},
	{
		Record: check, Tag: "vote", Values: "yes|no", Default: "yes",
		Text: "By default, your name servers [vote](fleet.md#the-vote) on whether a node is up. Write vote=no if the node has an " +
			"anycast address, because the name servers' probes might reach different machines",
		Example: "vote=no",
	},
	{Record: check, Tag: "must", Values: "TAG[,TAG...]", Text: textMust, Example: "must=type"},
}
