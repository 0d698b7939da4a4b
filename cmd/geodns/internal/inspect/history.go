package inspect

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// shownNameRows limits the table of names, so that a thousand domains fit a screen.
const shownNameRows = 10

type historyCommand struct {
	cli.Remote
	since, until string
	all          bool
}

// NewHistory returns the command geodns history.
func NewHistory() *cobra.Command {
	var x historyCommand
	cmd := &cobra.Command{
		Use:   "history [SITE|NODE|NAME]",
		Short: "Show past outages, what people did, and the uptime",
		Long: `History prints one line for each outage, drain or other root cause, and then the availability
of each site and steered name. It covers the last week, and can go back 13 months. Any member of a
fleet gives the same answer.

All times are in UTC. A TIME is an age such as 90m or 30d, the word today or yesterday, a time such
as 14:30, 2026-11-20 or "2026-11-20 14:30", or one with an offset: 2026-11-20T14:30:00+01:00.`,
		Example: `  geodns history --since 12h
  geodns history lon
  geodns history --since 2026-11-01 --until 2026-12-01`,
		Args: cobra.MaximumNArgs(1),
		RunE: x.run,
	}
	cmd.Flags().StringVar(&x.since, "since", "", "begin at this `TIME`; default: a week before the end")
	cmd.Flags().StringVar(&x.until, "until", "", "end before this `TIME`; default: now")
	cmd.Flags().BoolVar(&x.all, "all", false, "list every steered name with its figures")
	x.Flags(cmd, cli.ReadTimeout)
	x.NetworkFlags(cmd)
	return cmd
}

func (x *historyCommand) run(cmd *cobra.Command, args []string) (err error) {
	o := control.StoryRequest{Subject: strings.Join(args, "")}
	if o.Since, o.Until, err = parsePeriod(x.since, x.until, time.Now().UTC()); err != nil {
		return cli.AsUsage(err)
	}
	story, err := x.Server.Story(cmd.Context(), o)
	return x.Show(cmd, story, err, func(w *term.Printer) {
		printEpisodes(w, &story)
		x.printAvailability(w, &story)
		if x.since == "" && x.until == "" {
			printLastMonthHint(w, story.Until)
		}
	})
}

const (
	minuteLayout  = "2 Jan 2006 15:04"
	episodeLayout = "Mon _2 Jan 15:04:05"
)

func printEpisodes(w *term.Printer, s *control.Story) {
	w.Printf("From %s to %s UTC\n", s.Since.Format(minuteLayout), s.Until.Format(minuteLayout))
	if !s.FirstSeen.IsZero() {
		w.Printf("Nothing is on record before %s.\n", s.FirstSeen.Format(minuteLayout))
	}
	w.Printf("\n")
	if len(s.Episodes) == 0 {
		w.Printf("No outage or command is on record in this period.\n")
	}
	colours := map[control.Level]string{control.LevelCritical: term.Red, control.LevelWarning: term.Yellow}
	for _, e := range s.Episodes {
		w.PrintLines(term.Wrap(w, colours[e.Level], e.Start.Format(episodeLayout)+"  ", e.Headline+" "+e.Detail, term.Unlimited))
	}
}

func (x *historyCommand) printAvailability(w *term.Printer, s *control.Story) {
	printPlace := func(a *control.Availability) {
		name := a.IDs[0]
		if a.Title != "" && a.Title != name {
			name = a.Title + " (" + name + ")"
		}
		w.Printf("%s\n", term.Cells(name, a.Uptime(), formatShare(a.Up), formatShare(a.Down), formatShare(a.Drained), formatShare(a.Unknown)))
	}
	term.PrintTable(w, "SITE\tUPTIME\tUP\tDOWN\tDRAINED\tUNKNOWN", s.Sites, 0, "", printPlace)
	term.PrintTable(w, "NODE\tUPTIME\tUP\tDOWN\tDRAINED\tUNKNOWN", s.Nodes, 0, "", printPlace)

	rows, left := x.chooseNameRows(s.Names)
	term.PrintTable(w, "NAME\tUPTIME\tUP\tDOWN\tUNKNOWN", rows, left, "names", func(a *control.Availability) {
		w.Printf("%s\n", term.Cells(humanize.List(a.IDs, 3), a.Uptime(), formatShare(a.Up), formatShare(a.Down), formatShare(a.Unknown)))
	})
	if len(s.Sites)+len(s.Nodes)+len(s.Names) > 0 {
		w.Printf("\n")
		w.PrintLines(term.Wrap(w, "", "", control.UptimeNote, term.Unlimited))
		w.PrintLines(term.Wrap(w, "", "", control.BlindNote, term.Unlimited))
	}
}

// chooseNameRows returns the rows to print, and the number of names that they leave out.
func (x *historyCommand) chooseNameRows(groups []control.Availability) (rows []control.Availability, left int) {
	largest := 0 // its figures are those of most customers
	for i, a := range groups {
		if len(a.IDs) > len(groups[largest].IDs) {
			largest = i
		}
	}
	for i, a := range groups {
		switch {
		case x.all:
			for _, name := range a.IDs {
				rows = append(rows, control.Availability{IDs: []string{name}, Shares: a.Shares})
			}
		case i < shownNameRows, i == largest:
			rows = append(rows, a)
		default:
			left += len(a.IDs)
		}
	}
	return rows, left
}

func formatShare(seconds int64) string {
	if seconds == 0 {
		return "-"
	}
	return humanize.Age(time.Duration(seconds) * time.Second)
}

func printLastMonthHint(w *term.Printer, now time.Time) {
	thisMonth := time.Date(now.Year(), now.Month(), 1, 0, 0, 0, 0, time.UTC)
	w.Printf("For last month, run: geodns history --since %s --until %s\n",
		thisMonth.AddDate(0, -1, 0).Format(time.DateOnly), thisMonth.Format(time.DateOnly))
}
