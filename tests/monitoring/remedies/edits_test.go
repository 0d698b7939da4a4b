package remedies

import (
	"io/fs"
	"os"
	"slices"
	"strings"

	"geodns/internal/base/problem"
)

// editable is the text of the files that a server could pull from git.
type editable struct{ config, zones string }

func (s *server) readEditable() editable {
	names, err := fs.Glob(os.DirFS(s.Dir), "zones/*.zone")
	s.lab.must(err)
	var zones strings.Builder
	for _, name := range names {
		zones.WriteString(name + s.Read(name))
	}
	return editable{config: s.Read("geodns.yaml") + s.Read("networks.csv"), zones: zones.String()}
}

// noteFiles remembers the server's files as they are before the case follows any of its remedies.
func (s *server) noteFiles(code problem.Code) {
	if s.reported == nil {
		s.before = s.readEditable()
	}
	s.reported = append(s.reported, code)
}

// coversGit lists the codes whose remedies already name the way with git: a pull, or the revert of a commit.
var coversGit = []problem.Code{
	problem.PullFailed, problem.MemberPullFailed, problem.CheckoutDiffers, problem.CommitDiffers, problem.MemberDrifted,
	problem.FileHeld, problem.HeldFileShrinks, problem.TakeoverConfig, problem.RiskyChange, problem.ZoneOpened,
	problem.Exported, // its case deletes a file that was never committed
}

// checkEdits fails if the case has edited a file, and a server that pulls would not have said where that edit belongs.
func (l *lab) checkEdits() {
	l.Helper()
	if l.ignored || slices.Contains(coversGit, l.remedy.code) {
		return
	}
	for _, s := range l.servers {
		if s.reported == nil {
			continue
		}
		before, now := s.before, s.readEditable()
		if now.config != before.config && !slices.ContainsFunc(s.reported, problem.Code.EditsConfig) {
			l.Errorf("the remedy of %s edits the configuration of %s, want editsConfig in its row", s.reported, s.Name)
		}
		if now.zones != before.zones && !slices.ContainsFunc(s.reported, problem.Code.EditsZones) {
			l.Errorf("the remedy of %s edits a zone file of %s, want editsZones in its row", s.reported, s.Name)
		}
	}
}
