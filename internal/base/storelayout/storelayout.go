// Package storelayout lists what a server stores besides zones, verdicts and commands: the files beside the store, and
// the marks in it. table.go has the list. Package zonestore describes the store's own file.
//
// Other releases read these names and encodings, so any change needs a new version of the store's layout.
package storelayout

import (
	"path/filepath"
	"strings"
)

// Item is a file or a kind of mark.
type Item struct {
	File File
	Mark Mark
	// Writer is the package that defines the encoding, below internal.
	Writer   string
	Encoding string
	Backup   Backup
}

// File names a file or directory beside the store. A name that begins with a dot is a suffix of the store's name.
type File string

// Path returns where the file of a store is.
func (f File) Path(store string) string {
	if strings.HasPrefix(string(f), ".") {
		return store + filepath.FromSlash(string(f))
	}
	return filepath.Join(filepath.Dir(store), string(f))
}

// Mark is a kind of fact that outlasts a restart, about a zone or about the whole server. Its fields are those of the
// zonestore.Key under which the fact is stored. An empty Name stands for the zone's name.
type Mark struct{ Subject, Name, Kind string }

// Backup says what geodns backup does with an item.
type Backup uint8

const (
	// Copied items are in the backup.
	Copied Backup = iota + 1
	// Emptied files are in the backup without their contents, so that a restore overwrites a newer file.
	Emptied
	// Omitted files would be false after a restore. The backup lacks them even if it has their directory.
	Omitted
	// Unneeded files are in the backup only if they lie in a directory that it has, such as that of the configuration.
	Unneeded
)

// ListFiles returns the files that a backup treats in one way.
func ListFiles(b Backup) (files []File) {
	for _, item := range ListItems() {
		if item.File != "" && item.Backup == b {
			files = append(files, item.File)
		}
	}
	return files
}
