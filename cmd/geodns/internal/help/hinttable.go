package help

import "geodns/cmd/geodns/internal/cli"

// lead points from the words of other tools to a command. Commands need no lead for their own names.
type lead struct {
	// A command line must have one of the verbs, and one of the nouns. An empty list is not required.
	verbs, nouns string
	Command      string
	// Purpose is empty if Command is only a command's path. Its summary and its arguments are shown then.
	Purpose string
}

const (
	// anyDomain is the word for an argument such as www.example.org.
	anyDomain = "DOMAIN"
	// anyAddress is the word for an IP address.
	anyAddress = "ADDRESS"

	showVerbs   = "list ls show get describe print view"
	checkVerbs  = "validate verify lint syntax"
	editVerbs   = "add create new edit set update replace modify delete del remove rm"
	configNouns = "config conf configuration setting"
	nodeNouns   = "node site server backend host pool target upstream endpoint service datacenter dc"
)

// Leads points from the commands of other tools to ours. A row also matches the plural of each word.
var Leads = []lead{
	{"start run daemon", "", "geodns serve", ""},
	{"", "server", "geodns serve", ""},
	{"start", "", "systemctl start geodns", "Start the installed service"},
	{"stop quit halt shutdown kill", "", "systemctl stop geodns", "Stop the installed service"},
	{"restart", "", "systemctl restart geodns", "Restart the installed service"},
	{"restart reconfig reconfigure refresh reread rescan load apply commit flush purge hup", "", "geodns reload", ""},
	{"reload", "zones all", "geodns reload", ""},
	{"sync fetch update deploy push", "", "geodns pull", ""},
	{"setup install configure generate bootstrap", "", "geodns init", ""},
	{"update", "", "geodns upgrade", ""},
	{"migrate convert", "", "geodns import", ""},
	{"save snapshot dump", "", "geodns backup", ""},
	{"", "man manual doc usage command", "geodns --help", "List all commands"},

	{checkVerbs + " t", "", "geodns check", ""},
	{checkVerbs + " check test", configNouns + " zone all " + anyDomain, "geodns check", ""},
	{"plan preview compare dry change", "", "geodns diff", ""},
	{"dry check test", "reload apply", "geodns diff", ""},
	{showVerbs + " dump", configNouns, "less " + cli.DefaultConfig, "Read the installed configuration"},
	{"", configNouns, "geodns check", ""},
	{"", configNouns + " c listen port", "geodns serve --config FILE", "Run the server with a configuration"},
	{"add create new", "zone domain", "geodns init", ""},
	{editVerbs + " load import", configNouns + " " + nodeNouns + " zone domain record rrset", "geodns reload", "Edit the files, and then load them"},
	{"weight ttl edit", "", "geodns reload", "Edit the files, and then load them"},

	{"", "zone domain serial " + anyDomain, "geodns zone status", ""},
	{showVerbs + " info", "zone", "geodns zone status", ""},
	{"", "record rrset", "geodns zone export", ""},
	{showVerbs + " dump read cat", "zone", "geodns zone export", ""},
	{"freeze thaw", "", "geodns zone export NAME --write", "Save a zone's dynamic updates to its file"},
	{"undo revert", "", "geodns zone rollback", ""},
	{"sync refresh transfer axfr retrieve", "", "geodns zone retransfer", ""},
	{"sign secure", "", "geodns dnssec status", `Set "dnssec: on" for the zone (docs/dnssec.md), and follow its progress`},
	{"sign secure enable on", "dnssec zone", "geodns dnssec status", `Set "dnssec: on" for the zone (docs/dnssec.md), and follow its progress`},
	{"", "key signing rollover", "geodns dnssec status", ""},

	{"", "info ping top ps active ready doctor alert problem error summary overview", "geodns status", ""},
	{"status drains checks", "", "geodns status --long", listPurpose},
	{"", nodeNouns + " health healthcheck probe state stat statistic metric name policy drained", "geodns status --long", listPurpose},
	{showVerbs + " status all", "drain undrain failover", "geodns status --long", listPurpose},
	{showVerbs + " health", "check", "geodns status --long", listPurpose},
	{"watch monitor dashboard", "", "geodns status --watch", "Follow the status"},
	{"", "json output o", "geodns status -o json", "Print the status as JSON"},
	{"", "cluster peer member secondary secondaries slave replica replication primary leader", "geodns status --peers", peersPurpose},
	{showVerbs + " status member peer", "fleet cluster sync replication", "geodns status --peers", peersPurpose},
	{"status query dig lookup resolve trace why answer simulate debug", "", "geodns explain", ""},
	{"", anyDomain, "geodns explain", ""},
	{"test", anyDomain + " query client from", "geodns explain", ""},
	{"explain", anyAddress + " from", "geodns explain NAME --client ADDRESS", "Show the answer that one client gets"},
	{"geo lookup", anyAddress, "geodns geo lookup", ""},
	{"locate geoip where whereis", "", "geodns geo lookup", ""},
	{"log event incident journal tail audit outage uptime availability", "", "geodns history", ""},
	{"log journal tail", "", "journalctl -u geodns -p warning", "Read the server's warnings"},
	{"querylog queries tail", "", "geodns log", ""},

	{"failover switch switchover move disable down offline cordon evacuate maintenance maint pause stop", "", "geodns drain", ""},
	{"failover switch switchover move pin", "", "geodns failback NAME --to SITE", "Move one name's clients to a site"},
	{"enable up online uncordon resume unpause restore cancel", "", "geodns undrain", ""},
	{"cancel undo stop off remove clear", "drain maintenance", "geodns undrain", ""},
	{"remove set", nodeNouns, "geodns drain", ""},
	{"set", nodeNouns, "geodns undrain", ""},
	{"takeover demote", "", "geodns promote", ""},
	{"simulate whatif outage", "", "geodns drill plan", ""},
}

const (
	listPurpose  = "List the nodes, sites, drains and steered names"
	peersPurpose = "Show the other name servers"
)

// FlagLeads points from the flags of other tools to ours. A row applies to the commands that have its flag.
var FlagLeads = []struct{ Guesses, Flag, value string }{
	{"json format yaml", "output", "json"},
	{"c file", "config", ""},
	{"v verbose wide detail details full debug trace node nodes site sites health drained", "long", ""},
	{"from ip source src resolver address country location", "client", ""},
	{"zone", "origin", ""},
	{"domain", "zone", ""},
	{"subnet", "ecs", ""},
	{"duration time timeout ttl until expire", "for", ""},
	{"start when schedule", "at", ""},
	{"m message comment note", "reason", ""},
	{"f y yes", "force", ""},
	{"n check test preview simulate noop", "dry-run", ""},
	{"f follow", "watch", ""},
	{"tail watch", "follow", ""},
	{"host url remote", "server", ""},
	{"p port bind address", "listen", ""},
	{"site node", "to", ""},
	{"site down", "lose", ""},
}
