package versions

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/base/atomicfile"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/dns/zonemd"
	"geodns/internal/service/files"
	"geodns/internal/steer"
)

// exportFilter selects the RRsets to export.
type exportFilter struct{ stripped, all bool }

func (e exportFilter) takes(z *zone.Zone, owner []byte, t wire.Type) bool {
	switch {
	case e.stripped:
		return !steer.Hidden(z.Relative(owner)) && !boundToThisServer(z, owner, t)
	case e.all:
		return true
	}
	return !publish.IsStateName(z, owner) && !dnssec.Generated(z, owner, t) && !alias.Generated(z, owner, t)
}

// boundToThisServer reports whether a public RRset would be wrong on another server, which signs the zone itself
// and has no steering. The DS records that this server keeps for its child zones stay right.
func boundToThisServer(z *zone.Zone, owner []byte, t wire.Type) bool {
	if t == zonemd.Type && len(owner) == len(z.Apex()) {
		return dnssec.Managed(z) || steer.Declared(z) // the digest covers records that are left out
	}
	return t != wire.TypeDS && dnssec.Generated(z, owner, t)
}

// addRecord writes a record, or the ALIAS that it stands for.
func (e exportFilter) addRecord(f *zonefile.Writer, z *zone.Zone, rr *wire.RR) error {
	if rel, ok := alias.Declaration(z, rr); ok && !e.all {
		if target, problems := steertxt.ParseAlias(rr.Data, z.Apex()); problems == nil {
			return f.AddAlias(slices.Concat(rel, z.Apex()), rr.TTL, []byte(target))
		}
	}
	return f.Add(rr)
}

// Export finds a version of a zone and returns a function that writes it.
func (vs *Commands) Export(name string, o control.ExportRequest) (func(io.Writer) error, error) {
	apex, z, err := vs.Find(name)
	switch {
	case err != nil:
		return nil, err
	case z == nil:
		return nil, ErrNoVersion(apex)
	}
	if o.Serial != nil {
		undo, err := vs.undoChanges(apex, z, *o.Serial)
		if err != nil {
			return nil, err
		}
		if z, err = z.Apply(undo); err != nil {
			return nil, fmt.Errorf("the stored history of %s does not go back to serial %d: %w", apex.String(), *o.Serial, err)
		}
	}
	if o.Stripped {
		if z, err = alias.Widened(z); err != nil {
			return nil, fmt.Errorf("cannot add the addresses of the aliases in %s: %w", apex.String(), err)
		}
	}
	return func(w io.Writer) error {
		_, err := export(w, z, exportFilter{stripped: o.Stripped, all: o.All})
		return err
	}, nil
}

// Write writes a zone as geodns zone export does.
func Write(w io.Writer, z *zone.Zone) error {
	_, err := export(w, z, exportFilter{})
	return err
}

// export writes a zone as a master file in canonical order (RFC 4034 6.1), starting with the SOA.
// It returns the number of records written.
func export(w io.Writer, z *zone.Zone, which exportFilter) (records int, err error) {
	owners, ttl := ownersOf(z, which)
	f := zonefile.NewWriter(w, z.Apex(), ttl, fmt.Sprintf("%s serial %d, exported by geodns", wire.NameString(z.Apex()), z.Serial()))
	var sets []zone.RRset
	for _, owner := range owners {
		n, _ := z.Find(owner)
		sets = sets[:0]
		for it := n.All(); it.Next(); {
			if which.takes(z, owner, it.Set.Type) {
				sets = append(sets, it.Set)
			}
		}
		slices.SortStableFunc(sets, func(a, b zone.RRset) int {
			return cmp.Or(cmp.Compare(zonefile.Rank(a.Type), zonefile.Rank(b.Type)), cmp.Compare(a.Type, b.Type))
		})
		for i := range sets {
			s := &sets[i]
			for data := range wire.Records(s.Records) {
				if which.stripped && steer.HiddenRecord(z.Relative(owner), s.Type, data) {
					continue
				}
				if err := which.addRecord(f, z, &wire.RR{Owner: owner, Type: s.Type, TTL: s.TTL, Data: data}); err != nil {
					return records, err
				}
				records++
			}
		}
	}
	return records, f.Close()
}

