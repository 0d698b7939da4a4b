package report

import (
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// maxSummarised is the maximum number of addresses in a summary.
const maxSummarised = 4

// stageText names a stage for people. Without floor=, only the loss of an address family leads to steer.BelowFloor.
func stageText(r *steer.Rule, stage steer.Stage) string {
	if stage == steer.BelowFloor && r.Spec.Floor == (steertxt.Floor{}) {
		return "live in only one address family"
	}
	return stage.String()
}

// Summary describes in one line which records were selected and why.
func Summary(p *steer.Program, r *steer.Rule, t wire.Type, res *steer.Result) string {
	var b strings.Builder
	b.WriteString("policy " + r.PolicyName() + ", pick " + r.PickName())
	if name := p.SiteName(r, res.Site); name != "" {
		b.WriteString(", site " + name)
	}
	b.WriteString(": " + stageText(r, res.Stage))
	f, listed := steer.FamilyOf(t)
	if r.Kind() == steer.Aliases {
		f = steer.V4
		listed = t == wire.TypeCNAME && res.Pick != nil
	}
	switch {
	case !listed, !res.Stage.HasOwnRecords():
	case res.Pick == nil:
		b.WriteString("; all")
	default:
		in := p.AllUp()
		for _, at := range res.Pick[:min(len(res.Pick), maxSummarised)] {
			x := in.Member(r, f, int(at))
			b.WriteString(" " + x.Name())
		}
		if len(res.Pick) > maxSummarised {
			b.WriteString(" ..")
		}
	}
	return b.String()
}
