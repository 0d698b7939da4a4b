package steertxt

import (
	"net/netip"
	"time"

	"geodns/internal/dns/wire"
)

// Origin is the context for parsing a record.
type Origin struct {
	// Apex is the zone's apex in wire form, or empty for the root. Names without a trailing dot are
	// relative to it.
	Apex []byte
	// Lenient turns unknown tags into warnings unless must= lists them. It is set for records from
	// transfers, which may come from a newer primary. Files and dynamic updates are parsed strictly.
	Lenient bool
}

// Problem is an error or warning about a record.
type Problem struct {
	// At is the offset of the tag, or of its value if the value is at fault. It is never past the
	// end of the text.
	At int
	// Tag is the lower-case key, or "" if the problem concerns the whole record.
	Tag string
	// Rule is one of the Rule constants.
	Rule string
	// Text describes the problem and Remedy the fix. They form one sentence without a full stop.
	Text, Remedy string
	// Warning is set if the record is still usable.
	Warning bool
}

// Values of Problem.Rule, with warnings last. They must not change, because users suppress warnings
// by these IDs.
const (
	RuleVersion    = "steer-version"     // v= is missing or of the wrong kind
	RuleUnknownTag = "steer-unknown-tag" // a warning in lenient mode
	RuleTwice      = "steer-twice"       // a duplicate tag or value
	RuleMissing    = "steer-missing-tag" // a missing tag or value
	RuleValue      = "steer-value"       // an invalid value
	RuleTogether   = "steer-tags"        // conflicting tags

	RuleFinalDot   = "steer-final-dot"    // a name that may be missing its trailing dot
	RuleCountry    = "steer-country"      // an unknown country code
	RuleNoEffect   = "steer-no-effect"    // a tag that has no effect
	RuleWord       = "steer-word"         // a name that resembles a keyword
	RuleLoss       = "steer-check-loss"   // a check that is sensitive to packet loss
	RuleSemicolon  = "steer-semicolon"    // a tag that is read as part of the previous value
	RuleTypography = "steer-typography"   // a curly quote or invisible character in a value
	RuleAnswer     = "steer-check-answer" // answer= without the qtype= that it needs
)

// Tag is a key=value pair in a record's text.
type Tag struct {
	Key   string // in lower case
	Value string // trimmed, with %3B and %25 decoded
	// At and ValueAt are the offsets of the key and the value in the text.
	At, ValueAt int
}

// TagList holds a record's tags in text order, including v= and unknown tags.
type TagList []Tag

// Site is a _site record: a data centre.
type Site struct {
	DisplayName   string
	Nets          []netip.Prefix
	Lat, Lon      float64 // degrees, north and east positive; valid only if Placed is set
	Placed        bool
	Countries     []string // ISO 3166-1 alpha-2, upper case
	Continents    []string // AF AN AS EU NA OC SA
	Subdivisions  []string // ISO 3166-2, "US-CA"
	ASNs          []uint32
	Drain         bool
	Capacity      uint64 // answers per second per server; 0 if unset
	FleetCapacity uint64 // answers per second from all servers together; 0 if unset
	Overrides     Overrides
	Must          []string
	Tags          TagList
}

// Node is a _node record: several addresses of one machine, or a virtual address whose real servers
// are probed separately, or a host name.
type Node struct {
	Version Version
	Addrs   []netip.Addr // at least one, unless Target is set
	Target  wire.Domain
	Probes  []netip.Addr // if empty, Addrs are probed
	// Need is how many of Probes must answer for the node to be up, from 1 to
	// len(Probes); 0 if there are no Probes.
	Need int
	// ProbeAddr is set if each of Addrs, or Target, must pass the checks too, besides Probes.
	ProbeAddr bool
	// TriesAddr replaces ProbeAddr where the record does not say that the name servers can reach those addresses.
	// Their failures then count only after they have once passed.
	TriesAddr bool
	// Weight is the share for pick=weighted, 0 to 65535, default 1. A node with weight 0 is used
	// only when nothing with a higher weight is left.
	Weight        int
	Site          string // lower-case label; if empty, derived from the sites' networks
	Capacity      uint64 // answers per second per server; 0 if unset
	FleetCapacity uint64 // answers per second from all servers together; 0 if unset
	Drain         bool
	Overrides     Overrides
	Must          []string
	Tags          TagList
}

