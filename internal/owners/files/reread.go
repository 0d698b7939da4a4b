package files

import (
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// Reread loads a zone's file although it has not changed, for example once it can be signed again.
func (ld *Loader) Reread(apex []byte) { ld.RereadAll([][]byte{apex}) }

// RereadAll is like Reread for several zones.
func (ld *Loader) RereadAll(apexes [][]byte) {
	var names []string
	for _, apex := range apexes {
		if file := ld.Dir.StateOf(wire.NameString(apex)).File; file != "" {
			names = append(names, ld.Dir.Name(file))
		}
	}
	if names != nil && !ld.Paused.Load() {
		ld.ReloadZones(Options{ScanOptions: zonedir.ScanOptions{All: true, Names: names}, collect: true})
	}
}

// RetryUnpublished loads the valid files again whose zones could not be published.
func (ld *Loader) RetryUnpublished() { ld.rereadRefused(zonedir.RuleVersion) }

// rereadRefused loads the files again that a rule has refused.
func (ld *Loader) rereadRefused(rule string) {
	var apexes [][]byte
	ld.Lock() // a scan in progress may be about to refuse a file
	for _, s := range ld.Dir.States() {
		if s.First.Rule == rule {
			apexes = append(apexes, []byte(zonefile.Apex(s.Zone)))
		}
	}
	ld.Unlock()
	ld.RereadAll(apexes)
}

// Retry schedules a read of a zone's file, even if it has not been refused: a scan in progress may be about to do so.
func (ld *Loader) Retry(apex []byte) {
	if s := ld.Dir.StateOf(wire.NameString(apex)); s.File != "" && !ld.Stopping.Load() && !ld.Paused.Load() {
		ld.retry.Store(ld.Dir.Name(s.File), nil)
		ld.retrying.Wake()
	}
}
