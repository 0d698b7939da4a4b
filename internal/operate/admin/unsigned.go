package admin

import (
	"fmt"
	"slices"

	"geodns/internal/base/plain"
	"geodns/internal/dns/zonefile"
	"geodns/internal/server/control"
	"geodns/internal/steer/conditions"
)

// unsignedWarnings warns that a drain or undrain does not reach the secondaries of zones that can't be
// signed, since it travels in a new version.
func (ad *Admin) unsignedWarnings(out *conditions.Drained) (list []string) {
	seen := map[string]bool{}
	for i := range out.Places {
		name := out.Places[i].Zone
		z := ad.Publisher.Serving([]byte(zonefile.Apex(name)))
		if seen[name] || z == nil || len(ad.Settings.Access(z.Apex()).Allow) == 0 {
			continue
		}
		seen[name] = true
		switch err := ad.Publisher.Signer.Ready(z); {
		case err == nil:
		case ad.Member.Writing() && !ad.Keys.HasKeysOf(z) && ad.isSigner():
			list = append(list, "this primary lacks the signing keys of "+name+", so the command reaches no other server "+
				"until another signer sends them; check that with geodns status in a few seconds")
		case ad.Member.Writing() && !ad.Keys.HasKeysOf(z):
			list = append(list, "this primary lacks the signing keys of "+name+", so the command reaches no other server, "+
				"and the next promotion undoes it; run geodns promote on a server that has the keys, and repeat the command there")
		default:
			list = append(list, fmt.Sprintf("not replicated to secondaries: run the command on each of them too (%v)", err))
		}
	}
	return plain.Top(list)
}

// isSigner reports whether fleet.servers lets this server get the keys from the others.
func (ad *Admin) isSigner() bool {
	r := ad.Member.Role()
	return r != nil && slices.ContainsFunc(r.Servers, func(s control.RoleServer) bool { return s.Name == r.Self && s.Signer })
}
