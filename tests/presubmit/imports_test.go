package presubmit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// mayImport says which packages of the house each may import: things flow one
// way. A package that is not here has no place in the house yet.
var mayImport = map[string][]string{
	"cmd/geodns":      {"dns/idn", "base/garbage", "operate/summary", "cluster/voter", "cluster/voter/embedded", "base/child", "base/due", "base/lists", "base/osfile", "tools/pull", "tools/backup", "tools/seal", "tools/clone", "tools/rotation", "base/fleetkey", "operate/check", "config", "control", "daemon", "tools/demo", "operate/drill", "resolver/explain", "geo", "tools/geo/build", "geo/builtin", "geo/country", "geo/anycast", "geo/coverage", "geo/towns", "tools/geo/download", "tools/geo/remote", "tools/geo/whois", "base/guard", "base/plain", "base/problem", "tools/starter", "steer", "steer/ranking", "dns/wire", "change/zonedir", "dns/zonefile", "owners/geography", "operate/offline", "base/atomicfile", "geo/place", "tools/migrate", "tools/migrate/bind", "tools/migrate/gdnsd", "tools/migrate/route53", "operate/review", "operate/review/live", "base/bulk", "dns/steertxt", "tools/learn", "operate/querylog", "operate/forecast", "cluster/role", "tools/join"},
	"internal/daemon": {"base/due", anything},

	// These only describe their groups.
	"internal/base":    nil,
	"internal/dns":     nil,
	"internal/change":  nil,
	"internal/cluster": nil,
	"internal/operate": nil,
	"internal/tools":   nil,

	// The query path, from the message to the snapshot.
	"internal/dns/wire":         nil,
	"internal/dns/zone":         {"base/prefetch", "dns/wire"},
	"internal/geo/place":        {"base/prefetch"},
	"internal/health":           nil,
	"internal/base/paged":       nil,
	"internal/steer/decision":   nil,
	"internal/steer":            {"steer/decision", "geo/country", "geo/place", "geo/towns", "health", "base/due", "base/paged", "base/prefetch", "dns/steertxt", "dns/wire", "dns/zone", "dns/dnssec", "steer/ranking", "dns/alias"},
	"internal/operate/forecast": {"steer/decision", "base/lists", "dns/wire", "dns/zonefile", "geo/country", "geo/place", "health", "operate/querylog", "resolver", "steer", "steer/world", "steer/ranking", "steer/report", "dns/alias", "dns/steertxt"},
	"internal/steer/ranking":    {"dns/steertxt", "dns/wire", "geo/country", "geo/place", "geo/region", "geo/route", "geo/towns"},
	"internal/steer/report":     {"dns/steertxt", "dns/wire", "geo/place", "health", "steer", "steer/decision"},
	"internal/steer/advice":     {"dns/steertxt", "dns/wire", "dns/zone", "geo/country", "geo/place", "geo/route", "geo/towns", "steer", "steer/ranking", "dns/dnssec"},
	"internal/steer/tables":     {"dns/dnssec", "dns/steertxt", "dns/wire", "dns/zone", "steer"},
	"internal/steer/world":      {"dns/wire", "dns/zone", "steer", "health"},
	"internal/resolver":         {"geo/place", "dns/wire", "dns/zone", "steer/world", "steer", "dns/steertxt", "dns/dnssec", "dns/catalog", "steer/report"},
	"internal/server":           {"base/machine", "base/lists", "base/osfile", "base/limit", "config", "dns/wire", "steer/world", "resolver", "steer", "dns/tsig", "server/cookie", "server/dnstap", "server/rrl", "server/verified", "server/xdp", "base/handover", "base/plain", "base/problem"},
	"internal/base/handover":    {"base/osfile"},
	"internal/server/dnstap":    {"base/due", "base/osfile", "config", "dns/wire"},
	"internal/server/cookie":    nil,
	"internal/server/xdp":       {"base/handover", "base/osfile", "base/prefetch"},
	"internal/server/rrl":       {"base/prefetch"},
	"internal/server/verified":  {"base/prefetch"},
	"internal/base/prefetch":    nil,
	"internal/base/child":       nil,
	"internal/base/garbage":     nil,
	"internal/base/fleetkey":    nil,
	"internal/base/sealed":      {"base/bulk", "base/fleetkey"},
	"internal/dns/idn":          {"base/plain", "dns/wire"},
	"internal/dns/tsig":         {"dns/wire"},
	"internal/dns/dnsclient":    {"dns/wire"},

	// What is read of steering and of geography.
	"internal/dns/steertxt":         {"dns/idn", "base/lists", "base/plain", "dns/wire"},
	"internal/steer/positions":      {"steer", "dns/wire", "dns/zonefile", "dns/steertxt", "steer/advice"},
	"internal/geo":                  {"base/garbage", "base/due", "base/lists", "base/bulk", "base/atomicfile", "geo/country", "geo/place", "geo/region", "geo/towns", "base/plain", "base/osfile", "base/mistake"},
	"internal/geo/region":           {"geo/towns"},
	"internal/geo/region/mkregions": {"geo/towns"},
	"internal/tools/geo/build":      {"base/due", "base/osfile", "base/bulk", "base/atomicfile", "geo", "geo/anycast", "geo/country", "geo/place", "geo/towns", "base/plain"},
	"internal/geo/builtin":          {"base/lists", "geo", "geo/place"},
	"internal/tools/mkmanual":       {},
	"internal/tools/geo/mkworld":    {"geo/towns", "geo/place", "geo/country", "geo/anycast", "base/lists", "geo", "tools/geo/build", "geo/builtin"},
	"internal/geo/country":          nil,
	"internal/geo/anycast":          nil,
	"internal/geo/towns":            {"geo/country", "geo/place"},
	"internal/geo/towns/mktowns":    {"geo/towns"},
	"internal/geo/route":            {"geo/country", "geo/place", "geo/towns"},
	"internal/geo/coverage":         {"base/lists", "geo/country", "geo/route", "geo/towns", "geo/place"},

	// What fetches geography, for commands only.
	"internal/tools/geo/remote":   {"base/guard"},
	"internal/tools/geo/download": {"base/osfile", "geo", "tools/geo/remote"},
	"internal/tools/geo/whois":    {"base/due", "geo", "geo/anycast", "geo/country", "geo/place", "tools/geo/remote", "base/guard", "base/osfile"},

	// What changes the snapshot.
	"internal/dns/zonefile":     {"dns/idn", "base/plain", "dns/wire", "dns/steertxt"},
	"internal/change/gitdir":    {"base/atomicfile", "base/plain", "base/problem"},
	"internal/change/zonedir":   {"steer/world", "dns/idn", "base/due", "change/gitdir", "base/limit", "base/background", "dns/wire", "dns/zone", "dns/zonefile", "steer", "steer/positions", "change/publish", "base/osfile", "base/mistake"},
	"internal/zonestore":        {"base/limit", "dns/zone", "dns/wire", "base/osfile"},
	"internal/base/guard":       nil,
	"internal/tools/learn":      {"base/lists", "base/bulk", "base/plain", "dns/steertxt", "dns/wire", "geo", "geo/country", "geo/place", "steer", "steer/world", "steer/ranking"},
	"internal/base/bulk":        nil,
	"internal/operate/querylog": {"base/due", "base/bulk", "base/plain", "dns/wire", "server/dnstap", "dns/zonefile"},
	"internal/health/probe":     {"health", "dns/idn", "base/osfile", "base/bulk", "base/plain", "base/problem", "base/limit", "base/guard", "dns/steertxt", "dns/wire", "base/due", "dns/dnsclient", "base/trust", "base/child"},
	"internal/operate/summary":  {"steer", "geo/coverage", "base/lists", "base/plain", "control", "dns/wire", "dns/zonefile", "geo/country", "operate/forecast", "resolver/explain"},
	"internal/operate/review":   {"base/lists", "base/paged", "dns/dnsclient", "base/bulk", "base/plain", "dns/wire", "dns/zone", "dns/zonefile", "geo/country", "geo/coverage", "resolver/explain", "steer", "steer/world", "operate/forecast", "operate/querylog", "dns/alias", "base/mistake", "dns/steertxt"},
	"internal/operate/drill":    {"base/due", "health", "config", "steer/decision", "transfer/refresh", "control", "base/lists", "dns/zone", "base/plain", "dns/wire", "dns/zonefile", "steer/world", "steer", "dns/steertxt", "geo/place", "resolver", "base/guard", "operate/querylog", "operate/forecast", "steer/report"},
	"internal/steer/spill":      nil,
	"internal/cluster/fleet":    {"cluster/rollcall", "base/due", "base/handover", "base/limit", "base/plain", "base/problem", "config", "health", "steer/spill"},
	"internal/steer/monitor":    {"base/guard", "base/due", "base/limit", "health", "health/probe", "steer", "dns/steertxt", "base/plain", "base/problem", "steer/world", "dns/zonefile", "dns/wire", "dns/zone"},
	"internal/operate/check":    {"geo/coverage", "base/lists", "base/osfile", "base/plain", "dns/wire", "dns/zone", "dns/zonefile", "change/zonedir", "steer", "dns/steertxt", "steer/positions", "dns/dnssec", "steer/advice", "steer/report", "steer/tables", "dns/alias", "base/mistake"},
	"internal/resolver/explain": {"control", "base/lists", "dns/wire", "dns/zonefile", "steer/world", "steer", "dns/steertxt", "geo", "geo/anycast", "geo/towns", "health", "resolver", "base/plain", "steer/ranking", "steer/report", "dns/alias", "dns/dnsclient"},
	// It knows nothing of how zones change: publish hands new versions in, and carries out
	// what follows for them.
	"internal/steer/conditions": {"steer/decision", "base/due", "base/paged", "base/plain", "dns/wire", "steer/world", "steer", "health", "steer/spill", "dns/zonefile", "steer/report", "dns/steertxt"},
	"internal/change/publish":   {"base/problem", "base/plain", "steer/conditions", "dns/wire", "dns/zone", "dns/zonemd", "zonestore", "steer/world", "steer", "dns/steertxt", "health", "base/due", "base/background", "dns/dnssec", "dns/zonefile", "dns/lineage", "steer/tables", "dns/alias"},
	"internal/transfer":         {"base/limit", "dns/dnssec", "dns/wire", "dns/zone", "steer/world", "server", "steer", "transfer/report", "transfer/send", "change/update", "change/publish", "steer/conditions", "dns/catalog"},

	// What goes to secondaries, and what comes from primaries.
	"internal/transfer/send":     {"dns/tsig", "dns/wire", "dns/zone", "dns/steertxt", "dns/dnssec", "dns/message"},
	"internal/transfer/notify":   {"base/due", "dns/tsig", "dns/wire", "base/guard", "config", "control"},
	"internal/transfer/fetch":    {"base/guard", "base/limit", "dns/message", "dns/tsig", "dns/wire", "dns/zone", "dns/dnssec", "base/trust"},
	"internal/dns/message":       {"dns/wire"},
	"internal/transfer/report":   {"health", "base/plain", "steer", "transfer/fetch", "dns/tsig", "dns/wire", "dns/zone"},
	"internal/transfer/refresh":  {"base/lists", "base/limit", "steer/decision", "base/due", "transfer/fetch", "dns/wire", "dns/zone", "zonestore"},
	"internal/transfer/converge": {"base/due", "transfer/fetch", "dns/wire", "config", "control"},
	"internal/dns/lineage":       {"dns/wire", "dns/zone"},
	"internal/dns/catalog":       {"dns/wire", "dns/zone"},
	"internal/dns/zonemd":        {"dns/wire", "dns/zone", "dns/dnssec"},

	// What changes zones by message.
	"internal/change/update": {"config", "dns/zonefile", "base/limit", "dns/message", "dns/wire", "dns/zone", "steer", "change/publish", "dns/steertxt", "dns/dnssec", "dns/alias"},

	// What is handed readers by daemon.
	"internal/control":              {"base/osfile", "base/lists", "base/handover", "base/plain", "base/problem", "dns/lineage"},
	"internal/operate/cached":       {"dns/dnsclient", "steer", "dns/wire", "steer/world", "dns/zone", "steer/report", "base/atomicfile", "base/due", "base/lists", "dns/alias"},
	"internal/operate/overview":     {"base/lists", "base/due", "steer/decision", "operate/cached", "control", "geo/place", "health", "base/plain", "base/problem", "steer", "dns/wire", "steer/world", "dns/steertxt", "dns/zone", "dns/zonefile", "steer/advice", "steer/report", "dns/alias"},
	"internal/base/problem":         {"base/plain"},
	"internal/base/plain":           nil,
	"internal/base/limit/limittest": {"base/limit"},
	"internal/base/mistake":         nil,
	"internal/base/limit":           nil,
	"internal/base/lists":           nil,
	"internal/base/due":             nil,
	"internal/operate/metrics":      {"change/gitdir", "base/limit", "base/problem", "control", "transfer", "transfer/converge", "dns/wire", "health", "operate/admin", "operate/overview", "resolver", "server", "steer", "cluster/fleet", "steer/monitor", "steer/world", "steer/report"},
	"internal/operate/web":          {"base/handover", "base/limit", "health/probe", "operate/admin", "operate/metrics", "operate/page", "server", "control", "steer/world"},
	"internal/config":               {"dns/idn", "base/fleetkey", "base/sealed", "base/machine", "base/lists", "base/bulk", "base/plain", "base/problem", "dns/wire", "dns/steertxt", "dns/zonefile", "base/osfile", "base/mistake"},

	"internal/operate/page":        {"base/problem", "base/lists", "base/due", "base/limit", "control", "resolver/explain", "base/plain"},
	"internal/operate/page/mkland": {"operate/page"},

	"internal/base/atomicfile": {"base/osfile"},
	"internal/base/background": nil,
	"internal/base/trust":      nil,

	// The owners in a running server. Each calls only those that the package comment of owners lists before it.
	"internal/owners":                    {"owners/aliases", "base/limit", "change/publish", "owners/settings", "change/zonedir", "steer/conditions", "steer/world"},
	"internal/base/machine":              {},
	"internal/cluster/rollcall":          {"base/lists", "config"},
	"internal/cluster/voter":             {"base/fleetkey", "base/atomicfile", "base/child", "base/due", "base/plain", "base/problem", "cluster/etcd", "cluster/fleet", "cluster/role", "config"},
	"internal/cluster/voter/embedded":    {"cluster/etcd", "cluster/voter", "config"},
	"internal/cluster/etcd":              {"base/plain", "base/problem", "cluster/role", "config", "control", "base/trust"},
	"internal/cluster/role":              {"base/due", "dns/lineage", "dns/wire"},
	"internal/owners/member":             {"change/gitdir", "server", "cluster/voter", "owners/risk", "base/atomicfile", "base/due", "base/plain", "base/problem", "owners", "cluster/etcd", "owners/files", "owners/keys", "owners/persist", "owners/primary", "change/publish", "cluster/role", "owners/secondary", "owners/settings", "cluster/standby", "transfer/fetch", "transfer/report", "owners/versions", "change/zonedir", "config", "dns/catalog", "dns/dnssec", "dns/lineage", "dns/wire", "dns/zone", "dns/zonefile", "health", "control", "steer/conditions", "cluster/fleet", "steer/world", "zonestore"},
	"internal/owners/files":              {"health", "base/bulk", "base/lists", "dns/alias", "change/gitdir", "base/due", "base/limit", "base/plain", "base/problem", "owners", "owners/persist", "owners/primary", "change/publish", "owners/secondary", "owners/settings", "change/zonedir", "config", "dns/wire", "dns/zone", "dns/zonefile", "control", "steer", "steer/world", "zonestore", "dns/dnssec", "dns/lineage", "dns/zonemd", "base/mistake", "base/garbage"},
	"internal/owners/downloads":          {"config", "change/gitdir", "base/problem", "base/plain", "base/due", "base/child"},
	"internal/owners/geography":          {"owners/downloads", "base/lists", "base/background", "config", "geo", "geo/builtin", "geo/country", "geo/towns", "steer", "base/problem", "base/mistake"},
	"internal/owners/persist":            {"base/osfile", "base/atomicfile", "base/due", "base/plain", "base/problem", "owners", "change/publish", "change/zonedir", "config", "dns/wire", "dns/zonefile", "health", "control", "steer", "steer/conditions", "steer/monitor", "zonestore"},
	"internal/owners/primary":            {"dns/lineage", "base/lists", "base/due", "base/limit", "base/plain", "base/problem", "owners", "owners/persist", "change/publish", "owners/settings", "transfer", "transfer/converge", "transfer/fetch", "transfer/notify", "transfer/report", "transfer/send", "change/update", "owners/aliases", "base/guard", "config", "dns/catalog", "dns/wire", "dns/zone", "dns/zonefile", "health", "control", "steer", "steer/world", "zonestore", "dns/dnssec"},
	"internal/owners/secondary":          {"base/due", "base/limit", "base/plain", "base/problem", "owners", "owners/persist", "change/publish", "owners/settings", "transfer/fetch", "transfer/refresh", "transfer/report", "change/zonedir", "config", "dns/catalog", "dns/wire", "dns/zone", "dns/zonefile", "dns/zonemd", "control", "steer", "zonestore", "cluster/role", "dns/lineage"},
	"internal/owners/settings":           {"change/gitdir", "base/problem", "base/machine", "base/guard", "change/publish", "transfer", "transfer/fetch", "transfer/notify", "change/update", "config", "dns/tsig", "dns/zonefile", "steer/world", "cluster/role"},
	"internal/owners/versions":           {"change/gitdir", "base/problem", "owners/risk", "base/atomicfile", "base/plain", "owners/files", "owners/persist", "change/publish", "change/zonedir", "dns/lineage", "dns/wire", "dns/zone", "dns/zonefile", "dns/zonemd", "control", "steer", "zonestore", "dns/dnssec", "owners/settings", "steer/world", "dns/alias", "dns/steertxt"},
	"internal/daemon/placing":            {"base/atomicfile", "base/due", "base/machine", "cluster/rollcall", "config", "server"},
	"internal/daemon/probing":            {"base/problem", "base/due", "config", "dns/steertxt", "health/probe", "operate/drill", "steer/monitor", "cluster/fleet", "base/handover", "base/limit", "owners/settings", "steer/world"},
	"internal/daemon/process":            {"base/due", "base/garbage", "config", "server"},
	"internal/operate/admin":             {"base/lists", "owners/delegation", "operate/forecast", "operate/summary", "base/due", "base/osfile", "dns/dnsclient", "owners/risk", "change/gitdir", "base/guard", "base/plain", "base/problem", "owners", "owners/files", "owners/geography", "owners/persist", "owners/primary", "owners/secondary", "transfer", "owners/versions", "change/zonedir", "config", "dns/wire", "dns/zonefile", "health", "operate/drill", "operate/notification", "operate/cached", "operate/overview", "resolver/explain", "server", "server/certs", "control", "steer", "steer/conditions", "steer/decision", "cluster/fleet", "steer/monitor", "steer/world", "owners/keys", "operate/querylog", "owners/member", "steer/advice", "steer/report", "operate/api", "cluster/role", "dns/steertxt", "owners/settings", "owners/aliases", "change/publish"},
	"internal/operate/notification":      {"base/atomicfile", "base/due", "base/plain", "base/problem", "config", "control", "cluster/fleet", "base/trust", "base/child"},
	"internal/tools/seal":                {"base/atomicfile", "base/bulk", "base/child", "base/fleetkey", "base/lists", "base/osfile", "base/sealed", "config", "tools/clone"},
	"internal/tools/clone":               {"base/atomicfile", "base/child", "base/fleetkey", "base/lists", "base/plain", "base/sealed"},
	"internal/tools/rotation":            {"base/child", "base/due", "base/fleetkey", "base/sealed", "config", "control", "tools/clone", "tools/seal"},
	"internal/tools/backup":              {"base/atomicfile", "base/lists", "base/osfile", "config", "control"},
	"internal/operate/api":               {"base/limit", "base/handover", "base/plain", "base/problem", "config", "control"},
	"internal/operate/offline":           {"dns/idn", "operate/summary", "base/machine", "cluster/rollcall", "server", "change/update", "base/lists", "base/osfile", "cluster/etcd", "owners/keys", "base/guard", "owners/geography", "change/publish", "change/zonedir", "config", "dns/zonefile", "geo", "operate/check", "operate/drill", "resolver/explain", "server/certs", "control", "steer", "steer/conditions", "steer/world", "base/atomicfile", "base/plain", "dns/wire", "operate/review", "dns/zone", "operate/forecast", "operate/querylog", "base/mistake", "base/child"},
	"internal/server/certs":              {"base/bulk", "config", "server", "control", "base/problem"},
	"internal/owners/risk":               {"base/plain", "base/problem", "owners", "change/publish", "owners/settings", "change/zonedir", "config", "dns/alias", "dns/dnssec", "dns/steertxt", "dns/wire", "dns/zone", "steer", "steer/world", "base/mistake"},
	"internal/operate/review/live":       {"dns/steertxt", "operate/check", "base/lists", "base/plain", "dns/alias", "dns/dnsclient", "dns/wire", "dns/zone", "dns/zonefile", "operate/forecast", "operate/review", "steer"},
	"internal/operate/inspect":           {"owners", "change/publish", "owners/risk", "change/zonedir", "dns/alias", "dns/steertxt", "dns/zone", "dns/wire", "operate/check", "operate/forecast", "operate/offline", "operate/review", "steer", "steer/world", "base/lists", "base/mistake"},
	"internal/cluster/commandrelay":      {"base/plain", "change/gitdir", "cluster/fleet", "cluster/role", "config", "control"},
	"internal/cluster/standby":           {"base/due", "base/plain", "base/problem", "change/gitdir", "cluster/role", "config", "dns/lineage", "control", "cluster/fleet"},
	"internal/base/osfile":               nil,
	"internal/owners/delegation":         {"base/guard", "base/atomicfile", "base/due", "base/lists", "base/machine", "base/plain", "base/problem", "cluster/fleet", "config", "control", "dns/wire", "dns/zone", "dns/zonefile", "owners/outside", "steer/world", "transfer/notify"},
	"internal/owners/outside":            {"dns/dnsclient", "dns/wire", "dns/zone", "owners/settings"},
	"internal/owners/keys":               {"owners/outside", "base/lists", "base/osfile", "dns/dnsclient", "base/bulk", "owners", "base/atomicfile", "base/due", "base/plain", "base/problem", "owners/settings", "config", "dns/dnssec", "dns/wire", "dns/zone", "dns/zonefile", "control", "steer/world", "change/publish"},
	"internal/dns/alias":                 {"dns/dnssec", "dns/steertxt", "dns/wire", "dns/zone"},
	"internal/owners/aliases":            {"dns/dnsclient", "base/due", "base/guard", "base/plain", "base/problem", "change/publish", "owners/settings", "dns/alias", "dns/steertxt", "dns/wire", "dns/zone", "control", "steer/world", "steer/report"},
	"internal/dns/dnssec":                {"dns/steertxt", "dns/wire", "dns/zone"},
	"internal/dns/dnssec/dnssectest":     {"dns/dnssec", "dns/wire", "dns/zone"},
	"internal/tools/migrate":             {"base/osfile", "base/lists", "dns/alias", "base/bulk", "base/guard", "base/plain", "config", "dns/steertxt", "dns/wire", "dns/zonefile", "operate/check", "operate/offline", "change/zonedir"},
	"internal/tools/migrate/bind":        {"base/guard", "base/lists", "base/plain", "dns/steertxt", "dns/wire", "dns/zonefile", "geo/country", "geo/region", "tools/migrate"},
	"internal/tools/migrate/gdnsd":       {"base/lists", "dns/steertxt", "dns/wire", "dns/zonefile", "geo", "geo/country", "geo/region", "tools/migrate"},
	"internal/steer/monitor/monitortest": {"dns/steertxt", "health/probe", "steer/monitor"},
	"internal/health/healthtest":         {"health"},
	"internal/cluster/fleet/fleettest":   {"cluster/fleet", "config", "health"},
	"tests/moving/rehearsal":             nil,
	"tests/moving/otherservers":          nil,
	"internal/tools/migrate/route53":     {"base/lists", "dns/steertxt", "dns/wire", "dns/zonefile", "geo/country", "tools/migrate"},

	"internal/tools/join": {"base/atomicfile", "base/bulk", "base/child", "base/due", "base/fleetkey", "base/lists", "base/osfile", "base/plain", "change/gitdir", "cluster/rollcall", "config", "control", "operate/offline", "tools/pull"},
	"internal/tools/pull": {"base/bulk", "base/fleetkey", "base/lists", "base/child", "change/zonedir", "dns/wire", "base/atomicfile", "base/due", "base/osfile", "base/plain", "base/problem", "change/gitdir", "config", "operate/offline", "control"},

	// For new users.
	"internal/tools/demo":    {"config", "control", "base/plain"},
	"internal/tools/starter": {"tools/clone", "base/fleetkey", "base/plain", "change/gitdir", "change/zonedir", "dns/wire", "dns/zone", "dns/zonefile", "base/lists", "base/machine", "base/atomicfile", "config"},

	"tests/presubmit": nil,
	// Black boxes: they know the program by its sockets.
	"tests":                           {"base/fleetkey", "tests/harness"},
	"tests/harness":                   {"tests/harness/needs", "tests/harness/suite"},
	"tests/harness/suite":             nil,
	"tests/harness/builder":           nil,
	"tests/harness/scheduler":         {"tests/harness/builder", "tests/harness", "tests/harness/needs", "tests/harness/suite"},
	"tests/harness/needs":             nil,
	"tests/dig/edgecases":             {"tests/harness"},
	"tests/bench":                     nil,
	"tests/bench/costs":               {"tests/harness/builder", "tests/harness"},
	"tests/bench/peers":               {"server/xdp"},
	"tests/failover/nodes":            {"tests/harness"},
	"tests/failover/lab":              {"tests/harness"},
	"tests/install/packages":          {"tests/harness"},
	"tests/monitoring/statuspage":     {"tests/harness"},
	"tests/failover/drillplan":        nil,
	"tests/failover/manualswitch":     nil,
	"tests/replication/reboots":       {"tests/harness", "tests/harness/dnstree"},
	"tests/git/privatezones":          {"tests/harness"},
	"tests/failover/drillrun":         {"control", "operate/drill"},
	"tests/dig/geolocation":           nil,
	"tests/install/upgrade":           nil,
	"tests/dig/xdp":                   nil,
	"tests/install/releases":          nil,
	"tests/replication/chaos":         {"tests/harness"},
	"tests/failover/voting":           {"tests/harness"},
	"tests/replication/transfers":     {"tests/harness"},
	"tests/replication/primarybyhand": {"tests/harness"},
	"tests/manual/recipes":            {"tests/harness"},
	"tests/monitoring/pager":          {"tests/harness"},
	"tests/monitoring/delegation":     {"tests/harness"},
	"tests/monitoring/remedies":       {"base/problem", "tests/harness"},
	"tests/git/keyrotation":           {"tests/harness"},
	"tests/replication/primarybyetcd": {"tests/harness"},
	"tests/dig/steering":              {"tests/harness"},
	"tests/dig/access":                {"tests/harness", "tests/harness/zonegen"},
	"tests/replication/updates":       {"tests/harness"},

	"tests/harness/zonegen":  {"tests/harness/needs"},
	"tests/moving/onename":   {"tests/harness/dnstree", "tests/harness"},
	"tests/harness/dnstree":  {"tests/harness", "tests/harness/needs"},
	"tests/dig/differential": {"tests/harness", "tests/harness/zonegen"},

	// It also watches a directory in its own process, for the race detector.
	"tests/git/checkouts": {"dns/wire", "dns/zone", "dns/zonefile", "change/zonedir", "steer/world", "steer/conditions", "change/publish", "resolver", "tests/harness"},
}

