package probe

import (
	"context"
	"fmt"
	"net/netip"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// Reach tests whether a remote host is reachable. steertxt.CheckDNS accepts any response to a UDP
// query, steertxt.CheckTCP needs a connection, and steertxt.CheckICMP needs an echo reply and ignores
// the port. from is as Target.Source. The context is the only deadline.
func Reach(ctx context.Context, how steertxt.CheckType, from netip.Addr, at netip.AddrPort) Result {
	check := &steertxt.Check{Type: how, Port: at.Port(), Name: steertxt.Name("\x00"), QType: wire.TypeSOA}
	r := begin(ctx, Target{Addr: at.Addr(), Source: from, Check: check}, false)
	defer r.close()
	r.anyAnswer = how == steertxt.CheckDNS
	return r.do()
}

// answers sends a query and accepts any response.
func (r *attempt) answers() (string, error) {
	q, wire, err := r.question()
	if err != nil {
		return "", err
	}
	in, err := r.dnsUDP(q, wire)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("answered %s", rcodeName(in.Rcode)), nil
}
