//go:build linux

package join

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"geodns/internal/analyze/offline"
	"geodns/internal/base/osfile"
	"geodns/internal/config"
	"geodns/internal/tools/pull"
)

// This file deals with the files that the configuration names, but that git does not deliver.

const copyRemedy = "copy it from another member, and join again"

// Download fetches one file of geolocation data, within a time limit.
type Download struct {
	File string
	Run  func(context.Context) error
}

// lacks reports whether a file is neither on the machine nor in a checkout that is to be installed.
func (j *Job) lacks(from pull.Checkout, file string) bool {
	if name, err := filepath.Rel(j.top, file); err == nil && filepath.IsLocal(name) && exists(filepath.Join(from.Top, name)) {
		return false
	}
	_, err := os.Stat(file)
	return errors.Is(err, fs.ErrNotExist)
}

// adviseCopy adds a remedy to a failed check, if the machine lacks a file.
func (j *Job) adviseCopy(failed error, from pull.Checkout, cfg *config.Config) error {
	data, _ := os.ReadFile(filepath.Join(from.Top, filepath.Base(j.Config))) // cfg comes from it
	files := append(config.RereadFiles(j.Config, data), cfg.InputFiles()...)
	needed := func(file string) bool { return file != cfg.Geo.Whois && j.lacks(from, file) } // whois is only a cache
	if !slices.ContainsFunc(files, needed) {
		return failed
	}
	// Without %w, because an invalid configuration would be printed alone. The file's name may be a secret pasted in by mistake.
	return errors.New(failed.Error() + "\nif a file is missing that git does not hold, " + copyRemedy)
}

// download fetches the missing geolocation data, so that the server's first answers equal those of the other members.
func (j *Job) download(ctx context.Context, from pull.Checkout, cfg *config.Config) error {
	files := slices.Clone(cfg.Geo.Databases)
	for _, feed := range cfg.Geo.Feeds {
		files = append(files, feed.File)
	}
	if cfg.Geo.Update.Paused || !slices.ContainsFunc(files, func(file string) bool { return j.lacks(from, file) }) {
		return nil
	}
	var all []Download
	err := j.withCopy(ctx, from, cfg, func(files offline.Candidate) (err error) {
		located := *cfg
		if key := &located.Geo.Update.KeyFile; *key != "" {
			*key = files.Locate(*key) // a sealed one comes with the repository
		}
		all, err = j.Downloads(&located)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot download the geolocation data: %w; then join again", err)
	}
	for _, d := range all {
		if !j.lacks(from, d.File) {
			continue
		}
		if err := j.fetch(ctx, d); err != nil {
			// A vendor's outage must not hold up a rebuild.
			j.note(fmt.Sprintf("Cannot download %s (%v). Correct any cause that this names. The server keeps trying, and works without the file.", d.File, err))
			continue
		}
		j.note("Downloaded " + d.File + ". The server keeps it fresh.")
	}
	return ctx.Err()
}

// fetch runs a download as the server's user, because that user can place links in the directory.
func (j *Job) fetch(ctx context.Context, d Download) error {
	if osfile.Inside(stateDir, d.File) {
		if err := j.makeStateDir(stateDir); err != nil {
			return err
		}
	}
	created := []string{d.File + ".receipt", d.File}
	for dir := filepath.Dir(d.File); !exists(dir); dir = filepath.Dir(dir) {
		created = append(created, dir)
	}
	j.onFailure(func() error {
		return j.checkout().AsServer(func() error {
			for _, path := range created {
				_ = os.Remove(path) // it may not have been written, or the server may have filled the directory
			}
			return nil
		})
	})
	return j.checkout().AsServer(func() error {
		if err := os.MkdirAll(filepath.Dir(d.File), 0o755); err != nil {
			return err
		}
		return d.Run(ctx)
	})
}
