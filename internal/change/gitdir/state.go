package gitdir

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
)

const pullFile = "geodns-pull.json"

// State describes a checkout.
type State struct {
	Commit string `json:"commit"` // the full ID; "" if it is unknown
	// Failure is why the last geodns pull failed, in one line with the remedy, or "".
	Failure string `json:"failure,omitempty"`
	// Since is when the first of the consecutive failures happened.
	Since time.Time `json:"since,omitzero"`
	// Overdue is true if the failure is that the timer has stopped pulling. Since is then the time of the last pull.
	Overdue bool `json:"-"`
}

// Read returns the state of the checkout that contains path, or the zero State. A failure no longer
// counts once someone has checked out another commit.
func Read(path string) State {
	_, dir := Locate(path)
	if dir == "" {
		return State{}
	}
	var last State
	commit := head(dir)
	if json.Unmarshal([]byte(text(filepath.Join(dir, pullFile))), &last) != nil || last.Commit != commit {
		return State{Commit: commit}
	}
	return last
}

// LastPull returns when the last pull of the checkout that contains path ended, or the zero time. It also returns the
// commit that git last fetched, which is "" during a fetch and after a failed one.
func LastPull(path string) (ended time.Time, fetched string) {
	_, dir := Locate(path)
	info, err := os.Stat(filepath.Join(dir, pullFile))
	if dir == "" || err != nil {
		return time.Time{}, ""
	}
	// git lists the upstream branch first. Its line lacks the word not-for-merge between the two tabs.
	first, _, _ := strings.Cut(text(filepath.Join(dir, "FETCH_HEAD")), "\n")
	if commit, _, isUpstream := strings.Cut(first, "\t\t"); isUpstream {
		fetched = commit
	}
	return info.ModTime(), fetched
}

// FetchUnfinished reports whether git's last fetch for the checkout that contains path has failed or still runs. git
// empties FETCH_HEAD before it contacts the remote.
func FetchUnfinished(path string) bool {
	_, dir := Locate(path)
	info, err := os.Stat(filepath.Join(dir, "FETCH_HEAD"))
	return dir != "" && err == nil && info.Size() == 0
}

// Record saves the result of a pull in a git directory. failure is "" after a success.
func Record(dir, failure string, since time.Time) error {
	data, err := json.Marshal(State{Commit: head(dir), Failure: failure, Since: since})
	if err != nil {
		return err
	}
	return atomicfile.Replace(filepath.Join(dir, pullFile), nil, atomicfile.Bytes(data))
}

// Problems returns a warning if the pull fails.
func (s State) Problems() []problem.Problem {
	if s.Failure == "" {
		return nil
	}
	if s.Overdue {
		p := problem.Problem{Code: problem.PullFailed, Text: "this server has not pulled for " + humanize.Span(time.Since(s.Since)), Since: s.Since}
		return []problem.Problem{p.Advise("to see why, run", TimerCommand)}
	}
	return []problem.Problem{{
		Code: problem.PullFailed, Text: "geodns pull has been failing since " + s.Since.UTC().Format(time.DateTime) + " UTC: " + s.Failure,
		Since: s.Since,
	}}
}
