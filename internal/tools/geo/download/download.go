// Package download owns the downloading of database and geofeed updates.
//
// Invariant: files are replaced atomically, and only with content that the server's parser accepts.
// Downloads have size and time limits. Credentials never appear in errors or files.
package download

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"geodns/internal/base/osfile"
	"geodns/internal/geo"
	"geodns/internal/tools/geo/remote"
)

// Maximum download sizes in bytes, before and after decompression.
const (
	MaxDatabase = 1 << 30
	MaxFeed     = 64 << 20
)

// Job describes how to update one file.
type Job struct {
	Source
	File  string
	Limit int64
	// Check validates content with the server's parser.
	Check func(content []byte) (geo.Info, error)
	// Force downloads even an unchanged file, and accepts an older or much smaller one.
	Force bool
}

// receipt is metadata stored next to a file to avoid redundant downloads. Checksums are SHA-256.
type receipt struct {
	URL      string `json:"url-sum"`
	Download string `json:"download-sum"`
	Content  string `json:"content-sum"`
	ETag     string `json:"etag"`
	Modified string `json:"last-modified"`
}

func sum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// Run updates the file and returns its new metadata, or nil if the file was already up to date.
func (j *Job) Run(ctx context.Context, c *remote.Client, now time.Time) (info *geo.Info, err error) {
	f, err := os.Open(j.File)
	if errors.Is(err, fs.ErrNotExist) {
		if err := prepareDirectory(filepath.Dir(j.File)); err != nil {
			return nil, err
		}
		return j.replaceFile(ctx, c, nil, now)
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	stat, err := f.Stat()
	if err != nil {
		return nil, err
	}
	unread := osfile.View(f, int(stat.Size()), func(old []byte) { info, err = j.replaceFile(ctx, c, old, now) })
	return info, cmp.Or(unread, err)
}

// prepareDirectory fails before a first download that could not be saved.
func prepareDirectory(dir string) error {
	if err := cmp.Or(os.MkdirAll(dir, 0o755), osfile.Writable(dir)); err != nil {
		return fmt.Errorf("cannot write to %s: %w; correct the path (the package's server can only write below /var/lib/geodns)",
			dir, osfile.WithoutPath(err))
	}
	return nil
}

func (j *Job) replaceFile(ctx context.Context, c *remote.Client, old []byte, now time.Time) (*geo.Info, error) {
	content, next, err := j.fetch(ctx, c, j.lastReceipt(old))
	if errors.Is(err, errUnchanged) {
		return nil, nil
	}
	var info *geo.Info
	if err == nil && (len(old) == 0 || !bytes.Equal(content, old)) {
		info, err = j.install(ctx, old, content, now)
	}
	if err == nil {
		text, _ := json.Marshal(next)
		_ = geo.Replace(j.File+".receipt", j.File, text) // A failure only costs an extra download.
	}
	return info, err
}

// lastReceipt returns the metadata saved by the previous download. The result is empty if Force is
// set or the file has since been modified.
func (j *Job) lastReceipt(content []byte) (r receipt) {
	text, err := os.ReadFile(j.File + ".receipt")
	if j.Force || err != nil || json.Unmarshal(text, &r) != nil || r.Content != sum(content) {
		return receipt{}
	}
	return r
}

func (j *Job) install(ctx context.Context, old, content []byte, now time.Time) (*geo.Info, error) {
	info, err := j.Check(content)
	if err != nil {
		// Redact quoted content, because an error page may echo the token.
		text := regexp.MustCompile(`"(\\.|[^"\\])*"`).ReplaceAllString(err.Error(), `"..."`)
		return nil, errors.New("the download is not usable: " + text)
	}
	if info.Networks == 0 {
		return nil, errors.New("the download contains no location data; check the URL (and the \"within\" list, if it is a feed)")
	}
	was, _ := j.Check(old) // An invalid old file is neither compared nor backed up.
	if why := suspicious(was, info, now); why != "" && !j.Force {
		return nil, fmt.Errorf("the download %s; use --force to accept it", why)
	}
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return nil, err // downloads may have been paused during the checks
	}
	if was.Networks > 0 {
		if err := geo.Replace(j.File+".previous", j.File, old); err != nil {
			return nil, err
		}
	}
	return &info, geo.Replace(j.File, j.File, content)
}

func suspicious(was, is geo.Info, now time.Time) string {
	date := is.Built.Format(time.DateOnly)
	switch {
	case is.Built.After(now.AddDate(0, 0, 2)): // A future date would block later updates.
		return "is dated " + date + ", in the future"
	case !is.Built.IsZero() && is.Built.Before(was.Built):
		return fmt.Sprintf("(%s) is older than the current file (%s)", date, was.Built.Format(time.DateOnly))
	case 2*is.Networks < was.Networks:
		return fmt.Sprintf("has fewer than half as many networks as the current file (%d, down from %d)", is.Networks, was.Networks)
	}
	return ""
}
