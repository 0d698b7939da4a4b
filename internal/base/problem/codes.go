package problem

// The process, its sockets and its network.
var (
	NotServing         = OfServer.add("not-serving", "A listener has stopped, or the server is shutting down.")
	UpgradeFailed      = OfServer.add("upgrade-failed", "The last upgrade failed, and the old process still serves.")
	ResumeFailed       = OfServer.add("resume-failed", "The old process cannot resume all its work after a failed upgrade.")
	ReloadFailed       = OfServer.add("reload-failed", "The last reload failed, so the previous configuration is in force.")
	Isolated           = OfServer.add("isolation-started", "This server reaches neither its anchors nor other sites.")
	QueryLogFailed     = OfServer.add("dnstap-failed", "The query log cannot be written.")
	XDPUnavailable     = OfServer.add("xdp-unavailable", "AF_XDP is configured, but not in use.")
	ProxyHeaderInvalid = OfServer.add("proxy-header-invalid", "A listed load balancer sends no valid PROXY header.")
	ProxyUnlisted      = OfServer.add("proxy-unlisted", "An address that is not in `proxy-allow` sends PROXY headers.")
	TLSReloadFailed    = OfServer.add("tls-reload-failed", "The new TLS certificate or key cannot be loaded.")
	TLSInvalid         = OfServer.add("tls-certificate-invalid", "This server's TLS certificate has expired, or is not valid yet.")
	APIListenFailed    = OfServer.add("api-listen-failed", "The address in `api.listen` cannot be opened.")
	SecretExposed      = OfServer.add("secret-exposed", "Other users can access a file that holds a secret.")
	NotificationFailed = OfServer.add("notification-failed", "A receiver did not accept its last notification.")
	RouteWithdrawn     = OfServer.add("route-withdrawn", "`geodns route out` has taken this server out of routing.")
	RouteNone          = OfServer.add("route-none", "This server is taken out, and no other passes `/routez`.")
)

// The store.
var (
	StoreOpenFailed     = OfStore.add("store-open-failed", "The store cannot be opened.")
	StoreReadOnly       = OfStore.add("store-read-only", "The store is open only for reading.")
	StoreRebuilt        = OfStore.add("store-rebuilt", "The store was corrupt at startup, and has been rebuilt.")
	StoreFailed         = OfStore.add("store-failed", "A served version of a zone is not stored.")
	StoreRefusesChanges = OfStore.add("store-refuses-changes", "An update or a command was refused because it could not be stored.")
	StoreLosesState     = OfStore.add("store-loses-state", "Drains, failovers or node health are not stored.")
	UpdatesLost         = OfStore.add("updates-lost", "The store has lost a zone that accepts updates.")
)

// Zone files, and changes to zones.
var (
	FileBroken      = OfZones.add("zone-file-broken", "A zone file has an error.")
	FileDiffers     = OfZones.add("zone-file-differs", "A zone was rolled back or updated, so its file is out of date.")
	FileMissing     = OfZones.add("zone-file-missing", "A promoted server serves a zone for which it has no file.")
	UpdatesConflict = OfZones.add("updates-conflict", "Records in a file are ignored, because they conflict with dynamic records.")
	UpdatesDropped  = OfZones.add("updates-dropped", "Loading a file deleted records that updates or a former primary had added.")
	RecordsKept     = OfZones.add("records-kept", "A file was merged without its predecessor, so removed records may remain.")
	RecordsMissing  = OfZones.add("records-missing", "Updates have deleted records that the zone file has.")
	AddressReplaced = OfZones.add("address-replaced", "Updates have replaced addresses that the zone file has.")
	StandInServed   = OfZones.add("stand-in-served", "An address that replaced the zone file's is served beside the file's new one.")
	RiskyChange     = OfZones.add("risky-change", "A change that looks like a mistake is being served.")
	RiskyRefused    = OfZones.add("risky-update-refused", "An update that looks like a mistake was refused.")
	ChildZonePublic = OfZones.add("child-zone-public", "A zone below a private zone is public.")
	PullFailed      = OfZones.add("pull-failed", "`geodns pull` is failing on this server.")
	DNSSEC          = OfZones.add("dnssec-problem-found", "A signed zone has a problem with its keys, signatures or DS record.")
)

