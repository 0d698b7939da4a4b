package config

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"
	"github.com/miekg/dns"

	"geodns/internal/base/riskychange"
)

// Each key has a Config field, a default and an entry in schema, here or in its section's file, and a
// description in docs/geodns.yaml. Client limits also appear in server.Config.complete, which validates
// them and applies these defaults for a server created without a configuration.

// maxString is the maximum length of a character-string, in octets (RFC 1035 3.3).
const maxString = 255

// Config is the contents of geodns.yaml with defaults filled in. Each field's comment gives its key
// and default.
type Config struct {
	// Listen lists the UDP and TCP addresses to serve on. It is non-empty and has no duplicates
	// (listen: 127.0.0.1:5353 and [::1]:5353).
	Listen []netip.AddrPort
	// Workers is the number of UDP sockets per listen address, 0 to 1024; 0 means one per CPU
	// (workers: 0).
	Workers int
	// Zones is the directory whose NAME.zone files are served (zones: zones).
	Zones string
	// DetectZones also serves the zone files that have other names or are in subfolders (zone-files:
	// suffix).
	DetectZones bool
	// Watch is the method for detecting zone file changes (watch: auto).
	Watch Watch
	// ShrinkLimit is the maximum percentage of a zone's records that a reload may remove unless it
	// is forced; 0 disables the limit (shrink-limit: 50%).
	ShrinkLimit int
	// RiskyChanges decides whether changes that look like mistakes are refused (risky-changes: strict).
	RiskyChanges riskychange.Level
	// Store is the database file; "" disables persistence (store: /var/lib/geodns/geodns.db).
	Store   string
	Journal Journal
	// Control is the control socket; "" disables it (control: /run/geodns/control.sock).
	Control string
	// HTTP is the address for metrics and status; the zero value disables it (http:
	// 127.0.0.1:8053).
	HTTP netip.AddrPort
	// HTTPHosts lists the hostnames that the HTTP endpoint accepts in addition to IP addresses and
	// localhost (http-hosts: []).
	HTTPHosts []string
	// PageAllow lists the networks that may read the status page and its API
	// (page-allow: [127.0.0.0/8, "::1"]).
	PageAllow []netip.Prefix
	Geo       Geo
	// Keys are the TSIG keys. Their names are unique (keys: []).
	Keys     []Key
	Transfer Transfer
	// ZoneList holds the per-zone settings, sorted by name and without duplicates (zone: {}). See
	// ZoneOf.
	ZoneList []Zone
	// Secondary lists the zones transferred from other servers (secondary: []).
	Secondary []Secondary
	Catalog   Catalog
	TLS       TLS
	DNSSEC    DNSSEC
	API       API
	// XDP lists the network interfaces that are served over AF_XDP (xdp.interfaces: []).
	XDP []string
	// Checks holds the entries that a zone's health checks may reference with use=, sorted by name
	// and without duplicates (checks: {}).
	Checks []Check
	// Unsent lists the entries of Checks that are disabled because they have a password but no
	// "networks" setting.
	Unsent []Unsent
	// Limited lists the entries that only work for their "networks".
	Limited []Unsent
	// ProbeAllow lists the networks that may be probed in addition to the zones' own public
	// addresses (probe-allow: []).
	ProbeAllow []netip.Prefix
	// ProbeSend lists the lines that send= may send to addresses in ProbeAllow (probe-send: []).
	ProbeSend []string
	// ProbeSource lists the addresses that probes are sent from; without one that fits, the system
	// chooses (probe-source: []).
	ProbeSource Sources
	// ProbeResolver looks up ALIAS targets and the nodes that are host names; the zero value selects the
	// system's resolver (probe-resolver: "").
	ProbeResolver netip.AddrPort
	// StartWait is how long to wait for the first health check results before serving, 0 to 1m
	// (start-wait: 3s).
	StartWait time.Duration
	// Anchors are the hosts used for connectivity checks, which distinguish a local network outage
	// from a site failure. The list is empty or has 2 to 16 entries (anchors: []).
	Anchors []Anchor
	// Site is the lower-case label of this server's site, if any (site: "").
	Site     string
	Fleet    Fleet
	Log      Log
	Limits   Limits
	RRL      RRL
	Cookies  Cookies
	Identity Identity
	Dnstap   Dnstap
	// Notifications names who gets a message about incidents.
	Notifications Notifications
	// ProxyAllow lists the load balancers, which must send a PROXY protocol header (proxy-allow: []).
	ProxyAllow []netip.Prefix
	// Relay is the primary, on a server in fleet.servers that passes updates on to it. See As.
	Relay netip.AddrPort
	// Warnings lists settings that are valid but risky, with their positions, in file order.
	Warnings Errors
	// Skipped lists what LoadWithoutSecrets did not check, in file order.
	Skipped Errors
	// Reread lists the same files as RereadFiles, once Load has read them.
	Reread []string
}

