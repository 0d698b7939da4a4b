package zonedir

import (
	"io"
	"maps"

	"github.com/cespare/xxhash/v2"
)

// This file compares the files of two directories, such as two revisions.

// HasCopyAt reports, without parsing, whether a file has the text that r was read from. It is false if r has includes,
// because only the parser knows which files they name.
func (r *Result) HasCopyAt(path string) bool {
	if len(r.Stats.Included) > 0 {
		return false
	}
	f, err := Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	hash := xxhash.New()
	_, err = io.CopyBuffer(hash, io.LimitReader(f, DefaultMaxSize), make([]byte, 4<<10))
	return err == nil && hash.Sum64() == r.Source
}

// SameInput reports whether two valid files, each in its directory, give the same zone from the same text and includes.
func SameInput(a *Result, dirA string, b *Result, dirB string) bool {
	sameZone := a.Apex == b.Apex && a.Zone.Digest() == b.Zone.Digest()
	return sameZone && a.Source == b.Source && maps.Equal(a.includedWithin(dirA), b.includedWithin(dirB))
}

func (r *Result) includedWithin(dir string) map[string]int {
	included := map[string]int{}
	for path, records := range r.Stats.Included {
		included[Within(dir, path)] = records
	}
	return included
}