// TLSMode determines whether and when a probe starts TLS.
type TLSMode uint8

// TLSNone is the zero value. TLSYes uses implicit TLS, and TLSStart uses STARTTLS.
const (
	TLSNone TLSMode = iota
	TLSYes
	TLSStart
)

// Role is the database role that a check requires.
type Role uint8

// RoleAny is the zero value. With RoleWritable, only a node that reports being writable is
// eligible.
const (
	RoleAny Role = iota
	RoleWritable
	RoleReplica
)

// StatusRange is an inclusive range of HTTP status codes.
type StatusRange struct{ Low, High int }

// Check is a _check record, which defines how a node is probed. Fields that do not apply to the
// type are zero; omitted fields hold their defaults.
type Check struct {
	Version        Version
	Type           CheckType
	Port           uint16 // 0 if the type uses no port
	Every, Timeout time.Duration
	Fall, Rise     int
	Hold           bool // keep the connection open between probes
	Flaky          Flaky
	NoVote         bool // each name server of a fleet judges alone
	// Comeback, if not 0, is the number of good probes in a row that rank a down node above a dead one.
	Comeback int
	// FeelsLoad is set if the probes tell a busy or restarted node from a broken one.
	FeelsLoad bool
	// SendsName makes the steered name, or the MX or SRV host, the default of Host and SNI. Checks that differ
	// only in that name then take turns at a node.
	SendsName bool

	// For http and https. Host and SNI have no trailing dot; if they are empty, the address is used.
	Path   string
	Host   string // also the authority for grpc
	Method string // "GET" or "HEAD"
	Status []StatusRange
	Body   string // required substring of the body
	HTTP2  bool
	// Follows is set if the probe follows redirects that stay on the node.
	Follows bool
	// Headers are request headers, as "Name: value".
	Headers []string

	// For types that support TLS.
	TLS      TLSMode // TLSYes for https
	SNI      string  // defaults to Host
	Verify   bool    // verify the certificate chain and hostname
	CertDays int     // minimum remaining validity in days; 0 disables the test
	// DemotesExpired is set if a node with an expired certificate ranks between a working and a dead one.
	// IgnoresExpiry is cert-days=0, which turns that off.
	DemotesExpired, IgnoresExpiry bool

	Send   string // tcp: a line to send after connecting
	Expect string // tcp, smtp, imap, pop3: required substring of the banner
	Helo   string // smtp: the EHLO name; "" means this server's name
	Mail   bool   // smtp: the server must accept MAIL FROM:<>
	// TriesTLS makes one smtp probe try STARTTLS, and pass even if that fails. No record sets it.
	TriesTLS bool
	// TriesMail makes one smtp probe send MAIL, and pass whatever the reply is. No record sets it.
	TriesMail bool

	// For dns.
	Name    wire.Domain // query name; defaults to the apex
	QType   wire.Type
	Rcode   wire.Rcode
	Answers []string // RDATA in text form; all must be in the answer
	TCP     bool     // query over TCP

	Use     string        // an entry in the "checks" section of geodns.yaml
	Role    Role          // mysql, postgres
	Lag     time.Duration // mysql, postgres: maximum replication lag; 0 means unlimited
	Service string        // grpc: the service to check; "" means the whole server
	// Node is the label that a status file may know the target by. Steering sets it; it is not a tag.
	Node string

	Must []string
	Tags TagList
}

// Pick selects and orders the live records in an answer.
type Pick uint8

// Values of Pick. PickRotate is the default.
const (
	PickRotate Pick = iota
	PickWeighted
	PickSticky
)

// Empty selects the answer to give when nothing is live.
type Empty uint8

// Values of Empty. The default is EmptyHold for PolicyFailover and EmptyAll otherwise.
const (
	EmptyAll Empty = iota
	EmptyNone
	EmptyHold
	EmptyAddress // answer with Steer.EmptyAddrs
	EmptyHost    // answer with the addresses of Steer.EmptyHost
)

// Backup says what the hosts of an MX set's worse priorities do with mail.
type Backup uint8

// Values of Backup.
const (
	BackupUnset    Backup = iota // the policy is not for MX records, or may answer that there are none
	BackupForwards               // they look up the MX records, and pass the mail to a better priority
	BackupDelivers               // they need no other MX record
)

// FailbackMode determines when a failover switches back to a preferred step.
type FailbackMode uint8