// Journal holds the "journal" section, which limits the zone changes stored for IXFR and history.
type Journal struct {
	// Zone is the maximum journal size per zone in bytes, at least 1 MiB; a larger zone may use up
	// to its own size (zone: 64MiB). Total limits the whole store (total: 8GiB).
	Zone, Total int64
	// Changes is the number of changes kept per zone, 10 to 100,000,000 (changes: 200000).
	Changes int
}

// Watch is the method for watching the zones directory.
type Watch string

// Values of Watch.
const (
	WatchAuto Watch = "auto" // file system events, falling back to polling
	WatchPoll Watch = "poll" // poll every few seconds
	WatchOff  Watch = "off"  // reload only on demand
)

// LogFormat is the format of log lines.
type LogFormat string

// Supported log formats.
const (
	FormatAuto LogFormat = "auto" // text on a terminal, JSON otherwise
	FormatText LogFormat = "text"
	FormatJSON LogFormat = "json"
)

// Log holds the settings in the "log" section.
type Log struct {
	// Level is the minimum level that is logged (level: info).
	Level slog.Level
	// Format is one of the Format constants (format: auto).
	Format LogFormat
}

// Limits holds the "limits" section, which prevents a single client from exhausting resources.
type Limits struct {
	// UDPPayload is the maximum UDP response size in octets, 512 to 4096. It is advertised in OPT
	// (RFC 6891 6.2.5) (udp-payload: 1232).
	UDPPayload int
	// TCPClients is the maximum number of TCP connections, 1 to 1,000,000. At the limit, a new
	// connection evicts the longest-idle one or, if none has been idle for a second, one from the
	// client with the most connections (tcp-clients: 1024).
	TCPClients int
	// TCPPerClient is the maximum number of connections per IPv4 address or IPv6 /64, 1 to
	// 1,000,000. Further connections are refused (tcp-per-client: 64).
	TCPPerClient int
	// TCPIdle is the timeout for a TCP client to send its next complete query or read pending
	// responses, 1s to 1h. It is advertised as the RFC 7828 keepalive (tcp-idle: 10s).
	TCPIdle time.Duration
	// TCPQueries is the number of queries after which a TCP connection is closed, 0 to 1,000,000; 0
	// means unlimited (tcp-queries: 0).
	TCPQueries int
	// TransferMemory limits the total memory used by incoming transfers (at least 16 MiB), and
	// TransferZone is the limit per transfer (at least 1 MiB). Both are in bytes (transfer-memory:
	// 1GiB, transfer-zone: 512MiB).
	TransferMemory, TransferZone int64
	// ZoneFile is the maximum size of a zone file in bytes, counting included and generated
	// records. It also limits growth through dynamic updates. The minimum is 1 MiB (zone-file:
	// 1GiB).
	ZoneFile int64
	// CatalogZones limits the zones of each consumed catalog (catalog-zones: 500000).
	CatalogZones int
	// UpdateRate limits each key's update messages (updates-per-second: 20000).
	UpdateRate int
	// TransfersOut limits concurrent outgoing transfers (transfers-out: 256).
	TransfersOut int
	// Memory is the soft memory limit for the process, in bytes; 0 means 90% of the machine's or
	// cgroup's memory (memory: 0).
	Memory int64
}

