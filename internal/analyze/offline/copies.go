package offline

import (
	"os"
	"path/filepath"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/osfile"
	"geodns/internal/change/zonedir"
)

// This file finds copies that are not read, because their configuration names the original by an absolute path.

// homeOf returns the directory that an argument names or is in.
func homeOf(path string) string {
	if osfile.IsDir(path) {
		return path
	}
	return filepath.Dir(path)
}

// endings returns the relative paths that a path ends with, shortest first.
func endings(path string) (list []string) {
	end := ""
	for path, _ = filepath.Abs(path); path != filepath.Dir(path); path = filepath.Dir(path) {
		end = filepath.Join(filepath.Base(path), end)
		list = append(list, end)
	}
	return list
}

func sameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// inputs returns the zones directory and the geolocation files. Some may be empty.
func (v *Version) inputs() []string {
	list := []string{v.Dir()}
	for _, file := range geoFiles(&v.config.Geo) {
		list = append(list, *file)
	}
	return list
}

// SharedInputs lists what both versions read from one place, although each has a different copy of its own.
func SharedInputs(before, after *Version) (gaps humanize.Gaps) {
	if before.home == "" || after.home == "" {
		return nil // a database shares everything else with the other version
	}
	for _, path := range before.inputs() {
		if !slices.ContainsFunc(after.inputs(), func(other string) bool { return sameFile(path, other) }) {
			continue
		}
		for _, end := range endings(path) {
			old, now := filepath.Join(before.home, end), filepath.Join(after.home, end)
			if !exists(old) || !exists(now) || sameFile(old, now) {
				continue
			}
			if !osfile.IsDir(path) && fileIdentity(old) == fileIdentity(now) {
				continue
			}
			unread := after.Display(now)
			if sameFile(path, now) {
				unread = before.Display(old)
			}
			gaps.Add(humanize.WrongSide, "both versions read %s, and not %s; give each its own configuration, with a relative path",
				path, unread)
			break
		}
	}
	return gaps
}

// UnreadExpectations lists a copy of the zones directory beside the configuration, if it has expectations.
func (v *Version) UnreadExpectations() (gaps humanize.Gaps) {
	if v.home == "" || osfile.Inside(v.home, v.Dir()) {
		return nil
	}
	for _, end := range endings(v.Dir()) {
		own := filepath.Join(v.home, end)
		if names, _ := zonedir.NewFinder(own, layoutOf(v.config)).Expectations(); len(names) > 0 && !sameFile(own, v.Dir()) {
			gaps.Add(humanize.WrongSide, "the zones and expectations in %s were not read, because the configuration names %s; "+
				"use a relative path there, or specify the directory", own, v.Dir())
		}
	}
	return v.displayGaps(gaps)
}
