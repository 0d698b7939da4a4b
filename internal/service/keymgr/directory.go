package keymgr

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/bulkinput"
	"geodns/internal/base/osfile"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// directory is the path of the key directory. For each zone it holds the files of the keys that
// sign, and K<zone>+state.json. The files of other keys move to the subdirectory "retired".
type directory string

const (
	stateSuffix = "+state.json"
	// spareSuffix names a state that is not in force: see succession.go.
	spareSuffix = "+spare.json"
	// stateFormat 2 added doubts, the keys of another signer, and algorithm roll-overs.
	stateFormat = 2
)

// zoneName returns a zone's name in the form that the configuration uses.
func zoneName(text string) (string, error) {
	apex, err := zonefile.ParseNameLower(text, []byte{0})
	if err != nil {
		return "", fmt.Errorf("%q is not a valid zone name: %w", text, err)
	}
	return wire.NameString(apex), nil
}

// filePrefix returns how the names of a zone's files begin.
func filePrefix(zone wire.Domain) string {
	name := []byte("K")
	for apex := zone; len(apex) > 1; apex = apex.Parent() {
		for _, c := range []byte(apex[1 : 1+apex[0]]) {
			if ('a' <= c && c <= 'z') || ('0' <= c && c <= '9') || c == '-' || c == '_' {
				name = append(name, c)
			} else {
				name = fmt.Appendf(name, "%%%02X", c)
			}
		}
		name = append(name, '.')
	}
	return strings.TrimSuffix(string(name), ".") + "."
}

func (d directory) path(name ...string) string {
	return filepath.Join(append([]string{string(d)}, name...)...)
}

// list returns the names of the key and state files, by their filePrefix.
func (d directory) list() (map[string][]string, error) {
	names := map[string][]string{}
	entries, err := os.ReadDir(string(d))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return names, fmt.Errorf("cannot read the key directory: %w; give the server's user access to it, and run geodns reload", err)
	}
	for _, e := range entries {
		prefix, _, _ := strings.Cut(e.Name(), "+")
		isState := strings.HasSuffix(e.Name(), stateSuffix) || strings.HasSuffix(e.Name(), spareSuffix)
		if _, isKey := control.KeyName(e.Name()); isKey || isState {
			names[prefix] = append(names[prefix], e.Name())
		}
	}
	return names, nil
}

// modified returns when a file was last added or removed, or zero if that is unknown.
func (d directory) modified() time.Time {
	if info, err := os.Stat(string(d)); err == nil {
		return info.ModTime()
	}
	return time.Time{}
}

// readPairs reads the keys in the named files.
func (d directory) readPairs(names ...string) ([]*pair, error) {
	var files []control.KeyFile
	for _, name := range names {
		text, err := os.ReadFile(d.path(name))
		if err != nil {
			return nil, err
		}
		files = append(files, control.KeyFile{Name: d.path(name), Text: string(text)})
	}
	return parsePairs(files)
}

// findPairs returns a zone's keys among the named files. A crash may have left one file of a key.
func (d directory) findPairs(s *state, names []string) (pairs []*pair, err error) {
	var whole, halves []string // the files of keys that have both, and of those that have only one
	for _, file := range names {
		name, isKey := control.KeyName(file)
		stoppedSigning := func(k key) bool { return !k.signs() && k.fileName(s.Zone) == name }
		switch {
		case !isKey:
		case slices.Contains(names, name+".key") && slices.Contains(names, name+".private"):
			whole = append(whole, file)
		case slices.ContainsFunc(s.Keys, stoppedSigning):
			// The crash came while the key was being retired, so the remaining file is not needed.
		default:
			halves = append(halves, file)
		}
	}
	if pairs, err = d.readPairs(whole...); err != nil {
		return nil, err
	}
	// A .private file is enough, because its name tells which of the possible public keys is meant.
	// A lone .key file, or an unreadable one, gives no pair here.
	for _, file := range halves {
		text, _ := os.ReadFile(d.path(file))
		list, _ := parseLone(s.Zone, bulkinput.Decode(string(text)))
		pairs = append(pairs, slices.DeleteFunc(list, func(p *pair) bool { return p.fileName(s.Zone)+".private" != file })...)
	}
	if len(pairs) == 0 && len(halves) > 0 {
		return d.readPairs(halves[0]) // to report the missing file
	}
	// The files were chosen by their names, but only their contents say which zone they belong to.
	return slices.DeleteFunc(pairs, func(p *pair) bool { return p.zone != s.Zone }), nil
}

// loadKey is like readKey, but its errors have remedies.
func (d directory) loadKey(zone string, p public) (*pair, error) {
	found, err := d.readKey(zone, p)
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("cannot load key %d: %w; make the file readable for the server's user, and run geodns reload", p.tag(), err)
	} else if err != nil {
		return nil,
			fmt.Errorf(`cannot load key %d: %w; restore it with geodns dnssec import, or see "A lost key" in dnssec.md`, p.tag(), err)
	}
	return found, nil
}

// readKey returns the private half of a zone's key.
func (d directory) readKey(zone string, p public) (*pair, error) {
	name := p.fileName(zone)
	list, err := d.readPairs(name+".key", name+".private")
	if err == nil && list[0].public != p {
		err = fmt.Errorf("%s.key holds another key than the published one", d.path(name))
	} else if err == nil && list[0].private == nil {
		err = fmt.Errorf("%s.private does not hold the private key", d.path(name))
	}
	if err != nil {
		return nil, err
	}
	return list[0], nil
}