// ownersOf returns the sorted owner names and the most common RRset TTL.
func ownersOf(z *zone.Zone, which exportFilter) (owners [][]byte, ttl uint32) {
	ttls := map[uint32]int{}
	for owner, s := range z.Each {
		if !which.takes(z, owner, s.Type) {
			continue
		}
		ttls[s.TTL]++
		if len(owners) == 0 || !bytes.Equal(owner, owners[len(owners)-1]) {
			owners = append(owners, bytes.Clone(owner))
		}
	}
	slices.SortFunc(owners, wire.CompareNames)
	for t, n := range ttls {
		if n > ttls[ttl] || (n == ttls[ttl] && t < ttl) {
			ttl = t
		}
	}
	return owners, ttl
}

// includes matches the $INCLUDE directive (RFC 1035 5.1), also after a byte order mark.
var includes = regexp.MustCompile(`(?im)^\x{feff}?\$INCLUDE\b`)

// WriteZone exports a zone to its own file. It first loads pending edits so that they are not lost,
// and afterwards reloads the file to confirm that it yields the same zone.
func (vs *Commands) WriteZone(name string) (out control.WriteResult, err error) {
	apex, _, err := vs.Find(name)
	if err != nil {
		return out, err
	}
	out.Zone = apex.String()
	if vs.Settings.Secondary(apex) {
		return out, fmt.Errorf("%s is a secondary zone and has no file here", out.Zone)
	}
	var refused error
	r := vs.Files.Serially(false, func(*control.Reload) ([]zonedir.Result, error) {
		path, err := vs.fileOf(out.Zone)
		if err != nil {
			refused = err
			return nil, nil
		}
		var results []zonedir.Result
		for range maxWriteAttempts {
			read, err := vs.Files.Load(files.Options{ScanOptions: zonedir.ScanOptions{Names: []string{vs.Dir.Name(path)}}})
			results = append(results, read...)
			if err != nil {
				return results, err
			}
			refused = vs.writeFile(apex, &out)
			if !errors.Is(refused, errEdited) {
				break
			}
		}
		if refused != nil || out.Same {
			return results, nil
		}
		// Bypass the shrink limit, because any deletions are already in effect.
		more, err := vs.Files.Load(files.Options{ScanOptions: zonedir.ScanOptions{Names: []string{vs.Dir.Name(path)}, Force: true}})
		return append(results, more...), err
	})
	if refused == nil && r.Error != "" {
		return out, errors.New(r.Error)
	}
	return out, refused
}

// fileOf returns the path of a zone's file, or an error if it is missing or broken.
func (vs *Commands) fileOf(name string) (string, error) {
	s := vs.Dir.StateOf(name)
	switch {
	case s.File == "":
		return "", fmt.Errorf("%s has no zone file: run geodns zone export without --write to print it", name)
	case s.Held:
		return "", fmt.Errorf("a change of %s is held, and overwriting %s would lose it: revert or confirm the change first", name, s.File)
	case !s.Broken.IsZero():
		return "", fmt.Errorf("file %s for zone %s has errors, and overwriting it would lose your edits: fix or remove the file first",
			s.File, name)
	}
	return s.File, nil
}

