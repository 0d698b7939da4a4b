package probe

import (
	"context"
	"net/netip"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// Reach tests whether a remote host is reachable. steertxt.CheckDNS accepts any response to a UDP
// query, steertxt.CheckTCP needs a connection, and steertxt.CheckICMP needs an echo reply and ignores
// the port. from is as Target.Source. The context is the only deadline.
func Reach(ctx context.Context, how steertxt.CheckType, from netip.Addr, at netip.AddrPort) Result {
	check := &steertxt.Check{Type: how, Port: at.Port(), Name: "\x00", QType: wire.TypeSOA}
	r := begin(ctx, Target{Addr: at.Addr(), Source: from, Check: check}, false)
	defer r.close()
	r.anyAnswer = how == steertxt.CheckDNS
	return r.do()
}
