package admin

import (
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/failoversync"
)

// leftBehindWarnings says how to move the names and address families that geodns failback has left in place.
func leftBehindWarnings(list []conditions.LeftBehind) (warnings []string) {
	var companions []string
	for i := range list {
		x := &list[i]
		if isCompanion := x.TargetStep != ""; isCompanion {
			companions = append(companions, describeLeftBehind(x))
		} else {
			warnings = lists.AppendNew(warnings, describeLeftBehind(x))
		}
	}
	slices.Sort(companions)
	companions = slices.Compact(companions)
	warnings = append(warnings, humanize.Top(companions)...)
	if more := len(companions) - humanize.MaxListed; more > 0 {
		warnings = append(warnings, "the same holds for "+humanize.Count(more, "more name"))
	}
	return warnings
}

func describeLeftBehind(x *conditions.LeftBehind) string {
	if x.TargetStep == "" {
		return fmt.Sprintf("%s %s stays at %s, because it has its own policy; to move it, repeat the command with a choice from order=%s",
			x.Owner, x.Types, x.Step, strings.Join(x.Rule.Order(), ","))
	}
	cli := control.CLI{Program: "geodns", Local: x.Link == failoversync.Lost}
	command := cli.CommandOn("failback", strings.TrimSuffix(x.Owner, "."), "--to", x.TargetStep)
	return fmt.Sprintf("%s also has failover=manual, and stays at %s; if it uses the same data, run: %s", x.Owner, x.Step, command)
}
