package admin

import (
	"fmt"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/conditions"
)

// unsignedWarnings warns that a drain or undrain does not reach the secondaries of zones that can't be
// signed, since it travels in a new version.
func (sc *steeringCommands) unsignedWarnings(out *conditions.Drained) (list []string) {
	seen := map[string]bool{}
	for i := range out.Places {
		name := out.Places[i].Zone
		z := sc.Publisher.Serving(zonefile.Apex(name))
		if seen[name] || z == nil || len(sc.Settings.Access(z.Domain()).Allow) == 0 {
			continue
		}
		seen[name] = true
		switch err := sc.Publisher.Signer.Ready(z); {
		case err == nil:
		case sc.Member.Writing() && !sc.Keys.HasKeysOf(z) && canGetKeys(sc.Member.Role()):
			list = append(list, "this primary lacks the signing keys of "+name+", so the command reaches no other server "+
				"until another signer sends them, and a promotion before that undoes it; check geodns status in a few seconds")
		case sc.Member.Writing() && !sc.Keys.HasKeysOf(z):
			list = append(list, "this primary lacks the signing keys of "+name+", so the command reaches no other server, "+
				"and the next promotion undoes it; run geodns promote on a server that has the keys, and repeat the command there")
		default:
			list = append(list, fmt.Sprintf("not replicated to secondaries: run the command on each of them too (%v)", err))
		}
	}
	return humanize.Top(list)
}

// canGetKeys reports whether this server is one of several signers.
func canGetKeys(r *control.Role) bool {
	var self, other bool
	for _, s := range r.Servers {
		if s.Name == r.Self {
			self = s.Signer
		} else if s.Signer {
			other = true
		}
	}
	return self && other
}
