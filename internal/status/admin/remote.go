package admin

import (
	"slices"

	"geodns/internal/cluster/role"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/files"
	"geodns/internal/service/member"
	"geodns/internal/service/settings"
	"geodns/internal/status/api"
	"geodns/internal/steer/conditions"
)

// roleCommands finds the primary that should get a command, and promotes this server.
type roleCommands struct {
	Settings   *settings.Current
	Conditions *conditions.SnapshotKeeper
	Files      *files.Loader
	Member     *member.Member // nil without fleet.servers
}

// DrainPrimary returns the server that should drain a site or node instead of this one, or "".
func (rc *roleCommands) DrainPrimary(zone, name string) string {
	return rc.primaryOf(rc.Conditions.Declaring(zone, name))
}

// FailbackPrimary is like DrainPrimary for the failovers of a name.
func (rc *roleCommands) FailbackPrimary(zone, name string) string {
	var zones []string
	for _, apex := range rc.Conditions.CopiesWith(zone, name) {
		zones = append(zones, apex.String())
	}
	return rc.primaryOf(zones)
}

// OwnPrimary returns this server's primary, or "" if it has zones of its own.
func (rc *roleCommands) OwnPrimary() string { return rc.primaryOf(nil) }

// Term returns the term of fleet.servers and its primary, or 0 if there is none.
func (rc *roleCommands) Term() (uint64, string) {
	s := rc.Settings.Role()
	return s.Term, s.Primary
}

// primaryOf returns the primary of the first zone if all are secondary zones: the name of a server in
// fleet.servers, or else an address. Without zones, it goes by all of this server's.
func (rc *roleCommands) primaryOf(zones []string) string {
	cfg, r := rc.Settings.Config(), rc.Settings.Zones()
	ofMembers := func(zone string) bool { return rc.Settings.FromMembers(zonefile.Apex(zone)) }
	if f := &cfg.Fleet; f.Self != "" && (len(zones) == 0 || slices.ContainsFunc(zones, ofMembers)) {
		switch phase := rc.Settings.Role().Phase; {
		case f.Leads && phase.Leads() && phase != role.HandingOver: // the role changes before the configuration
			return ""
		case f.Primary == "" || f.Primary == f.Self:
			return api.NoPrimary
		}
		return f.Primary
	}
	if all := cfg.Secondaries(); len(zones) == 0 && len(all) > 0 && rc.Files.Counts().Zones == 0 {
		zones = []string{all[0].Zone}
	}
	if len(zones) == 0 || slices.ContainsFunc(zones, func(z string) bool { return !r.Secondary(zonefile.Apex(z)) }) {
		return ""
	}
	return r.Primary(zonefile.Apex(zones[0])).String()
}