// writeFile writes the current version under the zone's lock. Otherwise, reading the file back
// could undo a concurrent update.
func (vs *Commands) writeFile(apex wire.Domain, out *control.WriteResult) error {
	path, err := vs.fileOf(out.Zone)
	if err != nil {
		return err
	}
	out.File = path
	if z := vs.Publisher.Serving(apex); publish.CarriedList(z) != nil && vs.Publisher.QueryACLs.Discloses(z, vs.Settings.Zones().Zone(apex).Access) {
		return fmt.Errorf("%s has private records, but no query-allow, so writing them to %s would disclose them: %s",
			out.Zone, path, vs.Settings.Workflows().Config.Apply("first restore its query-allow"))
	}
	err = vs.Publisher.Admit(publish.KindExport, publish.Change{Apex: apex}, vs.Files.IsHeld(apex))
	if errors.Is(err, publish.ErrFileHeld) {
		return fmt.Errorf("%w, and overwriting %s would lose its edits: accept it with geodns zone reload %s, "+
			"or replace it with the output of geodns zone export", err, path, out.Zone)
	}
	changed := vs.Publisher.Edit(apex, publish.KindExport, func(cur *zone.Zone) []publish.Version {
		var text bytes.Buffer
		var records *zone.Zone
		if records, err = vs.asFile(cur); err == nil {
			out.Records, err = export(&text, records, exportFilter{})
		}
		if err != nil {
			return nil
		}
		out.Serial = cur.Serial()
		if out.Same, err = replaceFile(path, vs.Dir.StateOf(out.Zone).Source, text.Bytes()); err != nil || out.Same {
			return nil
		}
		if vs.Files.Merges(apex) {
			// This version is the baseline for future merges. A crash before it is stored is
			// harmless: the file is then merged as an edit that has already been applied.
			err = vs.Publisher.Storage.StoreBaseline(records)
		}
		return nil
	})
	return cmp.Or(err, changed)
}

// asFile returns a zone without its _state records, and without what sealing and signing added.
func (vs *Commands) asFile(cur *zone.Zone) (*zone.Zone, error) {
	c := &zone.Changeset{}
	sealed := vs.Settings.Zones().Zone(cur.Domain()).Sealed
	for owner, s := range cur.Each {
		sealDigest := sealed && s.Type == zonemd.Type && len(owner) == len(cur.Apex())
		if !(exportFilter{}).takes(cur, owner, s.Type) || sealDigest {
			c.Del = s.AppendTo(c.Del, slices.Clone(owner))
		}
	}
	return cur.Apply(c)
}

// errEdited means that the file was modified after it was read.
var errEdited = errors.New("the zone file changed during the export: finish editing and try again")

// maxWriteAttempts limits the attempts to write a file that keeps changing.
const maxWriteAttempts = 5

// replaceFile atomically replaces a file's contents, preserving its owner and mode. It writes
// nothing if the contents are the same or the file has changed since it was read.
func replaceFile(path string, read uint64, text []byte) (same bool, err error) {
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return false, err
	}
	old, err := os.ReadFile(path)
	switch {
	case err != nil:
		return false, err
	case bytes.Equal(old, text):
		return true, nil
	case includes.Match(old):
		return false,
			fmt.Errorf("%s has $INCLUDE directives that would be lost: inline the included records first, or export to another file", path)
	case xxhash.Sum64(old) != read:
		return false, errEdited
	}
	info, err := os.Stat(path)
	if err != nil {
		return false, err
	}
	return false, writeAtomically(path, text, info)
}

// writeAtomically replaces the file described by old, preserving its owner and mode. If old is nil,
// it creates the file, which must not exist.
func writeAtomically(path string, text []byte, old fs.FileInfo) (err error) {
	if old == nil {
		err = atomicfile.Create(path, atomicfile.Bytes(text))
	} else {
		err = atomicfile.Replace(path, old, atomicfile.Bytes(text))
	}
	switch pe, ok := errors.AsType[*fs.PathError](err); {
	case errors.Is(err, atomicfile.ErrOwner):
		return fmt.Errorf("cannot write %s: %w, or export without --write to another file and move that into place", path, err)
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf(
			"cannot write %s: %w; under systemd, see ReadWritePaths in docs/install.md, or save the output of geodns zone export instead",
			path, syscall.EROFS)
	case ok:
		return fmt.Errorf("cannot write %s: %w; the server (user %d) needs free space and write access to %s",
			path, pe.Err, os.Geteuid(), filepath.Dir(path))
	case err != nil:
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	return nil
}
