package migrate

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/analyze/check"
	"geodns/internal/analyze/offline"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/osfile"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
)

// Files in the output directory.
const (
	ConfigFile = "geodns.yaml"
	ReportFile = "report.txt"
)

// file is a file of the output. It holds text, or a copy of the file at from.
type file struct {
	name, text, from string
	mode             fs.FileMode
}

// Secret adds a file that only its owner can read. It returns the file's path in the output, which
// is name in the folder dir unless that is taken.
func (im *Import) Secret(dir, name, text string) string {
	name = im.names.unique(dir+"/"+name, "")
	im.secrets = lists.AppendNew(im.secrets, dir)
	im.files = append(im.files, file{name: name, text: text, mode: 0o600})
	return name
}

// CheckOutput returns an error if Write would refuse dir.
func (im *Import) CheckOutput(dir string) error {
	at := Pos{File: dir}
	if entries, err := os.ReadDir(dir); len(entries) > 0 {
		return at.Errorf("the directory is not empty, and import never overwrites files; choose another --out")
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return at.Errorf("%v; choose another --out", errors.Unwrap(err))
	}
	if s := im.Source; s.Dir == s.Path && osfile.Inside(resolve(s.Dir), resolve(dir)) {
		return at.Errorf("the directory is inside the source, which import never changes; choose another --out")
	}
	return nil
}

// resolve follows the links in the part of a path that exists.
func resolve(path string) string {
	path, _ = filepath.Abs(path)
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	} else if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolve(parent), filepath.Base(path))
	}
	return path
}

// Write stores the result in dir, which must be missing or empty, and returns a summary. Errors that
// "geodns check" finds in the result are reported as differences.
func (im *Import) Write(dir string) (summary string, err error) {
	if err := cmp.Or(im.Source.Err(), im.CheckOutput(dir)); err != nil {
		return "", err
	}
	// An existing directory may be a mount point or the working directory, so it is not replaced.
	target := resolve(dir)
	parent := target
	if _, err := os.Stat(target); err != nil {
		parent = filepath.Dir(target)
	}
	temp := filepath.Join(parent, ".import-"+rand.Text())
	defer os.RemoveAll(temp)
	served, warnings := 0, 0
	for _, s := range append([]server{{im, "."}}, im.servers...) {
		served += s.render()
		staged, final := filepath.Join(temp, s.dir), filepath.Join(dir, s.dir)
		if err := s.store(staged, final); err != nil {
			return "", err
		}
		warnings += s.verify(staged, final)
	}
	summary = fmt.Sprintf("%s imported from %s: %s, %s, %s from geodns check\n", humanize.Count(served, "zone"), humanize.Text(im.Source.Path),
		humanize.Count(len(im.entries(true)), "difference"), humanize.Count(len(im.entries(false)), "note"), humanize.Count(warnings, "warning"))
	if err := (file{name: ReportFile, text: im.Format(math.MaxInt) + summary, mode: 0o644}).write(temp); err != nil {
		return "", err
	}
	if parent != target {
		return summary, os.Rename(temp, target)
	}
	entries, err := os.ReadDir(temp)
	for _, e := range entries {
		err = cmp.Or(err, os.Rename(filepath.Join(temp, e.Name()), filepath.Join(target, e.Name())))
	}
	return summary, err
}

// store writes one server's files into temp, which will become dir.
func (im *Import) store(temp, dir string) error {
	if err := os.MkdirAll(filepath.Join(temp, "zones"), 0o755); err != nil {
		return Pos{File: dir}.Errorf("cannot create the directory: %v", errors.Unwrap(err))
	}
	for _, f := range im.files {
		if err := f.write(temp); err != nil {
			return err
		}
	}
	// A zone such as docs.example.new looks like a backup, and is served only if it is listed.
	found, err := zonedir.NewFinder(filepath.Join(temp, "zones"), zonedir.Layout{Detect: true}).Files()
	for _, z := range im.zones {
		if _, ok := slices.BinarySearch(found, z.file); !ok {
			im.Settings.Set(Quote(z.file), "zone", z.Name(), "file")
		}
	}
	return cmp.Or(err, im.config().write(temp))
}

// render turns the zones into files, and returns the number of zones to serve.
func (im *Import) render() (served int) {
	for _, z := range im.zones {
		im.unsteerOccluded(z)
	}
	im.shareSources()
	w := &zoneWriter{im: im, declared: declare(im), includes: map[[2]string]string{}}
	for _, z := range im.zones {
		if z != w.declared.home {
			w.write(z)
		}
	}
	if home := w.declared.home; home != nil {
		w.write(home)
	}
	ignored := "/state/\n/control.sock\n"
	for _, dir := range im.secrets {
		ignored += "/" + dir + "/\n"
	}
	im.files = append(im.files, file{name: ".gitignore", text: ignored, mode: 0o644})
	return len(im.zones) + len(im.Settings.root.at([]string{"secondary"}).items)
}

// config returns geodns.yaml.
func (im *Import) config() file {
	s := &im.Settings
	var head Settings
	if len(s.Listen) > 0 {
		head.Set(List(lists.Strings(s.Listen)...), "listen")
	}
	head.Set("zones", "zones")
	head.Set("detect", "zone-files")
	head.Comment("For a system service, remove store and control to use /var/lib/geodns and /run/geodns.", "store")
	head.Set("state/geodns.db", "store")
	head.Set("control.sock", "control")
	f := file{name: ConfigFile, mode: 0o644}
	f.text = commentLines("#", "Imported from "+im.kind+". "+ReportFile+" lists what differs.") + head.root.format("") + s.root.format("")
	if s.Private {
		f.mode = 0o600
	}
	return f
}

func (f file) write(dir string) error {
	var from io.Reader = strings.NewReader(f.text)
	if f.from != "" {
		source, err := os.Open(f.from)
		if err != nil {
			return err
		}
		defer source.Close()
		from = source
	}
	path := filepath.Join(dir, filepath.FromSlash(f.name))
	if err := os.MkdirAll(filepath.Dir(path), f.mode|f.mode&0o444>>2); err != nil {
		return err
	}
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return cmp.Or(err, to.Close())
}

// verify runs "geodns check" on the result in temp, and returns the number of warnings.
func (im *Import) verify(temp, dir string) (warnings int) {
	moved := strings.NewReplacer(temp, filepath.Clean(dir))
	reject := func(file string, line int, text string) {
		im.Differs(Pos{moved.Replace(file), line}, "geodns check rejects this: %s", moved.Replace(text))
	}
	path := filepath.Join(temp, ConfigFile)
	report, err := offline.Check(path, nil, check.Options{})
	if list, ok := errors.AsType[config.Errors](err); ok {
		for _, e := range list {
			reject(e.File, e.Line, e.Message)
		}
	} else if err != nil {
		reject(path, 0, err.Error())
	}
	// Some errors, such as a mail exchanger without an address, do not keep a zone from being served.
	served := map[string]bool{}
	allServed := true
	for _, z := range report.Zones {
		served[z.File] = !z.Refused
		allServed = allServed && !z.Refused
	}
	for _, f := range report.Findings {
		switch text := strings.TrimPrefix(f.String(), f.Pos.String()+": "); {
		case f.Severity != zonefile.Error:
		case served[f.Pos.File] || (allServed && osfile.Inside(filepath.Join(temp, "zones"), f.Pos.File)):
			im.Note(Pos{moved.Replace(f.Pos.File), f.Pos.Line},
				"the zone is served, but geodns check reports an error: %s", moved.Replace(text))
		default:
			reject(f.Pos.File, f.Pos.Line, text)
		}
	}
	return report.Warnings()
}
