package files

import (
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
)

// Reread loads a zone's file although it has not changed, for example once it can be signed again.
func (ld *Loader) Reread(apex []byte) {
	if file := ld.Dir.StateOf(wire.NameString(apex)).File; file != "" && !ld.Paused.Load() {
		ld.ReloadZones(Options{ScanOptions: zonedir.ScanOptions{All: true, Names: []string{ld.Dir.Name(file)}}})
	}
}
