package steertxt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// CheckType is a probe protocol, as given in type=.
type CheckType string

// Supported check types.
const (
	CheckTCP      CheckType = "tcp"
	CheckHTTP     CheckType = "http"
	CheckHTTPS    CheckType = "https"
	CheckSMTP     CheckType = "smtp"
	CheckIMAP     CheckType = "imap"
	CheckPOP3     CheckType = "pop3"
	CheckDNS      CheckType = "dns"
	CheckICMP     CheckType = "icmp"
	CheckMySQL    CheckType = "mysql"
	CheckPostgres CheckType = "postgres"
	CheckGRPC     CheckType = "grpc"
	CheckExec     CheckType = "exec"
	CheckAgent    CheckType = "agent"
	CheckFile     CheckType = "file"
)

// Prober has one method per probe protocol and is implemented in internal/health/probe. Each method
// returns a description of the result on success, or an error.
type Prober interface {
	TCP() (string, error)
	HTTP() (string, error) // also used for https
	SMTP() (string, error)
	IMAP() (string, error)
	POP3() (string, error)
	DNS() (string, error)
	ICMP() (string, error)
	MySQL() (string, error)
	Postgres() (string, error)
	GRPC() (string, error)
	Exec() (string, error)
	Agent() (string, error)
	File() (string, error)
}

// protocol holds the properties of one check type.
type protocol struct {
	name  CheckType
	probe func(Prober) (string, error)
	// port is the default port, and securePort is the default with implicit TLS. Zero means that
	// port= is required if the type accepts it.
	port, securePort uint16
	packets          int // approximate packets per successful probe, excluding TLS
	class            class
	traits           trait
	tags             string // type-specific tags
}

// trait is a set of properties that only some check types have.
type trait uint8

const (
	datagrams  trait = 1 << iota // uses datagrams, unless transport=tcp is set
	startTLS                     // accepts tls=starttls
	needsEntry                   // requires use=
)

// protocols lists the check types in documentation order.
var protocols = []protocol{
	{CheckTCP, Prober.TCP, 0, 0, 2, portClass, 0, "port hold tls sni verify cert-days send expect use flaky vote"},
	{CheckHTTP, Prober.HTTP, 80, 0, 4, webClass, 0, "port hold path host method status body header use flaky vote"},
	{
		CheckHTTPS, Prober.HTTP, 0, 443, 4, webClass, 0,
		"port hold path host method status body header http2 sni verify cert-days use flaky vote",
	},
	{CheckSMTP, Prober.SMTP, 25, 465, 6, mailClass, startTLS, "port hold tls sni verify cert-days expect helo mail use flaky vote"},
	{CheckIMAP, Prober.IMAP, 143, 993, 4, mailClass, startTLS, "port hold tls sni verify cert-days expect use flaky vote"},
	{CheckPOP3, Prober.POP3, 110, 995, 4, mailClass, startTLS, "port hold tls sni verify cert-days expect use flaky vote"},
	{CheckDNS, Prober.DNS, 53, 0, 2, datagramClass, datagrams, "port name qtype rcode answer transport flaky vote"},
	{CheckICMP, Prober.ICMP, 0, 0, 2, datagramClass, datagrams, "flaky vote"},
	{CheckMySQL, Prober.MySQL, 3306, 0, 6, stateClass, needsEntry, "port hold use role lag flaky vote"},
	{CheckPostgres, Prober.Postgres, 5432, 0, 6, stateClass, needsEntry, "port hold use role lag flaky vote"},
	{CheckGRPC, Prober.GRPC, 0, 0, 6, webClass, 0, "port hold host tls sni verify cert-days service use flaky vote"},
	{CheckExec, Prober.Exec, 0, 0, 0, programClass, needsEntry, "use flaky vote"},
	{CheckAgent, Prober.Agent, 0, 0, 4, stateClass, 0, "port"},
	{CheckFile, Prober.File, 0, 0, 0, stateClass, needsEntry, "use"},
}

func (p protocol) startsTLS() bool { return p.traits&startTLS != 0 }
func (p protocol) needsPort() bool { return p.port == 0 && p.securePort == 0 && p.name.Knows("port") }

// portsText lists the default ports for the documentation of port=.
func portsText() string {
	var list []string
	for _, p := range protocols {
		if p.port != 0 && p.securePort != 0 {
			list = append(list, fmt.Sprintf("%s %d (%d with tls=yes)", p.name, p.port, p.securePort))
		} else if port := cmp.Or(p.port, p.securePort); port != 0 {
			list = append(list, fmt.Sprintf("%s %d", p.name, port))
		}
	}
	return strings.Join(list, ", ") + "; required for " + namesWhere(protocol.needsPort)
}

// namesWhere lists the check types that match, as in "smtp, imap and pop3".
func namesWhere(match func(protocol) bool) string {
	names := slices.DeleteFunc(typeNames(), func(name string) bool { return !match(CheckType(name).protocol()) })
	return humanize.Join(names, "and")
}

// protocol returns the properties of t, or the zero value for an unknown type.
func (t CheckType) protocol() (p protocol) {
	if i := slices.IndexFunc(protocols, func(p protocol) bool { return p.name == t }); i >= 0 {
		p = protocols[i]
	}
	return p
}

// Probe calls the method of p for this check type.
func (t CheckType) Probe(p Prober) (string, error) { return t.protocol().probe(p) }

// Knows reports whether this check type accepts a type-specific tag.
func (t CheckType) Knows(tag string) bool {
	for known := range strings.SplitSeq(t.protocol().tags, " ") {
		if known == tag {
			return true
		}
	}
	return false
}

// NeedsEntry reports whether this check type requires use=. Others may have it for a CA or headers.
func (t CheckType) NeedsEntry() bool { return t.protocol().traits&needsEntry != 0 }

// typesWith returns the check types that accept a tag, or nil if all do.
func typesWith(tag string) (out []CheckType) {
	for _, p := range protocols {
		if p.name.Knows(tag) {
			out = append(out, p.name)
		}
	}
	return out
}

// typeNames returns the valid values of type=.
func typeNames() []string {
	return lists.Map(protocols, func(p protocol) string { return string(p.name) })
}

// ReportsState reports whether the check reads what an agent or a file says about a node, instead of
// using the node's service.
func (t CheckType) ReportsState() bool { return t == CheckAgent || t == CheckFile }

// IsMail reports whether the check speaks a mail protocol.
func (t CheckType) IsMail() bool { return t.protocol().class == mailClass }

// ListensLate reports whether a probe of this type can keep listening after its timeout.
func (t CheckType) ListensLate() bool {
	return t == CheckHTTP || t == CheckHTTPS || t == CheckTCP || t.IsMail()
}