const anything = "*"

// pure packages compute: they reach no sockets, no files, no store, no log, on
// whatever way.
var pure = []string{"internal/dns/alias", "internal/dns/wire", "internal/dns/zone", "internal/dns/catalog", "internal/dns/zonemd", "internal/geo/place", "internal/health", "internal/steer", "internal/steer/world", "internal/resolver"}

// unreachable is what pure packages must not reach, by import path or by the
// beginning of one.
var unreachable = []string{
	"net", "net/http", "log/slog", "os/exec",
	"github.com/miekg/dns", "go.etcd.io/bbolt", "github.com/prometheus/...",
}

// notDirect is what pure packages must not import; the standard library does.
var notDirect = []string{"os", "io/fs", "syscall", "unsafe", "golang.org/x/sys/..."}

// matches reports whether path is rule, or is below it if it ends in "/...".
func matches(rule, path string) bool {
	if base, ok := strings.CutSuffix(rule, "/..."); ok {
		return strings.HasPrefix(path, base+"/")
	}
	return rule == path
}

// forbiddenImports lists which packages import what the table does not allow.
func forbiddenImports(all map[string]*pkg, table map[string][]string) []string {
	var out []string
	for _, p := range all {
		if !p.ours() {
			continue
		}
		allowed, known := table[p.name()]
		if !known {
			out = append(out, fmt.Sprintf("%s is not in the table: add what it may import to mayImport", p.name()))
		}
		for _, path := range p.Imports {
			name, ours := strings.CutPrefix(path, module)
			if !ours || slices.Contains(allowed, anything) ||
				slices.Contains(allowed, strings.TrimPrefix(name, "internal/")) {
				continue
			}
			out = append(out, fmt.Sprintf("%s must not import %s: let daemon hand over what is needed, or argue with the design", p.name(), name))
		}
	}
	slices.Sort(out)
	return out
}

