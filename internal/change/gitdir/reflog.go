package gitdir

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// loadedWithin is how soon after a checkout the server has loaded its files.
const loadedWithin = 30 * time.Second

// reflogEntry matches the new commit and the time in a line of a reflog.
var reflogEntry = regexp.MustCompile(`^\w+ ([0-9a-f]{7})\w+ [^\t]* (\d+) [-+]\d+(\t|$)`)

// CommitBefore returns the short ID of the commit to which the checkout that contains path moved just before a time, or "".
func CommitBefore(path string, at time.Time) string {
	_, dir := Locate(path)
	if dir == "" {
		return ""
	}
	for _, line := range slices.Backward(strings.Split(text(filepath.Join(dir, "logs", "HEAD")), "\n")) {
		entry := reflogEntry.FindStringSubmatch(line)
		if entry == nil {
			return ""
		}
		seconds, _ := strconv.ParseInt(entry[2], 10, 64) // after an overflow, the entry lies in the future
		switch age := at.Sub(time.Unix(seconds, 0)); {
		case age > loadedWithin:
			return ""
		case age >= 0:
			return entry[1]
		}
	}
	return ""
}
