package steertxt

import (
	"strings"
	"testing"

	"geodns/internal/base/lists"
)

func TestCheckProblems(t *testing.T) {
	testProblems(t, Origin{Apex: apex}, []problemCase{
		{
			`v=check2`,
			`0 type: the _check record has no type=; add type=http (values: ` + strings.Join(typeNames(), "|") + `)`,
		},
		{
			`v=check2; port=80`,
			`0 type: the _check record has no type=; add type=http (values: ` + strings.Join(typeNames(), "|") + `)`,
		},
		{
			`v=check2; type=ftp`,
			`15 type: type="ftp" is not a valid value; valid values are ` + strings.Join(typeNames(), ", "),
		},
		{
			`v=check2; type=htp`,
			`15 type: type="htp" is not a valid value; did you mean http? Valid values are ` + strings.Join(typeNames(), ", "),
		},
		{
			`v=check2; type=icmp; port=80`,
			`21 port: port= does not apply to type=icmp; remove the tag, which is valid only for ` + listTypes("port"),
		},
		{
			`v=check2; type=tcp`,
			`10 port: type=tcp requires port=; add the port to probe`,
		},
		{
			`v=check2; type=grpc`,
			`10 port: type=grpc requires port=; add the port to probe`,
		},
		{
			`v=check2; type=agent`,
			`10 port: type=agent requires port=; add the port to probe`,
		},
		{
			`v=check2; type=tcp; port=0`,
			`25 port: port="0" is not a number from 1 to 65535; use a whole number, without a sign or unit`,
		},
		{
			`v=check2; type=tcp; port=65536`,
			`25 port: port="65536" is not a number from 1 to 65535; use a whole number, without a sign or unit`,
		},
		{
			`v=check2; type=http; every=5`,
			`27 every: every="5" is not a valid duration; add the unit, as in every=5s`,
		},
		{
			`v=check2; type=http; every=fast`,
			`27 every: every="fast" is not a valid duration; use a whole number with a unit, such as 200ms, 5s, 1m, 2h or 1d`,
		},
		{
			`v=check2; type=http; every=1.5s`,
			`27 every: every="1.5s" is not a valid duration; use a whole number with a unit, such as 200ms, 5s, 1m, 2h or 1d`,
		},
		{
			`v=check2; type=http; every=100ms`,
			`27 every: every=100ms is outside the range 200ms to 1d; choose a duration in this range`,
		},
		{
			`v=check2; type=http; every=2d`,
			`27 every: every=2d is outside the range 200ms to 1d; choose a duration in this range`,
		},
		{
			`v=check2; type=http; timeout=1ms`,
			`29 timeout: timeout=1ms is outside the range 10ms to 1d; choose a duration in this range`,
		},
		{
			`v=check2; type=http; fall=0`,
			`26 fall: fall="0" is not a number from 1 to 100; use a whole number, without a sign or unit`,
		},
		{
			`v=check2; type=http; rise=101`,
			`26 rise: rise="101" is not a number from 1 to 100; use a whole number, without a sign or unit`,
		},
		{
			`v=check2; type=dns; hold=yes`,
			`20 hold: hold= does not apply to type=dns; remove the tag, which is valid only for ` + listTypes("hold"),
		},
		{
			`v=check2; type=http; path=healthz`,
			`26 path: path="healthz" does not begin with /; specify only the path, without a scheme or host`,
		},
		{
			`v=check2; type=http; path=/a b`,
			`26 path: path="/a b" contains a character that is not allowed in a URL path; percent-encode spaces and non-ASCII characters (such as %20), and remove any # fragment`,
		},
		{
			`v=check2; type=http; path=/a;b=c`,
			`29 b: unknown tag b= in _check records; remove the tag (a ";" in a value must be escaped as %3B); valid tags are v, type, port, every, timeout, fall, rise, hold, path, host, method, status, body, header, http2, tls, sni, verify, cert-days, send, expect, helo, mail, name, qtype, rcode, answer, transport, use, role, lag, service, flaky, vote, must`,
		},
		{
			`v=check2; type=http; path=/a#b`,
			`26 path: path="/a#b" contains a character that is not allowed in a URL path; percent-encode spaces and non-ASCII characters (such as %20), and remove any # fragment`,
		},
		{
			`v=check2; type=http; path=/` + strings.Repeat("x", 1024),
			`26 path: path= is too long (1025 bytes); shorten it to at most 1024 bytes`,
		},
		{
			`v=check2; type=http; host=www.cluster.example`,
			`warning 26 host: "www.cluster.example" is relative to the apex because it has no trailing dot; use www.cluster.example. if you meant an absolute name`,
		},
		{
			`v=check2; type=http; host=192.0.2.1`,
			`26 host: "192.0.2.1" is not a valid hostname; specify a hostname without a port, or remove the tag to use the probed address`,
		},
		{
			`v=check2; type=http; host=www:8080`,
			`26 host: "www:8080" is not a valid hostname; specify a hostname without a port, or remove the tag to use the probed address`,
		},
		{
			`v=check2; type=http; host=w!w`,
			`26 host: "w!w" is not a valid hostname; use only letters, digits, hyphens and underscores`,
		},
		{
			`v=check2; type=http; host=w w`,
			`26 host: "w w" is not a valid domain name: spaces and non-ASCII characters are not allowed; use a relative name (www) or an absolute name with a trailing dot (www.example.)`,
		},
		{
			`v=check2; type=http; method=POST`,
			`28 method: method="POST" is not a valid value; valid values are GET, HEAD`,
		},
		{
			`v=check2; type=http; status=20x`,
			`28 status: "20x" is not a valid HTTP status code; use a code from 100 to 599, or a range, as in status=200-299,404`,
		},
		{
			`v=check2; type=http; status=200-`,
			`28 status: "200-" is not a valid HTTP status code; use a code from 100 to 599, or a range, as in status=200-299,404`,
		},
		{
			`v=check2; type=http; status=200,600`,
			`32 status: "600" is not a valid HTTP status code; use a code from 100 to 599, or a range, as in status=200-299,404`,
		},
		{
			`v=check2; type=http; status=299-200`,
			`28 status: the range 299-200 is empty; put the lower code first`,
		},
		{
			`v=check2; type=http; body=ok; method=HEAD`,
			`26 body: body= cannot be combined with method=HEAD, whose responses have no body; remove body=, or use method=GET`,
		},
		{
			`v=check2; type=http; http2=yes`,
			`21 http2: http2= does not apply to type=http; remove the tag, which is valid only for https`,
		},
		{
			`v=check2; type=http; tls=yes`,
			`21 tls: tls= does not apply to type=http; remove the tag, which is valid only for ` + listTypes("tls"),
		},
		{
			`v=check2; type=tcp; port=1; tls=starttls`,
			`32 tls: tls="starttls" is not a valid value; valid values are no, yes`,
		},
		{
			`v=check2; type=smtp; sni=mx1`,
			`21 sni: sni= requires TLS; add tls=yes, or remove sni=`,
		},
		{
			`v=check2; type=smtp; tls=no; verify=yes`,
			`29 verify: verify= requires TLS; add tls=yes, or remove verify=`,
		},
		{
			`v=check2; type=dns; name=a..b`,
			`25 name: "a..b" is not a valid domain name: a label is empty; use a relative name (www) or an absolute name with a trailing dot (www.example.)`,
		},
		{
			`v=check2; type=dns; qtype=ANY`,
			`26 qtype: "ANY" is not a valid query type; use A, AAAA, CNAME, MX, NS, PTR, SOA, SRV or TXT, or TYPE followed by a number, as in TYPE257`,
		},
		{
			`v=check2; type=dns; qtype=TYPE255`,
			`26 qtype: "TYPE255" is not a valid query type; use A, AAAA, CNAME, MX, NS, PTR, SOA, SRV or TXT, or TYPE followed by a number, as in TYPE257`,
		},
		{
			`v=check2; type=dns; rcode=YES`,
			`26 rcode: rcode="YES" is not a valid value; valid values are NOERROR, NXDOMAIN, REFUSED, SERVFAIL`,
		},
		{
			`v=check2; type=dns; qtype=A; answer=www`,
			`36 answer: answer="www" is not an IPv4 address, which qtype=A requires; correct the address or qtype=`,
		},
		{
			`v=check2; type=dns; qtype=AAAA; answer=192.0.2.1`,
			`39 answer: answer="192.0.2.1" is not an IPv6 address, which qtype=AAAA requires; correct the address or qtype=`,
		},
		{
			`v=check2; type=dns; rcode=NXDOMAIN; answer=x`,
			`36 answer: answer= requires rcode=NOERROR; remove either answer= or rcode=`,
		},
		{
			`v=check2; type=dns; answer=x; answer=x`,
			`37 answer: answer="x" appears twice; remove the duplicate`,
		},
		{
			`v=check2; type=dns; transport=tls`,
			`30 transport: transport="tls" is not a valid value; valid values are udp, tcp`,
		},
		{
			`v=check2; type=mysql`,
			`10 use: type=mysql requires use=; set use= to the entry in the checks section of geodns.yaml that defines the command, file or credentials`,
		},
		{
			`v=check2; type=exec; use=/bin/sh`,
			`25 use: use="/bin/sh" is not a valid entry name; use only letters, digits, hyphens, underscores and dots; define the entry in the checks section of geodns.yaml`,
		},
		{
			`v=check2; type=mysql; use=app; role=writer`,
			`36 role: role="writer" is not a valid value; valid values are any, writable, replica`,
		},
		{
			`v=check2; type=mysql; use=app; role=writable; lag=5s`,
			`50 lag: lag= cannot be combined with role=writable; remove lag=, which applies only to replicas`,
		},
		{
			`v=check2; type=postgres; use=app; lag=1ms`,
			`38 lag: lag=1ms is outside the range 1s to 1d; choose a duration in this range`,
		},
		{
			`v=check2; type=tcp; port=80; every=200ms; timeout=150ms; fall=2`,
			`warning 35 every: at 1% packet loss, every=200ms with fall=2 would mark a healthy node down about 172 times a day; set fall=4, or raise timeout= above 1s so that TCP can retransmit a lost packet`,
		},
		{
			`v=check2; type=icmp; every=1s; fall=1`,
			`warning 27 every: at 1% packet loss, every=1s with fall=1 would mark a healthy node down about 1720 times a day; set fall=3`,
		},
		{
			`v=check2; type=http; every=5s; timeout=1s; fall=1`,
			`warning 27 every: at 1% packet loss, every=5s with fall=1 would mark a healthy node down about 681 times a day; set fall=4`,
		},
	})
}

// listTypes returns the check types that accept a tag. The inventory in cmd/geodns pins these lists.
func listTypes(tag string) string {
	return strings.Join(lists.Map(typesWith(tag), func(t CheckType) string { return string(t) }), ", ")
}
