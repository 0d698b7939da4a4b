package storelayout

// EtcdTokenName is the name of EtcdToken within Etcd.
const EtcdTokenName = "token"

// These files lie beside the store.
const (
	// Serials has the newest serial of each zone, so that damage to the store cannot lower a serial unnoticed.
	Serials File = ".serials"
	// Corrupt is followed by a time. Each such file is a damaged store that was replaced.
	Corrupt File = ".corrupt-"
	// Answers has the answers that resolvers may still have cached.
	Answers File = ".answers"
	// Notified has the messages that receivers were sent about open incidents.
	Notified File = ".notified"
	// Sent has the known secondaries, and the versions that they were sent before the last clean stop.
	Sent File = ".sent"
	// Delegations has the zones that were delegated to this server.
	Delegations File = ".delegations"
	// History is the directory of the record of what happened, with a file for each day.
	History File = ".history"
	// Geography is the directory with a copy of each accepted geolocation file, for a start while the file is held.
	Geography File = ".geo"
	// ServerName says which entry of fleet.servers this machine is. geodns join and operators write it too.
	ServerName File = ".name"
	// Withdrawn exists after geodns route out. Without a store, it lies beside the control socket.
	Withdrawn File = ".withdrawn"
	// Waiting has the drains and undrains that this member has carried out without its primary, while there are any.
	Waiting File = ".waiting"
	// Etcd is the directory of the built-in etcd, whose data must never be restored.
	Etcd File = ".etcd"
	// EtcdToken names the etcd cluster. Without it, restored servers would found a new cluster unasked.
	EtcdToken = Etcd + "/" + EtcdTokenName
	// Keys is the directory of the DNSSEC keys, unless dnssec.keys names another.
	Keys File = "keys"
	// Exported is the directory of the versions that a change of primary would have lost.
	Exported File = "exported"
	// SecondaryCopies is the directory of the secondaries' copies that differed from this primary's zones.
	SecondaryCopies File = "exported/secondaries"
)

// These marks are about the whole server.
var (
	// Role says which member is the primary.
	Role = Mark{Subject: "fleet", Name: "primary", Kind: "role"}
	// Unconfigured says that the last process started without zones, on loopback.
	Unconfigured = Mark{Subject: "directory", Name: "zones", Kind: "unconfigured"}
	// FilesMissing says that removals are blocked, because too many files have disappeared.
	FilesMissing = Mark{Subject: "directory", Name: "zones", Kind: "missing"}
	// Strips identifies which records the secondaries were sent.
	Strips = Mark{Subject: "peers", Name: "transfer.allow", Kind: "strip"}
	// Confined identifies the private zones that the catalog's last serial was made for.
	Confined = Mark{Subject: "peers", Name: "query-allow", Kind: "confined"}
	// Unrecovered says that acknowledged updates were lost.
	Unrecovered = Mark{Subject: "peers", Name: "updates", Kind: "unrecovered"}
)

// These marks are about one zone.
var (
	// Diverged says that a secondary has a version that this server never sent.
	Diverged = Mark{Subject: "peers", Name: "serial", Kind: "diverged"}
	// Recovered says that the zone's drains were recovered from a secondary's copy.
	Recovered = Mark{Subject: "peers", Name: "drains", Kind: "recovered"}
	// Replaced says that a local change has overwritten a secondary's copy.
	Replaced = Mark{Subject: "peers", Name: "versions", Kind: "replaced"}
	// Unlisted holds back a file whose zone was not served at the promotion.
	Unlisted = Mark{Subject: "file", Kind: "unlisted"}
	// Vacated says that a private zone has lost its file, so the next one is not an edit.
	Vacated = Mark{Subject: "file", Name: "private", Kind: "vacated"}
	// Ineffective says that a file has truncated or misnamed steering records.
	Ineffective = Mark{Subject: "file", Name: "steering", Kind: "ineffective"}
	// DrainFates says whether edits have removed or renamed drained sites and nodes.
	DrainFates = Mark{Subject: "file", Name: "drains", Kind: "fates"}
	// Dropped holds the removal of a secondary zone whose entry was deleted.
	Dropped = Mark{Subject: "copy", Kind: "dropped"}
	// Forced lets the next version of a consumed catalog exceed the limits.
	Forced = Mark{Subject: "catalog", Kind: "forced"}
)