// Identity holds the "identity" section: the strings that identify the server to clients. An empty
// string discloses nothing. Each is limited to 255 octets, the size of a character-string (RFC 1035
// 3.3).
type Identity struct {
	// NSID is the value returned in the NSID option, RFC 5001 (nsid: "").
	NSID string
	// Version is the answer to CH TXT queries for version.bind and version.server (version: "").
	Version string
	// IDServer is the answer to CH TXT queries for id.server and hostname.bind, RFC 4892
	// (id-server: "").
	IDServer string
}

// Default returns the configuration for an empty file, with relative paths unresolved.
func Default() *Config {
	return &Config{
		Listen: []netip.AddrPort{
			netip.MustParseAddrPort("127.0.0.1:5353"),
			netip.MustParseAddrPort("[::1]:5353"),
		},
		Zones:        "zones",
		Watch:        WatchAuto,
		ShrinkLimit:  50,
		RiskyChanges: riskychange.Strict,
		Store:        "/var/lib/geodns/geodns.db",
		Journal:      Journal{Zone: 64 << 20, Total: 8 << 30, Changes: 200_000},
		Control:      "/run/geodns/control.sock",
		HTTP:         netip.MustParseAddrPort("127.0.0.1:8053"),
		PageAllow:    []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")},
		Transfer:     Transfer{Max: 16},
		StartWait:    3 * time.Second,
		Fleet:        Fleet{RelayCommands: true, Etcd: Etcd{Prefix: defaultEtcdPrefix}},
		Log:          Log{Level: slog.LevelInfo, Format: FormatAuto},
		RRL:          defaultRRL(),
		Cookies:      Cookies{Enabled: true},
		Dnstap:       defaultDnstap(),
		Limits: Limits{
			UDPPayload:   1232,
			TCPClients:   1024,
			TCPPerClient: 64,
			TCPIdle:      10 * time.Second,

			TransferMemory: 1 << 30,
			TransferZone:   512 << 20,
			ZoneFile:       1 << 30,
			CatalogZones:   500_000,
			UpdateRate:     20_000,
			TransfersOut:   256,
		},
		Notifications: Notifications{Wait: 30 * time.Second},
	}
}