// ALIAS records.
var (
	AliasInvalid        = OfAliases.add("alias", "A served zone has an ALIAS record that cannot be used.")
	AliasLoop           = OfAliases.add("alias-loop", "The target of an ALIAS leads into a loop, or through too many names.")
	AliasEmpty          = OfAliases.add("alias-empty", "A target in this server's zones has no addresses to publish.")
	AliasPartial        = OfAliases.add("alias-partial", "An ALIAS follows only a part of its target's steering.")
	AliasTargetGone     = OfAliases.add("alias-target-gone", "An outside target has no usable address.")
	AliasLookupFailed   = OfAliases.add("alias-lookup-failed", "An outside target cannot be looked up.")
	AliasAddressDropped = OfAliases.add("alias-address-dropped", "An address of an outside target is not published.")
	AliasesOutdated     = OfAliases.add("aliases-outdated", "The new addresses of a zone's targets cannot be published.")
)

// Steering, health checks and geolocation.
var (
	Unsteered           = OfSteering.add("steering-problems-found", "A served zone has a steering error.")
	PolicyOutdated      = OfSteering.add("policy-outdated", "A policy is invalid, so answers follow its last valid version.")
	PolicyIdle          = OfSteering.add("policy-idle", "A policy has no records to steer.")
	TagUnmatched        = OfSteering.add("tag-unmatched", "A tag matches no client in the geolocation data.")
	TagIgnored          = OfSteering.add("tag-ignored", "A tag has no effect.")
	MXBackupUnknown     = OfSteering.add("mx-backup-unknown", "An MX policy does not say what its backups do with mail.")
	WithZoneMissing     = OfSteering.add("with-zone-missing", "The zone that `with=` names is not served here.")
	WithZoneRefused     = OfSteering.add("with-zone-refused", "A transferred zone may not use the zone that `with=` names.")
	WithZoneRemoved     = OfSteering.add("with-zone-removed", "The zone that `with=` names has been removed.")
	CheckOnTrial        = OfSteering.add("check-on-trial", "No node passes an edited check, so the previous check still decides.")
	CheckTrialExpired   = OfSteering.add("check-trial-expired", "No node passes an edited check, which is now in force.")
	StatusFileUnmatched = OfSteering.add("status-file-unmatched", "A status file has names that match no node.")
	CertificateExpiring = OfSteering.add("node-certificate-expiring", "A node's certificate expires soon.")
	CertificateExpired  = OfSteering.add("node-certificate-expired", "A node's certificate has expired.")
	TLSAMismatch        = OfSteering.add("tlsa-mismatch", "A mail server's certificate matches no TLSA record.")
	GeographyLoadFailed = OfSteering.add("geography-load-failed", "The configured geolocation data cannot be loaded.")
	GeographyWarning    = OfSteering.add("geography-warning", "The geolocation data is in use, but is old or has flaws.")
)

// A primary and its secondaries.
var (
	NotNotified         = OfPrimary.add("name-servers-not-notified", "Some of a zone's name servers get no NOTIFY.")
	DecisionsNotAllowed = OfPrimary.add("decisions-not-allowed", "Secondaries can fail over alone, but may not report that.")
	SecondaryAhead      = OfPrimary.add("secondary-ahead", "A secondary has a higher serial than this server.")
	SecondaryDiffers    = OfPrimary.add("secondary-differs", "A secondary has other records under this server's serial.")
	SecondaryReplaced   = OfPrimary.add("secondary-version-replaced", "This server replaced a secondary's newer version.")
	ZoneDiverged        = OfPrimary.add("zone-diverged", "A secondary has a version that did not come from this server.")
	CatalogUpdateFailed = OfPrimary.add("catalog-update-failed", "The produced catalog was not updated.")
)

// Secondary zones and consumed catalogs.
var (
	NotTransferred         = OfSecondary.add("zone-not-transferred", "A zone has not been transferred yet.")
	ZoneExpired            = OfSecondary.add("zone-expired", "A zone has expired.")
	MoreZonesUnserved      = OfSecondary.add("more-zones-unserved", "More zones have expired or are not transferred than the status lists.")
	RefreshFailed          = OfSecondary.add("refresh-failed", "Some zones cannot be refreshed.")
	PrimaryLost            = OfSecondary.add("primary-lost", "Refreshes have failed for so long that the primary counts as lost.")
	CatalogApplyFailed     = OfSecondary.add("catalog-apply-failed", "The newest version of a catalog was refused.")
	CatalogMembersRefused  = OfSecondary.add("catalog-members-refused", "A catalog's members would override names from another source.")
	CatalogMembersShadowed = OfSecondary.add("catalog-members-shadowed", "A catalog's members are served from local files.")
)