// ListItems returns the table of all files and marks. A backup has every mark, because it has the store.
func ListItems() []Item {
	return []Item{
		{File: Keys, Writer: "service/keymgr", Backup: Copied, Encoding: "BIND's key files, and each zone's state as JSON; see directory.go"},
		{File: Exported, Writer: "service/member", Backup: Copied, Encoding: "zone files with a heading; see exports.go"},
		{File: SecondaryCopies, Writer: "service/primary", Backup: Copied, Encoding: "zone files"},
		{File: Serials, Writer: "zonestore", Backup: Emptied, Encoding: "a checksummed, hexadecimal line for each version; see serialFile"},
		{File: Corrupt, Writer: "zonestore", Backup: Unneeded, Encoding: "the damaged file, unchanged"},
		{File: Answers, Writer: "status/cacheexpiry", Backup: Omitted, Encoding: "JSON that ends with a list, to which changes are appended; see saved"},
		{File: Notified, Writer: "status/notification", Backup: Omitted, Encoding: "JSON, by receiver and incident; see savedRecord"},
		{File: Sent, Writer: "service/persist", Backup: Omitted, Encoding: "JSON, with the store's inode and ctime; see sentFile"},
		{File: Delegations, Writer: "service/delegation", Backup: Copied, Encoding: "JSON; see memory.go"},
		{File: History, Writer: "status/record", Backup: Copied, Encoding: "lines with a checksum and JSON; see Line"},
		{File: Geography, Writer: "geo", Backup: Unneeded, Encoding: "a line with count, size and checksum, then the file; see copies.go"},
		{File: ServerName, Writer: "daemon/identity", Backup: Omitted, Encoding: "one line with the name"},
		{File: Withdrawn, Writer: "status/admin", Backup: Omitted, Encoding: "empty; its modification time says since when"},
		{File: Waiting, Writer: "service/persist", Backup: Omitted, Encoding: "JSON; see waitingFile"},
		{File: Etcd, Writer: "cluster/builtinetcd", Backup: Unneeded, Encoding: "etcd's own files"},
		{File: EtcdToken, Writer: "cluster/builtinetcd", Backup: Copied, Encoding: "one line with the token"},

		{Mark: Role, Writer: "service/member", Backup: Copied, Encoding: "the term in decimal; Entry.By has the primary's name"},
		{Mark: Unconfigured, Writer: "service/persist", Backup: Copied, Encoding: "no value"},
		{Mark: FilesMissing, Writer: "service/files", Backup: Copied, Encoding: "no value"},
		{Mark: Strips, Writer: "service/primary", Backup: Copied, Encoding: "a fingerprint, and then ' clean' or nothing; see views"},
		{Mark: Confined, Writer: "service/primary", Backup: Copied, Encoding: "a fingerprint; see confinedFingerprint"},
		{Mark: Unrecovered, Writer: "service/member", Backup: Copied, Encoding: "the time (RFC 3339), a space, and the member's name"},
		{Mark: Diverged, Writer: "service/primary", Backup: Copied, Encoding: "its serial in decimal, after 'moved ' if changes may pass it"},
		{Mark: Recovered, Writer: "service/primary", Backup: Copied, Encoding: "the copy's serial in decimal"},
		{Mark: Replaced, Writer: "service/primary", Backup: Copied, Encoding: "the copy's serial, a space, and ours; Entry.Until ends the warning"},
		{Mark: Unlisted, Writer: "service/files", Backup: Copied, Encoding: "no value"},
		{Mark: Vacated, Writer: "service/files", Backup: Copied, Encoding: "no value"},
		{Mark: Ineffective, Writer: "service/files", Backup: Copied, Encoding: "the text of the warning"},
		{Mark: DrainFates, Writer: "service/files", Backup: Copied, Encoding: "words of the form NAME/OWNER=FATE; see fatePrefix"},
		{Mark: Dropped, Writer: "service/secondary", Backup: Copied, Encoding: "the primaries as JSON; see config.Primary"},
		{Mark: Forced, Writer: "service/secondary", Backup: Copied, Encoding: "the current serial in decimal; Entry.Until ends the permission"},
	}
}