// schema lists every key of geodns.yaml, its destination in c, and whether changing it requires a
// restart.
func schema(c *Config) []field {
	return []field{
		atStart(listenForQueries(&c.Listen).then(func(r *reader, key string, n ast.Node) {
			if len(c.Listen) == 0 {
				r.fail(key, n, "is empty; add at least one address, such as \"127.0.0.1:53\"")
			}
		})),
		atStart(integer("workers", &c.Workers, 0, 1024)),
		atStart(path("zones", &c.Zones, false)),
		choice("zone-files", &c.DetectZones, "suffix, detect", false, true),
		atStart(choice("watch", &c.Watch, "auto, poll, off", WatchAuto, WatchPoll, WatchOff)),
		percent("shrink-limit", &c.ShrinkLimit),
		choice("risky-changes", &c.RiskyChanges, "strict, warn", riskychange.Strict, riskychange.Warn),
		zones("zone", &c.ZoneList),
		atStart(path("store", &c.Store, true)),
		section("journal",
			size("zone", &c.Journal.Zone, 1<<20, 1<<40),
			size("total", &c.Journal.Total, 1<<20, 1<<44),
			integer("changes", &c.Journal.Changes, 10, 100_000_000),
		),
		atStart(path("control", &c.Control, true)),
		optionalAddress("http", &c.HTTP, 8053),
		words("http-hosts", &c.HTTPHosts, "[ns1.example.org]", func(s string) error {
			if _, valid := dns.IsDomainName(s); !valid || s == "" || strings.ContainsAny(s, ":/") {
				return fmt.Errorf("%s is not a valid hostname; omit the scheme and port, as in ns1.example.org", quote(s))
			}
			return nil
		}),
		networks("page-allow", &c.PageAllow, `[127.0.0.1, 10.0.0.0/8, "fd00::/8"]`),
		apiSection(&c.API),
		geoSection(&c.Geo),
		keys("keys", &c.Keys),
		section("transfer",
			peers("allow", &c.Transfer.Allow),
			notifyTargets("notify", &c.Transfer.Notify, &c.Transfer.NotifyNS),
			listOf("decisions", &c.Transfer.Decisions, "[xfer.]", citedPeerKey),
			integer("max", &c.Transfer.Max, 1, 1000),
			sources("source", &c.Transfer.Source),
		),
		secondaryZones("secondary", &c.Secondary),
		section("catalog",
			domain("produce", &c.Catalog.Produce, true),
			secondaryZones("consume", &c.Catalog.Consume),
		),
		dnssecSection(&c.DNSSEC),
		checks("checks", &c.Checks),
		prefixes("probe-allow", &c.ProbeAllow,
			"lets any zone author probe everything this server can reach; list only the networks of your nodes"),
		probeSend("probe-send", &c.ProbeSend),
		sources("probe-source", &c.ProbeSource),
		optionalResolver("probe-resolver", &c.ProbeResolver),
		duration("start-wait", &c.StartWait, 0, time.Minute),
		anchors("anchors", &c.Anchors),
		label("site", &c.Site),
		fleetSection(&c.Fleet),
		section("log",
			choice("level", &c.Log.Level, "debug, info, warn, error", slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError),
			atStart(choice("format", &c.Log.Format, "auto, text, json", FormatAuto, FormatText, FormatJSON)),
		),
		section("limits",
			atStart(integer("udp-payload", &c.Limits.UDPPayload, 512, 4096)),
			integer("tcp-clients", &c.Limits.TCPClients, 1, 1_000_000),
			integer("tcp-per-client", &c.Limits.TCPPerClient, 1, 1_000_000),
			duration("tcp-idle", &c.Limits.TCPIdle, time.Second, time.Hour),
			integer("tcp-queries", &c.Limits.TCPQueries, 0, 1_000_000),
			size("transfer-memory", &c.Limits.TransferMemory, 16<<20, 1<<44),
			size("transfer-zone", &c.Limits.TransferZone, 1<<20, 1<<44),
			size("zone-file", &c.Limits.ZoneFile, 1<<20, 1<<44),
			integer("catalog-zones", &c.Limits.CatalogZones, 1, 100_000_000),
			integer("updates-per-second", &c.Limits.UpdateRate, 1, 100_000_000),
			atStart(integer("transfers-out", &c.Limits.TransfersOut, 1, 1_000_000)),
			atStart(size("memory", &c.Limits.Memory, 0, 1<<44).then(func(r *reader, key string, n ast.Node) {
				if m := c.Limits.Memory; m > 0 && m < 64<<20 {
					r.fail(key, n, "is too small; use at least 64MiB, or 0 for the default")
				}
			})),
		),
		rrlSection(&c.RRL),
		cookiesSection(&c.Cookies),
		dnstapSection(&c.Dnstap),
		notificationsSection(&c.Notifications),
		prefixes("proxy-allow", &c.ProxyAllow,
			"lets anyone claim any address, and drops all direct queries; list only your load balancers"),
		section("tls",
			listen("tls.listen", &c.TLS.Listen, `["127.0.0.1:853"]`),
			reread(file("certificate", &c.TLS.Certificate, "specify a PEM file")),
			reread(file("key", &c.TLS.Key, "specify a PEM file")),
		),
		xdpSection(&c.XDP),
		section("identity",
			atStart(text("nsid", &c.Identity.NSID, maxString)),
			atStart(text("version", &c.Identity.Version, maxString)),
			atStart(text("id-server", &c.Identity.IDServer, maxString)),
		),
	}
}
