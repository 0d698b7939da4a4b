package offline

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/analyze/review"
	"geodns/internal/base/atomicfile"
	"geodns/internal/base/humanize"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// expectFile is an expectation file and its zone.
type expectFile struct {
	path string
	apex wire.Domain
}

// expectFiles returns the expectation files. Each is named after a zone, or after the zone's file.
func (v *Version) expectFiles() (list []expectFile, err error) {
	names, err := zonedir.NewFinder(v.Dir(), layoutOf(v.config)).Expectations()
	errs := []error{err}
	// The results are numbered from 1.
	byFile, byApex := map[string]int{}, map[wire.Domain]int{}
	for i, r := range slices.Backward(v.Results) { // so that the first one stays
		if r.Zone != nil {
			byFile[r.Name], byApex[r.Apex] = i+1, i+1
		}
	}
	for _, name := range names {
		stem, file := strings.TrimSuffix(name, zonedir.ExpectSuffix), filepath.Join(v.Dir(), name)
		apex, _ := zonefile.ParseNameLower(path.Base(stem), []byte{0})
		found := []int{byFile[stem], byFile[stem+zonedir.Suffix], byApex[wire.Domain(apex)]}
		if found = slices.DeleteFunc(found, func(number int) bool { return number == 0 }); len(found) == 0 {
			errs = append(errs, fmt.Errorf("%s:1: no zone has this name; name the file after its zone, as in example.org%s, or remove it",
				humanize.Text(v.Display(file)), zonedir.ExpectSuffix))
			continue
		}
		list = append(list, expectFile{file, v.Results[slices.Min(found)-1].Apex})
	}
	return list, errors.Join(errs...)
}

// ReadExpectations returns the contents of an expectation file.
func ReadExpectations(file string) ([]byte, error) {
	in, err := zonedir.Open(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", file, err)
	}
	defer in.Close()
	data, err := io.ReadAll(io.LimitReader(in, review.MaxFileSize+1))
	if len(data) > review.MaxFileSize {
		return nil, fmt.Errorf("%s is larger than %d MiB; cover more clients with each line", file, review.MaxFileSize>>20)
	}
	return data, err
}

// Test checks all expectation files, against a server if it is not nil.
func (v *Version) Test(server *review.Server) (results []review.Result, err error) {
	files, err := v.expectFiles()
	if err != nil {
		return nil, err
	}
	t := review.NewTester(v.Model.Model)
	t.Server = server
	for _, f := range files {
		data, err := ReadExpectations(f.path)
		if err != nil {
			return nil, v.rename(err)
		}
		some, err := t.Test(humanize.Text(v.Display(f.path)), data, f.apex)
		if err != nil {
			return nil, err
		}
		results = append(results, some...)
	}
	if results == nil {
		return nil, fmt.Errorf("no expectations found in %s; write them in NAME%s beside the zone file, or create them with --record",
			v.Display(v.Dir()), zonedir.ExpectSuffix)
	}
	return results, nil
}

// Untested returns the steered zones that have no expectation file.
func (v *Version) Untested() (zones []string) {
	files, _ := v.expectFiles() // Test reports the error
	tested := map[wire.Domain]bool{}
	for _, f := range files {
		tested[f.apex] = true
	}
	for z := range v.Snapshot().Zones.Each {
		if z.Steering != nil && len(z.Steering.Rules()) > 0 && !tested[z.Domain()] {
			zones = append(zones, wire.NameString(z.Apex()))
		}
	}
	slices.Sort(zones)
	return zones
}

// Record writes today's answers to the expectation file of each steered zone, and returns the paths.
func (v *Version) Record() (written []string, err error) {
	if v.checkout != nil {
		return nil, errors.New("--record cannot write to a git revision; specify a directory or a configuration")
	}
	if files := v.config.Geo.Awaited(); files != nil {
		return nil, fmt.Errorf("--record needs %s, or the servers would not meet the lines; run geodns geo update", humanize.Join(files, "and"))
	}
	files, err := v.expectFiles()
	if err != nil {
		return nil, err
	}
	existing := map[wire.Domain]expectFile{}
	for _, f := range slices.Backward(files) { // so that the first one stays
		existing[f.apex] = f
	}
	t := review.NewTester(v.Model.Model)
	for i := range v.Results {
		r := &v.Results[i]
		f := cmp.Or(existing[r.Apex], expectFile{strings.TrimSuffix(r.File, zonedir.Suffix) + zonedir.ExpectSuffix, r.Apex})
		var old []byte
		like, err := os.Stat(f.path)
		if err == nil {
			old, err = ReadExpectations(f.path)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return written, err
		}
		data := t.Record(old, r.Apex)
		if data == nil {
			continue
		}
		if like == nil {
			err = atomicfile.Create(f.path, atomicfile.Bytes(data))
		} else {
			err = atomicfile.Replace(f.path, like, atomicfile.Bytes(data))
		}
		if err != nil {
			return written, fmt.Errorf("cannot write %s: %w", f.path, err)
		}
		written = append(written, f.path)
	}
	if written == nil {
		return nil, fmt.Errorf("nothing to record: no zone in %s has a steered name", v.Dir())
	}
	return written, nil
}
