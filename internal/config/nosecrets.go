package config

import (
	"errors"
	"io/fs"
	"os"

	"geodns/internal/base/lists"
)

// errSkipped means that a secret file is absent, and that this has been noted.
var errSkipped = errors.New("skipped")

// skips reports whether a file that only the server needs is absent or unreadable here and may be
// skipped, and notes that. The note omits the file's name, which may be a secret pasted in by mistake.
func skips(r *reader, key, file string) bool {
	if !r.noSecrets || file == "" {
		return false
	}
	info, err := os.Stat(file)
	if err == nil && info.Mode().IsRegular() {
		var f *os.File
		if f, err = os.Open(file); err == nil {
			_ = f.Close()
		}
	}
	switch {
	case isMissing(err) && comesSealed(r, file):
		return false // it belongs in git, so the servers would lack it too
	case isMissing(err):
		skip(r, key, "not found on this machine")
	case errors.Is(err, fs.ErrPermission):
		skip(r, key, "this user cannot read it")
	default:
		return false
	}
	return true
}

// skipsSecret is like skips for a file that may be sealed.
func skipsSecret(r *reader, key, file string) bool {
	return skips(r, key, file) || skipsSealed(r, key, file)
}

func skip(r *reader, key, why string) {
	note := r.errorAt(r.places[key], "skipped "+key+": "+why)
	note.Key = key
	r.skipped = lists.AppendNew(r.skipped, note)
}
