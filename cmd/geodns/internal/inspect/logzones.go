package inspect

import (
	"fmt"
	"slices"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/querylog"
	"geodns/internal/config"
)

// This file says when the counts of geodns log --top zones are not the zones' traffic.

var elsewhereMarks = map[querylog.Elsewhere]string{
	querylog.OnlySync:           " (only SOA queries and transfers)",
	querylog.OutsideSecondaries: " (outside secondaries)",
}

// markElsewhere adds what the configuration shows.
func (x *logCommand) markElsewhere(rows []querylog.Row, cfg *config.Config) {
	for i := range rows {
		r := &rows[i]
		if x.client != "" || x.name != "" { // the filter may have dropped the clients' queries
			r.Elsewhere = ""
		}
		if r.Elsewhere == "" && r.Key != "" && cfg.HasOutsideSecondary(r.Key) {
			r.Elsewhere = querylog.OutsideSecondaries
		}
	}
}

func remarkOnElsewhere(p *term.Printer, top *querylog.Top, cfg *config.Config, logs int) {
	has := func(sign querylog.Elsewhere) bool {
		return slices.ContainsFunc(top.Rows, func(r querylog.Row) bool { return r.Elsewhere == sign })
	}
	if has(querylog.OnlySync) {
		p.Remark(term.Yellow, "a zone with only SOA queries and transfers has no clients here: "+
			"if it has any, they ask other name servers, so its count is not its traffic")
	}
	if has(querylog.OutsideSecondaries) {
		p.Remark(term.Yellow, "servers outside the fleet may transfer the zones marked \"outside secondaries\": "+
			"the queries that those servers answer are not counted")
	}
	covered := max(top.Servers, logs) // servers may write the same identity
	if members := len(cfg.Fleet.Servers); top.Servers > 0 && covered < members {
		p.Remark(term.Yellow, fmt.Sprintf("the counts cover %d of the fleet's %d name servers: "+
			"to count the others too, specify all their logs", covered, members))
	}
}
