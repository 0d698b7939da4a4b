package publish

// Trouble is the log message for a publishing failure.
type Trouble string

// Publishing failures passed to Options.Failed.
const (
	// Refused means that a version from a file can't be served.
	Refused Trouble = "new zone version rejected: still serving the previous version"
	// Outdated means that steering failed to recompile after a dependency changed.
	Outdated          Trouble = "zone steering is no longer valid: keeping the previous policies"
	StoreFailed       Trouble = "cannot store zone version: serving it anyway, with a gap in the history"
	HistoryReadFailed Trouble = "cannot read zone history from the store: starting a new history"
	// RewindFailed means that the merge baseline could not be reverted after a rollback.
	RewindFailed Trouble = "the zone was rolled back, but future file edits may merge incorrectly: " +
		"base the next edit on the output of geodns zone export"
	// SigningFailed means that a zone's keys, or the clock, keep it from being signed.
	SigningFailed Trouble = "cannot sign the zone: no new signed version is published until this is fixed"
	// CommandsUnsigned means that the _state records are out of date because the zone can't be signed.
	CommandsUnsigned Trouble = "drains and failovers not replicated: the zone cannot be signed; " +
		"run drain on each secondary too; only the servers in fleet.servers still follow failovers"
	// AliasesOutdated means that the new addresses of ALIAS targets could not be published.
	AliasesOutdated Trouble = "cannot publish the new addresses of ALIAS targets: keeping the previous ones"
	// CompactionFailed means that the journal could not be compacted and will keep growing.
	CompactionFailed Trouble = "cannot compact the zone journal"
)

// Event returns the stable event name for the log.
func (t Trouble) Event() string {
	switch t {
	case Refused:
		return "version-refused"
	case Outdated:
		return "steering-outdated"
	case StoreFailed:
		return "version-store-failed"
	case HistoryReadFailed:
		return "history-read-failed"
	case RewindFailed:
		return "seed-rewind-failed"
	case SigningFailed:
		return "signing-failed"
	case CommandsUnsigned:
		return "commands-unsigned"
	case AliasesOutdated:
		return "aliases-outdated"
	case CompactionFailed:
		return "compaction-failed"
	}
	return "publish-failed"
}

// SignError is a failure to sign a version of a zone.
type SignError struct {
	Zone string
	Err  error
}

func (e SignError) Error() string { return "cannot sign " + e.Zone + ": " + e.Err.Error() }
func (e SignError) Unwrap() error { return e.Err }