// The messages between the name servers of a fleet.
var (
	FleetCannotListen      = OfFleet.add("fleet-cannot-listen", "The address in `fleet.listen` cannot be opened.")
	FleetWrongKey          = OfFleet.add("fleet-wrong-key", "A message cannot be decrypted.")
	FleetFormatUnknown     = OfFleet.add("fleet-format-unknown", "A message comes from a release with another format.")
	FleetDuplicateName     = OfFleet.add("fleet-duplicate-name", "Two servers have the same name.")
	FleetRosterUnavailable = OfFleet.add("fleet-roster-unavailable", "A server's list of targets cannot be fetched over TCP.")
	FleetRosterFull        = OfFleet.add("fleet-roster-full", "There are more targets than a fleet votes on.")
	FleetFull              = OfFleet.add("fleet-full", "There are more servers than a fleet can have.")
	FleetCapacityLocal     = OfFleet.add("fleet-capacity-local", "A zone uses `fleet-capacity=`, but this server is in no fleet.")
	FleetCapacityPartial   = OfFleet.add("fleet-capacity-partial", "`fleet-capacity=` leaves out the load of silent servers.")
)

// The servers in fleet.servers. Metrics export each of these codes.
var (
	NoPrimary        = OfRole.add("no-primary", "No server has been promoted yet.")
	PrimarySilent    = OfRole.add("primary-silent", "No server that is heard hears the primary.")
	PrimaryCutOff    = OfRole.add("primary-unreachable", "Only other servers hear the primary.")
	PrimaryWaiting   = OfRole.add("primary-waiting", "This primary makes no changes until it is sure of its role.")
	PrimaryDamaged   = OfRole.add("primary-damaged", "The primary's store has lost a zone.")
	Exported         = OfRole.add("versions-exported", "This server exported changes that are no longer served.")
	MemberExported   = OfRole.add("member-exported", "Another server exported changes that are no longer served.")
	DrainsEnded      = OfRole.add("drains-ended", "Drains ended with a change of primary.")
	CheckoutDiffers  = OfRole.add("checkout-differs", "This server's zone files differ from the primary's.")
	FileHeld         = OfRole.add("zone-file-held", "A new primary holds a file that differs from the former primary's.")
	HeldFileShrinks  = OfRole.add("held-file-shrinks", "A held file would remove more than `shrink-limit` allows.")
	KeysNotCopied    = OfRole.add("keys-not-copied", "The primary or another signer lacks signing keys.")
	KeysLeft         = OfRole.add("keys-left", "This server is not a signer, but has private keys.")
	CommitDiffers    = OfRole.add("commit-differs", "Another server has a different commit than this primary.")
	MemberDrifted    = OfRole.add("member-drifted", "A server's configuration or files have long differed.")
	MemberPullFailed = OfRole.add("member-pull-failed", "`geodns pull` is failing on another server.")
)

// The servers with fleet.etcd. Metrics export each of these codes.
var (
	EtcdUnusable       = OfTakeover.add("etcd-unusable", "A server in `fleet.etcd.servers` cannot be used.")
	EtcdPrefixTaken    = OfTakeover.add("etcd-prefix-taken", "Something else uses `fleet.etcd.prefix`.")
	Unprotected        = OfTakeover.add("unprotected", "One more fault could stop changes.")
	PrimaryAlone       = OfTakeover.add("primary-alone", "This primary acknowledges updates without a standby.")
	ManyTakeovers      = OfTakeover.add("takeovers-frequent", "There have been many takeovers in the last hour.")
	TakeoverConfig     = OfTakeover.add("takeover-config-differs", "This server took over with a different configuration.")
	UpdatesUnrecovered = OfTakeover.add("updates-unrecovered", "A primary without a standby has lost its store, and acknowledged updates with it.")
)
