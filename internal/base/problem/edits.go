package problem

import "slices"

// These lists have the codes whose remedies can ask for an edit. A case in tests/monitoring/remedies fails if it follows a remedy by
// editing a file, and its code is missing here.
var (
	editsConfig = []Code{
		ReloadFailed, UpgradeFailed, XDPUnavailable, ProxyHeaderInvalid, ProxyUnlisted, APIListenFailed, NotificationFailed, StoreOpenFailed,
		FileBroken, RiskyRefused, ChildZonePublic, DelegationLost, AliasLookupFailed, AliasAddressDropped,
		WithZoneMissing, WithZoneRefused, TagUnmatched, ClientsHidden, GeographyLoadFailed, GeographyWarning,
		NotNotified, DecisionsNotAllowed, CatalogMembersRefused,
		FleetCannotListen, FleetDuplicateName, FleetFull, FleetCapacityLocal, KeysLeft, EtcdPrefixTaken,
	}
	editsZones = []Code{
		FileBroken, FileDiffers, FileMissing, UpdatesDropped, UpdatesUngranted, RecordsMissing, AddressReplaced, StandInServed, DelegationForeignServer,
		AliasInvalid, AliasLoop, AliasEmpty, AliasPartial, AliasTargetGone,
		Unsteered, PolicyOutdated, PolicyIdle, TagUnmatched, TagIgnored, MXBackupUnknown, WithZoneRemoved,
		CheckOnTrial, CheckTrialExpired, TLSAMismatch,
		SecondaryAhead, SecondaryReplaced, CopySaved, ZoneDiverged, CatalogMembersRefused, CatalogMembersShadowed,
	}
)

// EditsConfig reports whether the remedy can ask for an edit of geodns.yaml, or of a file that git keeps beside it.
func (c Code) EditsConfig() bool { return slices.Contains(editsConfig, c) }

// EditsZones reports whether the remedy can ask for an edit in the zones directory.
func (c Code) EditsZones() bool { return slices.Contains(editsZones, c) }