// reaches returns the chain of imports by which from comes to a path that one
// of the rules forbids; nil if there is none. direct applies to the packages
// of the house on the way, rules to all.
func reaches(all map[string]*pkg, from string, rules, direct []string) []string {
	came := map[string]string{from: ""}
	for queue := []string{from}; len(queue) > 0; queue = queue[1:] {
		p := all[queue[0]]
		if p == nil {
			continue
		}
		for _, path := range p.Imports {
			if _, seen := came[path]; seen {
				continue
			}
			if queue[0] == module+"internal/base/prefetch" && path == "unsafe" {
				continue // it only passes addresses to a CPU hint, and neither reads nor writes them
			}
			came[path] = queue[0]
			bad := func(rule string) bool { return matches(rule, path) }
			if slices.ContainsFunc(rules, bad) || p.ours() && slices.ContainsFunc(direct, bad) {
				var chain []string
				for at := path; at != ""; at = came[at] {
					chain = append([]string{at}, chain...)
				}
				return chain
			}
			if !slices.ContainsFunc(direct, bad) {
				queue = append(queue, path)
			}
		}
	}
	return nil
}

func TestImports(t *testing.T) {
	for _, problem := range forbiddenImports(list(t), mayImport) {
		t.Error(problem)
	}
}

func TestPure(t *testing.T) {
	all := list(t)
	for _, name := range pure {
		if chain := reaches(all, module+name, unreachable, notDirect); chain != nil {
			t.Errorf("%s must not reach %s: %s", name, chain[len(chain)-1], strings.Join(chain, " -> "))
		}
	}
}

