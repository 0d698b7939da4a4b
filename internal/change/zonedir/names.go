package zonedir

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// Layout says which files of a directory are zone files. A file's name is its path from that
// directory, with slashes.
type Layout struct {
	// Names maps the names of configured files to their zones.
	Names map[string]string
	// Detect recognises zone files by their names and contents, also in subfolders. Without it, they
	// are the files named NAME.zone in the directory itself.
	Detect bool
}

// mayBeZone reports whether a file can be a zone file. Without Detect, it then is one.
func (l Layout) mayBeZone(name string) bool {
	switch {
	case l.Names[name] != "":
		return true
	case hidden(name):
		return false
	case l.Detect && !strings.HasSuffix(name, ExpectSuffix):
		return true
	}
	return strings.HasSuffix(name, Suffix) && !strings.Contains(name, "/")
}

// Origin returns a file's initial origin, in lower-case wire form. With Detect, it is nil if the
// file's name implies no zone.
func (l Layout) Origin(name string) ([]byte, error) {
	zone := l.Names[name]
	switch {
	case zone != "":
	case l.Detect:
		if zone = impliedZone(name); zone == "" {
			return nil, nil
		}
	case strings.HasSuffix(name, Suffix):
		zone = strings.TrimSuffix(path.Base(name), Suffix)
	default: // named on the command line
		zone = cmp.Or(impliedZone(name), path.Base(name))
	}
	origin, err := zonefile.ParseName(strings.TrimSuffix(zone, ".")+".", nil)
	if err != nil {
		return nil, fmt.Errorf("%q is not a valid domain name: %w", zone, err)
	}
	return wire.AppendLower(nil, origin), nil
}

// Implies reports whether a file's name, or its entry in the configuration, stands for a zone. A name cannot have the
// slash of a classless reverse zone, so it may have a hyphen or an underscore there.
func (l Layout) Implies(name string, apex []byte) bool {
	origin, _ := l.Origin(name)
	mayReplaceSlash := l.Names[name] == ""
	return origin != nil && slices.EqualFunc(origin, apex, func(inName, inZone byte) bool {
		standsForSlash := inZone == '/' && (inName == '-' || inName == '_')
		return inName == inZone || (mayReplaceSlash && standsForSlash)
	})
}

// FileName returns the name to give to the file of a zone, whose name has no final dot.
func FileName(zone string) string { return strings.ReplaceAll(zone, "/", "-") + Suffix }

// SetLayout changes which files are zone files. It may be called between scans.
func (d *Dir) SetLayout(l Layout) {
	old := d.places.setLayout(l)
	d.Finder.setLayout(l)
	for name, f := range d.files {
		if old.Names[name] != l.Names[name] || old.Detect != l.Detect {
			f.stamps = nil // The file may have another origin, so force a read.
		}
	}
}

// Name returns the name of the file at a path from a Result or State.
func (d *Dir) Name(path string) string { return Within(d.path, path) }

func (p *places) setLayout(l Layout) (old Layout) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old, p.names = p.names, l
	return old
}

func (p *places) named() Layout {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.names
}

// Within returns the path of a file relative to dir, with slashes. Both arguments may be absolute or
// relative.
func Within(dir, file string) string {
	rel, err := filepath.Rel(dir, file)
	if err == nil && filepath.IsLocal(rel) {
		return filepath.ToSlash(rel)
	}
	abs, _ := filepath.Abs(dir)
	resolved, _ := filepath.EvalSymlinks(abs)
	whole, _ := filepath.Abs(file)
	for _, base := range [...]string{abs, resolved} {
		if r, err := filepath.Rel(base, whole); err == nil && filepath.IsLocal(r) {
			return filepath.ToSlash(r)
		}
	}
	if err != nil || filepath.IsAbs(file) {
		return file
	}
	return filepath.ToSlash(rel)
}