// wrote reports whether a key's files are exactly as geodns writes them. It writes only the keys that sign.
func (d directory) wrote(p *pair) bool {
	return p.private != nil && !slices.ContainsFunc(p.files(), func(f control.KeyFile) bool {
		text, err := os.ReadFile(d.path(f.Name))
		return err != nil || string(text) != f.Text
	})
}

// fileVersion changes when a file is replaced or edited.
type fileVersion struct{ inode, size, modified int64 }

func versionOf(info os.FileInfo) fileVersion {
	return fileVersion{int64(osfile.ID(info).Inode), info.Size(), info.ModTime().UnixNano()}
}

var errFileLost = errors.New("a restart would stop signing")

// check returns an error if a restart would not find a zone's keys. It parses only the .private files
// that are not among those known to be intact.
func (d directory) check(s *state, known []fileVersion) (intact []fileVersion, err error) {
	for _, one := range s.with(key.signs) {
		path := d.path(one.fileName(s.Zone))
		_, err := statReadable(path + ".key")
		info, privateErr := statReadable(path + ".private")
		err = cmp.Or(err, privateErr)
		if err == nil && !slices.Contains(known, versionOf(info)) {
			_, err = d.readKey(s.Zone, one.public)
		}
		switch {
		case errors.Is(err, fs.ErrPermission):
			return nil, fmt.Errorf("%w: %w; make the file readable for the server's user", errFileLost, err)
		case err != nil:
			return nil, fmt.Errorf("%w: %w; to put the keys back from memory, run %s DIRECTORY and then geodns dnssec import DIRECTORY",
				errFileLost, err, s.command("export"))
		case info.Mode()&0o007 != 0:
			return nil, fmt.Errorf("all users can access %s.private; run chmod 600 on it", path)
		}
		intact = append(intact, versionOf(info))
	}
	return intact, nil
}

// statReadable is like os.Stat, but fails if the file cannot be opened.
func statReadable(path string) (os.FileInfo, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Stat()
}

func (d directory) readState(name string) (s state, err error) {
	text, err := os.ReadFile(d.path(name))
	if err != nil {
		return s, fmt.Errorf("%w; give the server's user access to the file, and run geodns reload", err)
	}
	err = json.Unmarshal(text, &s)
	if s.Format > stateFormat {
		return state{}, fmt.Errorf("%s was written by a newer geodns; upgrade this server", d.path(name))
	}
	if err != nil || !isStateFileOf(name, s.Zone) || !s.valid() {
		return state{}, fmt.Errorf("%s is damaged; delete it and run geodns reload, which rebuilds it from the key files", d.path(name))
	}
	return s, nil
}

// isStateFileOf reports whether a zone's name has the form that the configuration uses, and file is the name of its state file.
func isStateFileOf(file, zone string) bool {
	canonical, _ := zoneName(zone)
	prefix := filePrefix(zonefile.Apex(zone))
	return canonical == zone && (prefix+stateSuffix == file || prefix+spareSuffix == file)
}

// renameState changes the suffix of a zone's state file.
func (d directory) renameState(zone wire.Domain, from, to string) error {
	return os.Rename(d.path(filePrefix(zone)+from), d.path(filePrefix(zone)+to))
}

// encode sets the format of s, and returns the text of its file.
func (s *state) encode() []byte {
	s.Format = s.format()
	text, _ := json.MarshalIndent(s, "", "  ")
	return append(text, '\n')
}

// write stores new keys and then the state that refers to them, so that a crash never leaves a state
// without its keys.
func (d directory) write(s *state, added ...*pair) error {
	if d == "" {
		return errors.New(`there is no key directory; set "store" in the configuration and restart the server`)
	}
	var files []control.KeyFile
	for _, p := range added {
		files = append(files, p.files()...)
	}
	stateFile := filePrefix(s.apex()) + stateSuffix
	files = append(files, control.KeyFile{Name: stateFile, Text: string(s.encode())})
	err := os.MkdirAll(string(d), 0o700)
	var created []string
	for i := 0; i < len(files) && err == nil; i++ {
		path := d.path(files[i].Name)
		if _, err := os.Lstat(path); err != nil {
			created = append(created, path)
		}
		err = atomicfile.Secret(path, atomicfile.Bytes([]byte(files[i].Text)))
	}
	if err == nil {
		return nil
	}
	// If the zone has no state file, the next attempt would adopt the key files that it finds, even half a key.
	if _, statErr := os.Stat(d.path(stateFile)); statErr != nil {
		for _, path := range created {
			_ = os.Remove(path)
		}
	}
	return fmt.Errorf("cannot write to the key directory %s: %w; free some space or give the server's user access to it",
		d, cmp.Or(errors.Unwrap(err), err))
}

// retire moves the files of keys that no longer sign, so that they are not adopted if the state is
// lost. A failure only leaves them where they are.
func (d directory) retire(s *state) {
	for _, k := range slices.DeleteFunc(slices.Clone(s.Keys), key.signs) {
		name := k.fileName(s.Zone)
		if slices.ContainsFunc(s.with(key.signs), func(other key) bool { return other.fileName(s.Zone) == name }) {
			continue // an imported key may have the tag of a retired one
		}
		d.retireFile(name + ".key")
		d.retireFile(name + ".private")
	}
}

// retireFile moves a file to the subdirectory "retired", and reports whether it is gone.
func (d directory) retireFile(name string) bool {
	if _, err := os.Lstat(d.path(name)); err != nil {
		return true
	}
	return os.MkdirAll(d.path("retired"), 0o700) == nil && os.Rename(d.path(name), d.path("retired", name)) == nil
}