// Values of FailbackMode. FailbackAuto is the default.
const (
	FailbackAuto FailbackMode = iota
	FailbackManual
	FailbackAfter // once the preferred step has been up for Failback.After
)

// Failback is the rule for switching back to a preferred failover step.
type Failback struct {
	Mode  FailbackMode
	After time.Duration // positive; set only for FailbackAfter
}

// Floor is the minimum number or percentage of a site's records that must be live. At most one
// field is set; the zero value means no minimum.
type Floor struct {
	Percent int // 1 to 100
	Count   int // at least 1
}

// Weight is a tag such as weight=3@lon.
type Weight struct {
	// What is a lower-case site or node label, or an address in canonical form.
	What   string
	Weight int // 0 to 65535; 0 is used only when no higher weight is left
}

// CountryOverride is a tag such as country=CN:tarpit.
type CountryOverride struct {
	Country string // ISO 3166-1 alpha-2, upper case
	Site    string // a label in lower case
}

// CNAME is a tag such as cname=lon:a.cdn.example.
type CNAME struct {
	Site   string // a label in lower case
	Target wire.Domain
}

// Steer is a _steer record: the steering policy for a name, optionally limited to certain record
// types.
type Steer struct {
	Version Version
	// Types lists the steered types: TypeA and TypeAAAA, plus TypeMX, TypeSRV, TypeHTTPS and
	// TypeSVCB, which are only filtered by health. Nil means A and AAAA, or the CNAME if CNAMEs or
	// Pool is set.
	Types  []wire.Type
	Policy Policy
	Pick   Pick
	Check  []string // lower-case labels; a node must pass all checks
	// BuiltinChecks lets a label in Check name a probe type: see BuiltinCheck.
	BuiltinChecks bool
	// Widens lets answers include nodes that are out, if they are only busy or have restarted.
	Widens bool
	// MailNeedsType is set if a mail check cannot steer the addresses of a name that has MX records.
	MailNeedsType bool
	// Answers is the maximum number of records in an answer, or 0 for no limit. PickedAnswers replaces 0
	// for addresses: see AddressAnswers.
	Answers, PickedAnswers int
	Backup                 Backup
	Floor                  Floor
	Empty                  Empty
	// EmptyAddrs is non-empty if Empty is EmptyAddress. EmptyHost is set if Empty is EmptyHost.
	EmptyAddrs []netip.Addr
	EmptyHost  wire.Domain
	// Default is the site that PolicyNearest uses for clients of unknown location, or "" for all
	// sites.
	Default string
	// Map is the label of the map that PolicyNearest uses, or "".
	Map string
	// Order lists the targets for PolicyFailover (at least one): lower-case site or node labels, or
	// addresses in canonical form, or several of these: see Parts.
	Order            []string
	ByHand           bool // failover=manual: only a command moves the clients. It implies FailbackManual
	Failback         Failback
	LeadSelf         bool // lead=self: a secondary that cannot reach its primary fails over independently
	Weights          []Weight
	CountryOverrides []CountryOverride
	CNAMEs           []CNAME
	Pool             []string // lower-case labels of nodes with a Target
	// TTLLow and TTLHigh are in seconds. If TTLHigh is 0, the zone's TTLs apply, up to MaxTTL unless that is 0.
	TTLLow, TTLHigh uint32
	MaxTTL          uint32
	Ramp            time.Duration // ramp-up time for a recovered site; 0 disables it
	With            wire.Domain   // fallback zone for sites, nodes and checks
	Must            []string
	Tags            TagList
}

// State is a _state record, which holds a drain or a failover decision.
type State struct {
	Drain bool
	// From and Until are the drain's start and end, in whole seconds. Zero means unbounded.
	From, Until time.Time
	// Immediate makes the drain apply even if the clock is before From.
	Immediate bool
	// Owner limits the drain to one steered name.
	Owner wire.Domain
	// Token names the API token that set the drain.
	Token string
	// Active is the active step of a failover: a lower-case site or node label, or an address in
	// canonical form.
	Active string
	// Types selects the failover if a name has separate ones for A and AAAA. Nil selects all.
	Types []wire.Type
	// Commands, Turns and Force describe the decision that selected Active; see package failoversync.
	// By and Since record which name server made the decision, and when.
	Commands, Turns uint64
	Force           bool
	By              string
	Since           time.Time
	Reason          string
	Must            []string
	Tags            TagList
}
