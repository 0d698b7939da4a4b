package problem

// These sections serve several codes.
const (
	ownRunbook   = "runbooks/remedies.md#"
	notProtected = "runbooks/fleet.md#the-fleet-is-not-protected"
	notReady     = "runbooks/lost-primary.md#a-member-is-not-ready"
	oldPrimary   = "runbooks/lost-primary.md#when-the-old-primary-returns"
)

// runbooks says where the manual has the alternatives and rare cases that a remedy omits.
var runbooks = map[Code]string{
	UpdatesLost:       "runbooks/damaged-store.md#at-startup",
	FileDiffers:       ownRunbook + "a-zone-differs-from-its-file",
	FileMissing:       ownRunbook + "a-zone-has-no-file",
	UpdatesUngranted:  "update.md#when-you-revoke-the-last-key",
	RecordsKept:       ownRunbook + "a-zone-differs-from-its-file",
	RecordsMissing:    ownRunbook + "a-zone-differs-from-its-file",
	QueryAllowKept:    ownRunbook + "a-zone-stays-private",
	ClientsHidden:     "geo.md#when-all-clients-have-one-address",
	SecondaryAhead:    ownRunbook + "a-secondary-has-another-version",
	SecondaryDiffers:  ownRunbook + "a-secondary-has-another-version",
	ZoneDiverged:      ownRunbook + "a-secondary-has-another-version",
	CopySaved:         "replication.md#a-copy-from-another-history",
	SecondaryReplaced: ownRunbook + "a-version-was-overwritten",
	PrimaryWaiting:    "runbooks/fleet.md#the-primary-is-waiting",
	Exported:          oldPrimary,
	MemberExported:    oldPrimary,
	CheckoutDiffers:   notReady,
	MemberDrifted:     notReady,
	FileHeld:          ownRunbook + "a-new-primary-does-not-load-a-file",
	HeldFileShrinks:   ownRunbook + "a-new-primary-does-not-load-a-file",
	EtcdUnusable:      notProtected,
	EtcdPrefixTaken:   notProtected,
	Unprotected:       notProtected,
	PrimaryAlone:      notProtected,
	ManyTakeovers:     notProtected,
	TakeoverConfig:    ownRunbook + "a-new-primary-has-another-configuration",
}

// Runbook returns the section of the manual with further advice, as a link below docs/, or "".
func (c Code) Runbook() string { return runbooks[c] }
