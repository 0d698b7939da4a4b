//go:build linux

package pull

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// maxReasons leaves room on one screen for the other lines of a pull.
const maxReasons = 5

// FaultError means that the commit is applied, except for some zones whose files have faults. The server has its own
// incident for those, so the pull does not count as failed.
type FaultError struct{ text string }

func (e FaultError) Error() string { return e.text }

// reportRefused asks the server which files it refuses, because an earlier pull may have brought them. It returns a
// FaultError if some have faults, and notes the other holds after a reload.
func (j *Job) reportRefused(ctx context.Context) error {
	cfg, err := j.settings()
	if err != nil {
		return err
	}
	server, hadNews := j.connect(cfg.Control), j.reloaded || j.triedHeld
	refused, err := server.RefusedFiles(ctx)
	if err == nil && !j.reloaded && slices.ContainsFunc(refused, isFaulty) { // the cause may have been a file that is not in git
		if err := j.reload(ctx, true); err != nil {
			return err
		}
		refused, err = server.RefusedFiles(ctx)
	}
	if err != nil {
		return nil // the reload has reported a server that is stopped or stuck, and one that awaits its upgrade lacks the request
	}
	faulty := lists.Filter(refused, isFaulty)
	if hadNews {
		for _, text := range describeRefusals(lists.Filter(refused, func(z control.Zone) bool { return !z.Faulty })) {
			j.Note(text)
		}
	}
	if len(faulty) == 0 {
		return nil
	}
	return FaultError{fmt.Sprintf("commit %.8s is applied, except for %s:\n%s", j.resolve(ctx, "HEAD"),
		countFiles(refused), strings.Join(describeRefusals(faulty), "\n"))}
}

func isFaulty(z control.Zone) bool { return z.Faulty }

func countFiles(refused []control.Zone) string {
	names := lists.Map(refused, func(z control.Zone) string { return cmp.Or(z.Name, z.File) })
	if len(names) == 1 {
		return names[0]
	}
	return humanize.Count(len(names), "zone") + " (" + humanize.List(names, 3) + ")"
}

// describeRefusals returns a line for each of the first reasons, and counts the other files.
func describeRefusals(refused []control.Zone) (texts []string) {
	groups := fold.ByDomain(refused, func(z control.Zone) (string, string) { return z.Name, describeRefusal(&z) })
	others := len(refused)
	for _, g := range groups[:min(len(groups), maxReasons)] {
		texts = append(texts, describeRefusal(&g.Items[0])+humanize.Aside(g.Summary()))
		others -= len(g.Items)
	}
	if others > 0 {
		texts = append(texts, "the server also refuses the change or removal of "+humanize.Count(others, "zone file")+"; see geodns status")
	}
	return texts
}

func describeRefusal(z *control.Zone) string {
	var f control.Finding
	if len(z.Findings) > 0 {
		f = z.Findings[0]
	}
	switch {
	case z.Confirm == "":
		return f.String()
	case z.Missing:
		return "the removal of " + z.Name + " is held: " + f.Message + "; " + f.Remedy
	}
	return "a change of " + z.Name + " is held" + z.DescribeWaiting() + ": " + f.Message + "; " + f.Remedy
}
