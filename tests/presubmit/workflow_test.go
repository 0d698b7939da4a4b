package presubmit

import (
	"go/scanner"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// applying matches the words for applying an edit. A forced reload only accepts what the server already has,
// and the reload of a service concerns a node.
var applying = regexp.MustCompile(`(?i)(?:run|and|then)\s+(?:geodns\s+)?reload\b(?: --force| \w+ service)?|Command\(reload|` +
	`run,geodns reload(?: --force)?|` +
	`zone export --write|run geodns zone restore|in your clone|and push`)

// ownWording counts the texts in each file that do not come from problem.Workflow, because they are right with and without git.
var ownWording = map[string]int{
	// The repair is to something that git does not hold, such as a key, a certificate or a dynamic record.
	"internal/base/trust/trust.go":             1,
	"internal/change/zonedir/judge.go":         1,
	"internal/change/zonedir/read.go":          1,
	"internal/cluster/fleet/problems.go":       1,
	"internal/status/overview/simple_fleet.go": 2,
	"internal/service/keymgr/directory.go":     4,
	"internal/server/certs/certs.go":           3,
	// The repair may be an edit, and Workflows.Redirect then says where it belongs.
	"internal/status/api/server.go":          1,
	"internal/service/files/warnings.go":     1,
	"internal/service/secondary/overlaps.go": 1,
	// The text asks for no edit.
	"internal/daemon/services.go":         1,
	"cmd/geodns/internal/zones/zone.go":   1,
	"internal/daemon/takeover.go":         1,
	"internal/service/files/private.go":   1,
	"internal/service/persist/removed.go": 1,
	// The text names both ways, or is printed for only one.
	"cmd/geodns/internal/setup/inittext.go":  1,
	"cmd/geodns/internal/traffic/promote.go": 2,
	"cmd/geodns/internal/zones/rollback.go":  1,
	"internal/cluster/standby/status.go":     3,
	"internal/service/versions/restore.go":   1,
	// The command runs in the clone.
	"cmd/geodns/internal/review/check.go": 1,
	"cmd/geodns/internal/keys/rotate.go":  6,
	"cmd/geodns/internal/keys/seal.go":    1,
	"internal/base/sealed/sealed.go":      1,
	"internal/config/sealed.go":           1,
}

// findApplying returns the matches in a source file. It joins added strings, and skips comments.
func findApplying(source []byte) []string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	var text strings.Builder
	for {
		switch _, kind, literal := s.Scan(); kind {
		case token.EOF:
			matches := applying.FindAllString(text.String(), -1)
			return slices.DeleteFunc(matches, func(m string) bool { return strings.HasSuffix(m, "--force") || strings.HasSuffix(m, "service") })
		case token.STRING:
			text.WriteString(literal[1 : len(literal)-1])
		case token.IDENT:
			text.WriteString(" " + literal)
		case token.ADD:
		default:
			text.WriteString(kind.String())
		}
	}
}

// "Edit the file and reload" stops the pulls of a server that has joined a repository.
func TestOnePlaceSaysHowToApply(t *testing.T) {
	for _, p := range list(t) {
		ofServer := isWithin(p.name(), "cmd", "internal") && !isWithin(p.name(), "internal/tools")
		if !p.ours() || !ofServer || p.name() == "internal/base/problem" {
			continue
		}
		for _, file := range p.files() {
			name := p.name() + "/" + filepath.Base(file)
			if got := findApplying(read(t, file)); len(got) != ownWording[name] {
				t.Errorf("%s has %q, want %d such texts; let problem.Workflow say how an edit is applied, or correct ownWording",
					name, got, ownWording[name])
			}
		}
	}
}

func TestFindApplying(t *testing.T) {
	for source, want := range map[string]int{
		`return "raise it and reload"`:                    1,
		`return "run geodns " + "reload"`:                 1,
		`p.Advise("raise it, then run", "geodns reload")`: 1,
		`s.CLI.Command("reload")`:                         1,
		`f("edit it in your clone")`:                      1,
		`f("run geodns reload --force")`:                  0,
		`w.Apply("raise it") // and then reload.`:         0,
	} {
		if got := findApplying([]byte(source)); len(got) != want {
			t.Errorf("findApplying(%s) = %q, want %d matches", source, got, want)
		}
	}
}
