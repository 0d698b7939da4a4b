package admin

import (
	"errors"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/member"
	"geodns/internal/service/settings"
)

// confirmedCommands holds back the result of a command until a second member has the change, or adds a warning. The command
// has taken effect by then and holds no lock, so the wait delays neither other commands nor a change of primary.
type confirmedCommands struct{ *steeringCommands }

// Drain drains a site or node.
func (cc confirmedCommands) Drain(o control.DrainRequest) (control.DrainResult, error) {
	r, err := cc.steeringCommands.Drain(o)
	if err == nil {
		cc.confirm(&r, o.Absence, "the drain")
	}
	return r, err
}

// Undrain cancels a drain.
func (cc confirmedCommands) Undrain(o control.UndrainRequest) (control.DrainResult, error) {
	r, err := cc.steeringCommands.Undrain(o)
	if err == nil {
		cc.confirm(&r, o.Absence, "the cancellation")
	}
	return r, err
}

// Failback switches the selected failovers to another target.
func (cc confirmedCommands) Failback(o control.FailbackRequest) (control.FailbackResult, error) {
	r, err := cc.steeringCommands.Failback(o)
	if err != nil || r.Refused || r.DryRun {
		return r, err
	}
	var shared, local []string
	awaitsPrimary := false
	for i := range r.Failovers {
		switch x := &r.Failovers[i]; {
		case x.After.By == control.ByCutOff && x.Members > 0 && !cc.Settings.Config().Fleet.Leads:
			awaitsPrimary = true
		case x.Policy == "manual" || x.After.Role:
			shared = append(shared, x.After.Zone)
		default:
			local = append(local, x.After.Zone)
		}
	}
	if awaitsPrimary {
		r.Withheld = append(r.Withheld, onlyHereText(cc.Settings, "the decision")+
			"the primary is unreachable; keep this server running until the primary has adopted the decision")
	}
	if slices.ContainsFunc(local, cc.hasOtherServers) {
		r.Withheld = append(r.Withheld, onlyHereText(cc.Settings, "the decision")+
			"without failback=manual, each name server chooses the site itself; repeat the command with --local on each other server")
	}
	r.Withheld = append(r.Withheld, cc.awaitZones(shared, "the decision")...)
	return r, nil
}

// hasOtherServers reports whether another server may steer the names of a zone.
func (cc confirmedCommands) hasOtherServers(zone string) bool {
	inFleet := cc.Member.SecondCopy() != nil || (cc.Member == nil && cc.Fleet != nil)
	return inFleet || hasSteeringSecondaries(cc.Settings) || cc.Settings.Secondary(zonefile.Apex(zone))
}

func (cc confirmedCommands) confirm(r *control.DrainResult, a *control.Absence, change string) {
	if a != nil {
		cc.warnOfWaiting(r, a, change)
		return
	}
	r.Withheld = append(r.Withheld, cc.awaitDrains(r, change)...)
}

func (cc confirmedCommands) awaitDrains(r *control.DrainResult, change string) (warnings []string) {
	if r.Refused || r.DryRun || cc.Member.SecondCopy() == nil {
		return nil
	}
	if !slices.ContainsFunc(r.Drains, func(d control.Drain) bool { return !d.Isolated }) {
		return onlyHereWarnings(cc.Settings, change, member.ErrNoVersion)
	}
	return cc.awaitZones(convert(r.Places, func(at *control.Place) string { return at.Zone }), change)
}

func (cc confirmedCommands) awaitZones(zones []string, change string) (warnings []string) {
	second := cc.Member.SecondCopy()
	if second == nil || len(zones) == 0 {
		return nil
	}
	slices.Sort(zones)
	return onlyHereWarnings(cc.Settings, change, second.AwaitCommands(lists.Map(slices.Compact(zones), zonefile.Apex)))
}

// onlyHereWarnings turns an error of member.SecondCopy, which may be nil, into a warning.
func onlyHereWarnings(current *settings.Current, change string, err error) []string {
	if err == nil {
		return nil
	}
	remedy := "before you stop this server, run geodns status --wait-safe"
	if errors.Is(err, member.ErrNoVersion) {
		remedy = "if other servers need it, repeat the command there with --local"
	} else if zones, ok := errors.AsType[member.UncarriedError](err); ok {
		remedy = "the other zones have it; if other servers need it, repeat the command there with --local --zone " + zones[0].String()
	}
	return []string{onlyHereText(current, change) + err.Error() + "; " + remedy}
}

// onlyHereText begins such a warning. It names the server, because the command may have been relayed.
func onlyHereText(current *settings.Current, change string) string {
	return current.Start.ServerName() + ": only this server has " + change + ", because "
}
