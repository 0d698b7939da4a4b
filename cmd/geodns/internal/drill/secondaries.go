package drill

import (
	"fmt"
	"slices"

	"geodns/internal/analyze/drill"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// This file words what a plan knows of the outside secondaries' delays.

// describeDoubts returns a line for each secondary for which the plan promises no time.
func describeDoubts(list []drill.Follower) (lines []string) {
	reasons := map[drill.Doubt]string{
		drill.IsSilent:      "does not respond",
		drill.IsBehind:      "is behind now",
		drill.IgnoresNotify: "seems to ignore NOTIFY, and may wait for the SOA's refresh",
	}
	var doubts []drill.Transfer
	names := map[drill.Transfer][]string{}
	for _, f := range list {
		doubts = lists.AppendNew(doubts, f.Transfer)
		names[f.Transfer] = append(names[f.Transfer], f.Name)
	}
	for _, t := range doubts {
		lines = append(lines, fmt.Sprintf("%s: no time is promised, because the secondary %s %s; see geodns status --peers",
			humanize.List(slices.Compact(names[t]), maxAliasesNamed), t.Secondary, reasons[t.Doubt]))
	}
	return lines
}

// describeTransfers says where the time that the plan allows for a transfer comes from.
func describeTransfers(list []drill.Follower) (notes []string) {
	var slowest, queued drill.Transfer
	for _, f := range list {
		if f.Transfer.Queued > 0 {
			queued = f.Transfer
		} else if f.Transfer.Secondary.IsValid() && f.Transfer.Seconds > slowest.Seconds {
			slowest = f.Transfer
		}
	}
	if queued.Queued > 0 {
		notes = append(notes, fmt.Sprintf("%d zones change at once, so the plan allows %s for their transfers: by default, BIND refreshes "+
			"only %d zones a second; with \"serial-query-rate 1000;\" it needs much less", queued.Queued, seconds(queued.Seconds), drill.SerialQueryRate))
	}
	if slowest.Seconds > 0 {
		notes = append(notes, fmt.Sprintf("the slowest outside secondary is %s: the plan allows %s for its transfer",
			slowest.Secondary, seconds(slowest.Seconds)))
	}
	if slices.ContainsFunc(list, func(f drill.Follower) bool { return f.Transfer.Assumed }) {
		notes = append(notes, "the plan assumes that outside secondaries obey NOTIFY at once; only a running primary measures their delays, from its first change on")
	}
	return notes
}
