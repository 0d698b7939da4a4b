package zonedir

import (
	"os"
	"path"
	"path/filepath"

	"geodns/internal/dns/idn"
	"geodns/internal/dns/wire"
)

// Release 1.3.0 read a name such as bücher.example literally, and served a zone that no client asks for.

// successor returns the name under which a file's zone is served today. It differs from f.apex for such a zone.
func (f *file) successor() wire.Domain { return wire.Domain(idn.WireToASCII([]byte(f.apex))) }

// hasTwin reports whether another file has the same name in the xn-- spelling. Clients have always got that
// file's records, so it takes precedence. The caller holds f.mu.
func (f *Finder) hasTwin(name string) bool {
	folder, base := path.Split(name)
	ascii := idn.ToASCII(base)
	if ascii == base || f.layout.Names[name] != "" {
		return false
	}
	_, err := os.Lstat(filepath.Join(f.dir, folder, ascii))
	return err == nil
}
