package standby

import (
	"bytes"
	"encoding/binary"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/lineage"
)

// maxCredentials keeps a reference within the size of a shared value.
const maxCredentials = 40

// stampEvery is how often an unchanged reference gets a new time.
const stampEvery = 5 * time.Minute

// File is the configuration file.
type File struct {
	Path string
	// Load returns what a reload would put in force.
	Load func() (*config.Config, error)
}

// reference is the fingerprint of a primary's configuration. Different releases exchange it as JSON.
type reference struct {
	lineage.Role
	At       int64             `json:"at"`  // in milliseconds, by the primary's clock
	Key      string            `json:"key"` // the name of the key of the hashes
	Sections map[string]uint32 `json:"sections"`
	// Credentials has four bytes for each token and TSIG key. It is nil if there are too many.
	Credentials []byte `json:"credentials"`
}

// localConfig is what is known of this server's configuration.
type localConfig struct {
	inForce    *config.Config
	since      time.Time // when inForce was first seen
	prints     map[string]config.Fingerprint
	file       os.FileInfo
	unreloaded bool
}

// update reads the file again if it has changed, or if the configuration in force has.
func (l *localConfig) update(cfg *config.Config, f File) {
	if cfg != l.inForce {
		*l = localConfig{inForce: cfg, since: time.Now(), prints: cfg.Fingerprints()}
	}
	was := l.file
	l.file, _ = os.Stat(f.Path) // without the file, Load fails too
	if l.file != nil {
		readableAgain := l.file.Mode().IsRegular() // unlike a pipe
		if !readableAgain || unchanged(was, l.file) {
			return
		}
	}
	onDisk, err := f.Load()
	key := cfg.Fleet.MemberKeys[0]
	l.unreloaded = err != nil || !maps.Equal(onDisk.Fingerprints()[key].Sections, l.prints[key].Sections)
}

// unchanged reports whether two looks at a path found the same file, with the same time and size. was may be nil.
func unchanged(was, now os.FileInfo) bool {
	return os.SameFile(was, now) && was.ModTime().Equal(now.ModTime()) && was.Size() == now.Size()
}

// reference returns what this server shares as the primary.
func (l *localConfig) reference(as lineage.Role) reference {
	key := l.inForce.Fleet.MemberKeys[0]
	own := l.prints[key]
	// An unchanged value is cheap to repeat. The time must still advance, to overtake one from before the clock went back.
	at := time.Now().Truncate(stampEvery)
	if l.since.After(at) {
		at = l.since
	}
	r := reference{Role: as, At: at.UnixMilli(), Key: key, Sections: own.Sections}
	if len(own.Credentials) <= maxCredentials {
		r.Credentials = []byte{}
		for _, hash := range own.Credentials {
			r.Credentials = binary.BigEndian.AppendUint32(r.Credentials, hash)
		}
	}
	return r
}

// compare skips the sections that only one of two releases knows.
func (l *localConfig) compare(r reference) control.ConfigChange {
	c := control.ConfigChange{Match: control.MatchUnknown, Unreloaded: l.unreloaded}
	own, ok := l.prints[r.Key]
	if !ok {
		return c
	}
	c.Match = control.MatchSame
	for name, hash := range own.Sections {
		if theirs, ok := r.Sections[name]; ok && theirs != hash {
			c.Match = control.MatchDiffers
			key, _, _ := strings.Cut(name, "#")
			c.Differing = append(c.Differing, key)
		}
	}
	for name, hash := range own.Credentials {
		if r.Credentials != nil && !bytes.Contains(r.Credentials, binary.BigEndian.AppendUint32(nil, hash)) {
			c.Revived = append(c.Revived, name)
		}
	}
	slices.Sort(c.Differing)
	slices.Sort(c.Revived)
	return c
}
