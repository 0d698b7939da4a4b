package zonedir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
)

// FindExpectations returns the expectation file beside a zone's file. It is named after that file, or after the zone. info is
// nil if there is none.
func FindExpectations(file string, apex wire.Domain) (path string, info os.FileInfo) {
	ofZone := filepath.Join(filepath.Dir(file), strings.TrimSuffix(apex.String(), "."))
	for _, stem := range slices.Compact([]string{strings.TrimSuffix(file, Suffix), ofZone, file}) {
		if info, err := os.Stat(stem + ExpectSuffix); err == nil {
			return stem + ExpectSuffix, info
		}
	}
	return "", nil
}
