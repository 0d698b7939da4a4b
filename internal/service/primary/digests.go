package primary

import (
	"context"
	"fmt"
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/converge"
	"geodns/internal/transfer/divergence"
	"geodns/internal/transfer/fetch"
)

// askSecondary queries a secondary's serial, and compares digests unless its copy is meant to differ.
func (pr *Primary) askSecondary(ctx context.Context, p converge.Peer, apex wire.Domain) (fetch.SOAResult, error) {
	server := pr.Settings.Server(p.Addr, p.Key)
	rules := pr.Settings.Access(apex)
	lacksEntries := rules.Catalog && pr.ConfinesCatalog(p.Key)
	if z := pr.Publisher.Serving(apex); z != nil && !lacksEntries && rules.SendsAll(p.Addr.Addr(), p.Key) {
		return fetch.Compare(ctx, server, z, pr.Settings.Keys())
	}
	return fetch.Serial(ctx, server, apex, pr.Settings.Keys())
}

// differing lists the secondaries that have other records under our serial.
func differing(peers []control.Peer) (list []problem.Problem) {
	for i := range peers {
		p := &peers[i]
		at := slices.IndexFunc(p.List, func(z control.PeerZone) bool { return z.State == control.PeerDiffers })
		if at < 0 {
			continue
		}
		z := &p.List[at]
		text := fmt.Sprintf("%s has serial %d of %s like this server, but different records", p.Address, z.Ours, z.Zone)
		if p.Differs > 1 {
			text += fmt.Sprintf(" (geodns status --peers lists all %d zones)", p.Differs)
		}
		list = append(list, problem.Problem{Code: problem.SecondaryDiffers, Zone: z.Zone, Text: text, Remedy: z.Repair(), Command: z.RepairCommand()})
	}
	return list
}

// abandonedWarnings lists the secondaries that got a version here which has lost to another primary's. That primary
// sees only their serials, so it cannot tell.
func (pr *Primary) abandonedWarnings() (list []problem.Problem) {
	for apex, deliveries := range collect(pr.transferLogs, (*divergence.TransferLog).Abandoned) {
		z, name := pr.Publisher.Serving(apex), apex.String()
		for _, d := range deliveries {
			listed := slices.ContainsFunc(pr.outsidePeers(apex), func(p converge.Peer) bool { return p.Addr.Addr() == d.To })
			if z == nil || !listed || !d.ConflictsWith(z) {
				continue
			}
			serial := d.Last()
			list = append(list, problem.Problem{
				Code: problem.SecondaryDiffers, Zone: name,
				Text:   fmt.Sprintf("%s got serial %d of %s from this server, but the primary does not have that version", d.To, serial, name),
				Remedy: fmt.Sprintf("raise the serial in the primary's zone file to %d or more", serial+1),
			})
		}
	}
	return list
}
