package files

import (
	"fmt"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// driftProblems lists the zones in which updates have changed the records of the file.
func (ld *Loader) driftProblems() (list []problem.Problem) {
	for apex, d := range ld.Publisher.Drifts.All(ld.ignoresDrift) {
		list = append(list, ld.problemsOf(apex, d)...)
	}
	return list
}

func (ld *Loader) ignoresDrift(apex wire.Domain) bool {
	return ld.Settings.Zones().Zone(apex).Drift == config.DriftIgnore
}

// maxNamed limits the records whose names a problem lists, so that a mass deletion does not slow every status.
const maxNamed = 1000

func (ld *Loader) problemsOf(apex wire.Domain, d publish.Drift) (list []problem.Problem) {
	name := apex.String()
	nameOf := func(rr wire.RR) string {
		if z := ld.Publisher.Serving(apex); z != nil {
			return wire.NameString(alias.NameOf(z, &rr))
		}
		return wire.NameString(rr.Owner)
	}
	add := func(code problem.Code, records []wire.RR, text, intro, command string) {
		p := problem.Problem{Code: code, Zone: name, Text: humanize.Text(name + ": " + text)}.Advise(intro, command)
		if len(records) <= maxNamed {
			p.Names = strings.Join(lists.Map(records, nameOf), "\n")
		}
		list = append(list, p)
	}
	cli, run := control.OnPrimary(), "run"
	if ld.Settings.Start.Fleet.Self != "" {
		run = "on the primary, run"
	}
	revertName := func(rr wire.RR) string { return cli.CommandOn("zone revert", name, nameOf(rr)) }
	if n := len(d.Missing); n > 0 {
		add(problem.RecordsMissing, d.Missing,
			fmt.Sprintf("updates have deleted or changed %s of its file: %s", humanize.Count(n, "record"), firstOf(d.Missing)),
			"if that is intended, delete them from the file too; otherwise, "+run, cli.CommandOn("zone revert", name))
	}
	if n := len(d.Replaced); n > 0 {
		add(problem.AddressReplaced, d.Replaced,
			fmt.Sprintf("updates have replaced %s of its file: %s", humanize.Count(n, "record"), firstOf(d.Replaced)),
			"if that is intended, delete them from the file; otherwise, "+run, revertName(d.Replaced[0]))
	}
	return list
}

// maxQuoted limits the text of a record in a message. A DKIM key would fill the screen.
const maxQuoted = 120

func firstOf(list []wire.RR) string {
	text := humanize.Clip(zonefile.Lines(list, 1)[0], maxQuoted, "...")
	if len(list) > 1 {
		text += fmt.Sprintf(" (and %d more)", len(list)-1)
	}
	return text
}
