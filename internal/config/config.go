package config

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/bulkinput"
)

// Load reads and validates the configuration at path, and checks that the referenced files and
// directories exist. Any error is of type Errors.
func Load(path string) (*Config, error) { return load(&reader{name: path}) }

// LoadCopy is like Load, but reads the configuration and each file that it names at locate(FILE).
func LoadCopy(path string, locate func(string) string) (*Config, error) {
	return load(&reader{name: path, locate: locate})
}

// LoadWithoutSecrets is like Load for a machine other than the server. It skips the absent files that
// do not decide answers, and lists them in Skipped. The result must not be served.
func LoadWithoutSecrets(path string) (*Config, error) {
	return load(&reader{name: path, noSecrets: true})
}

func load(r *reader) (*Config, error) {
	data, err := readFile(located(r, r.name))
	if errors.Is(err, fs.ErrNotExist) && r.locate == nil {
		return nil, NotFound(r.name)
	} else if err != nil {
		return nil, Errors{{File: r.name, Message: err.Error()}}
	}
	c := parseWith(r, data)
	c.Geo.AllRequired = r.needsDownloads
	if !r.unreadable {
		readFleetKeys(r, &c.Fleet) // first, because they open the sealed files
		r.checkFiles(c)
		r.checkAddresses(c)
		r.checkSources(c)
		r.checkPermissions(c)
		r.warnSkippedCertificates("tls.certificate", c.TLS.Certificate)
		r.checkSync(c)
		r.checkStarved(c)
		r.resolveKeys(c, true)
		r.resolveChecks(c, true)
		r.readCookieSecrets(&c.Cookies)
		checkFleet(r, c)
		readEtcdFiles(r, &c.Fleet.Etcd)
		checkUnreadSecrets(r, c)
		readNotificationFiles(r, &c.Notifications)
		c.Reread = r.reread
	}
	return r.finish(c)
}

// NotFound returns the error for a configuration file that does not exist.
func NotFound(path string) Errors {
	remedy := "create one with geodns init, or specify another with --config"
	if _, err := os.Stat("geodns.yaml"); err == nil {
		remedy = "to use the one in the current directory, add --config geodns.yaml"
	}
	return Errors{{File: path, Message: "file not found; " + remedy}}
}

// Parse validates the configuration in data. It uses name in errors and resolves relative paths
// against its directory. It opens no files, so Keys and Checks lack any keys, secrets and passwords
// stored in files. Any error is of type Errors.
func Parse(name string, data []byte) (*Config, error) {
	c, r := parse(name, data)
	r.checkSync(c)
	r.checkStarved(c)
	r.checkAddresses(c)
	r.resolveKeys(c, false)
	r.resolveChecks(c, false)
	checkFleet(r, c)
	return r.finish(c)
}

// ControlSocket returns the configured control socket, ignoring errors in other keys. ok is false
// if the socket cannot be determined. Falling back to the default would be unsafe, because it may
// belong to another server.
func ControlSocket(name string, data []byte) (path string, ok bool) {
	c, r := parse(name, data)
	return c.Control, !r.unreadable && !r.failed["control"]
}

// Position returns the 1-based line and column of a key, such as "fleet.etcd", in the configuration file at path.
func Position(path, key string) (line, column int) {
	data, err := readFile(path)
	if err != nil {
		return 1, 1
	}
	_, r := parse(path, data)
	at := r.places[key]
	return at.line, at.column
}

// finish returns c, or the collected errors if there are any.
func (r *reader) finish(c *Config) (*Config, error) {
	reportTypography(r)
	if len(r.errs) > 0 {
		r.errs.sort()
		return nil, r.errs
	}
	r.warnings.sort()
	r.skipped.sort()
	c.Warnings, c.Skipped = r.warnings, r.skipped
	return c, nil
}

func parse(name string, data []byte) (*Config, *reader) {
	r := &reader{name: name}
	return parseWith(r, data), r
}

func parseWith(r *reader, data []byte) *Config {
	r.places, r.failed = map[string]place{}, map[string]bool{}
	c := Default()
	r.fleet = &c.Fleet
	c.Zones = r.resolvePath(c.Zones)
	body := r.document(data)
	r.unreadable = len(r.errs) > 0
	if body != nil {
		r.mapping("", body, schema(c))
	}
	return c
}

// readFile reads at most maxSize+1 bytes, so that a device or an endless pipe cannot exhaust
// memory.
func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fileError(err, "")
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	if err != nil {
		return nil, fileError(err, "")
	}
	return data, nil
}

// checkFiles reports referenced files and directories that do not exist.
func (r *reader) checkFiles(c *Config) {
	if !r.failed["zones"] {
		info, err := os.Stat(c.Zones)
		switch {
		case err != nil && c.HasSecondaries():
			r.failKey("zones", "%s: %v", c.Zones,
				fileError(err, "directory not found; create it with mkdir, and leave it empty if all zones come by transfer"))
		case err != nil:
			r.failKey("zones", "%s: %v", c.Zones,
				fileError(err, "directory not found; create it or specify the directory that contains the zone files"))
		case !info.IsDir():
			r.failKey("zones", "%s: not a directory; specify the directory that contains the zone files", c.Zones)
		}
	}
	for _, z := range c.ZoneList {
		if _, err := os.Stat(filepath.Join(c.Zones, z.File)); err != nil {
			r.warnKey("zone."+z.Name, "file: %s: %v", z.File,
				fileError(err, "file not found in "+c.Zones+", so the zone is not served; correct the file name"))
		}
	}
	for _, f := range leaves("", schema(c)) {
		if files, list := f.value.(*[]string); list && f.missing != "" {
			for _, file := range *files {
				if !slices.Contains(c.Geo.Awaited(), file) {
					r.checkFile(f.name, file, f.missing)
				}
			}
		} else if f.missing != "" {
			r.checkFile(f.name, *f.value.(*string), f.missing)
		}
	}
	r.checkDownloadDirectories(c)
	r.checkStore(c.Store)
}

// checkFile reports an error, with remedy as the hint, unless file is a regular file.
func (r *reader) checkFile(key, file, remedy string) {
	// Geolocation data decides answers, so it is never skipped.
	if file == "" || r.failed[key] || (!strings.HasPrefix(key, "geo.") && skips(r, key, file)) {
		return
	}
	info, err := os.Stat(file)
	switch {
	case key == "tls.key" && isMissing(err): // see readSecret
		r.failKey(key, "file not found; %s", secretRemedy(r, file, remedy))
	case err != nil:
		r.failKey(key, "%s: %v", file, fileError(err, "file not found; "+remedy))
	case !info.Mode().IsRegular():
		r.failKey(key, "%s: not a regular file; %s", file, remedy)
	}
}

// publicFile reads an optional file that holds no secret. ok is false if it is not set, skipped or unreadable.
func publicFile(r *reader, key, file, remedy string) (data []byte, ok bool) {
	before := len(r.errs)
	r.checkFile(key, file, remedy)
	if file == "" || len(r.errs) > before || skips(r, key, file) {
		return nil, false
	}
	data, err := readFile(file)
	if err != nil {
		r.failKey(key, "%s: %v", file, err)
	}
	return bulkinput.Decode(data), err == nil
}

// fileError simplifies a file error. If the file does not exist, it returns the text in missing.
// Otherwise it strips the path from err, since the caller's message already includes it.
func fileError(err error, missing string) error {
	if missing != "" && errors.Is(err, fs.ErrNotExist) {
		return errors.New(missing)
	}
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return fmt.Errorf("cannot %s it: %w", pathErr.Op, pathErr.Err)
	}
	return err
}