// The checkers see what is wrong with an invented house.
func TestImportCheckers(t *testing.T) {
	all := map[string]*pkg{}
	add := func(path string, imports ...string) {
		all[path] = &pkg{ImportPath: path, Standard: !strings.Contains(path, "/"), Imports: imports}
	}
	add("geodns/internal/dns/wire", "errors", "geodns/internal/dns/zone")
	add("geodns/internal/dns/zone", "fmt", "geodns/internal/dns/wire")
	add("geodns/internal/attic")
	add("geodns/internal/resolver", "geodns/internal/dns/zone", "geodns/internal/steer")
	add("geodns/internal/steer", "example.com/x")
	add("geodns/internal/steer/world", "geodns/internal/health")
	add("geodns/internal/health", "os")
	add("example.com/x", "github.com/prometheus/client_golang")
	add("fmt", "os")

	problems := strings.Join(forbiddenImports(all, mayImport), "\n")
	for _, want := range []string{"internal/attic is not in the table", "internal/dns/wire must not import internal/dns/zone"} {
		if !strings.Contains(problems, want) {
			t.Errorf("not noticed: %s", want)
		}
	}
	if n := strings.Count(problems, "\n") + 1; n != 2 {
		t.Errorf("%d problems, want 2:\n%s", n, problems)
	}
	tests := []struct{ from, want string }{
		{"dns/zone", ""}, // that fmt imports os is no matter
		{"resolver", "geodns/internal/resolver geodns/internal/steer example.com/x github.com/prometheus/client_golang"},
		{"steer/world", "geodns/internal/steer/world geodns/internal/health os"},
	}
	for _, tt := range tests {
		if got := strings.Join(reaches(all, module+"internal/"+tt.from, unreachable, notDirect), " "); got != tt.want {
			t.Errorf("%s reaches %q, want %q", tt.from, got, tt.want)
		}
	}
}
