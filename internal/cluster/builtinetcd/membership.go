package builtinetcd

import (
	"context"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"geodns/internal/cluster/etcd"
	"geodns/internal/config"
)

// This file is the primary's part: it makes the cluster's members equal to the voters in fleet.servers.

type action string

const (
	add     action = "added"
	promote action = "promoted"
	remove  action = "removed"
)

// change is one request to etcd. id is 0 for add.
type change struct {
	action action
	id     uint64
	at     netip.AddrPort // the member's fleet address
}

// plan returns the changes that are safe now, the most urgent first. reports includes this server's.
//
// A new voter first learns the data, and gets its vote before a working one loses it. Checkouts lag, so the set of voters
// changes only while all heard members have the same list. Otherwise a new primary could undo its predecessor's change.
func plan(members []etcd.Member, f *config.Fleet, reports map[string]report, token string) (changes []change) {
	wanted := f.Voters()
	agreed := agree(f, reports)
	var discarded []uint64
	for _, r := range reports {
		if r.Token == token {
			discarded = append(discarded, r.Discards)
		}
	}
	var voting, present []netip.AddrPort
	voters := 0
	for _, m := range members {
		present = append(present, fleetAddressOf(m))
		if !m.Learner {
			voters++
		}
		if !m.Learner && !slices.Contains(discarded, m.ID) {
			voting = append(voting, fleetAddressOf(m))
		}
	}
	ready := func(w config.Member) bool { return reports[w.Name].Token == token }
	working := 0
	for _, s := range f.Servers {
		if ready(s) && slices.Contains(voting, s.Fleet) {
			working++
		}
	}
	complete := !slices.ContainsFunc(wanted, func(w config.Member) bool { return !ready(w) || !slices.Contains(voting, w.Fleet) })

	for _, m := range members {
		at := fleetAddressOf(m)
		isWanted := slices.ContainsFunc(wanted, func(w config.Member) bool { return w.Fleet == at })
		switch {
		case slices.Contains(discarded, m.ID):
			if m.Learner || 2*working > voters-1 { // its process may have recovered, and be part of the majority
				changes = slices.Insert(changes, 0, change{remove, m.ID, at})
			}
		case isWanted && m.Learner && m.Started:
			changes = append(changes, change{promote, m.ID, at})
		case !isWanted && agreed && (m.Learner || complete):
			changes = append(changes, change{remove, m.ID, at})
		}
	}
	for _, w := range wanted {
		if ready(w) && !slices.Contains(present, w.Fleet) && (agreed || len(members) < config.MinVoters) {
			changes = append(changes, change{add, 0, w.Fleet})
		}
	}
	return changes
}

// agree reports whether all reports have this server's list.
func agree(f *config.Fleet, reports map[string]report) bool {
	for _, r := range reports {
		if r.List != digest(f) {
			return false
		}
	}
	return true
}

// change makes the first change that etcd accepts. It refuses to promote a learner that has not caught up.
func (v *Voter) change(ctx context.Context, changes []change) {
	for _, c := range changes {
		var err error
		switch c.action {
		case add:
			if v.awaitsLearner() {
				continue
			}
			err = v.o.Client.AddLearner(ctx, peerURL(c.at))
			v.addedAt = time.Now()
		case promote:
			err = v.o.Client.Promote(ctx, c.id)
		case remove:
			err = v.o.Client.Remove(ctx, c.id)
		}
		if err == nil {
			v.o.Log.Info("the voters for automatic takeover have changed", "event", "voters-changed", "server", c.at, "change", string(c.action))
			v.wake.Wake()
			return
		}
		v.o.Log.Debug("cannot change the voters yet", "event", "voters-unchanged", "server", c.at, "change", string(c.action), "error", err)
	}
}

// awaitsLearner reports whether the last learner is still starting. A starting etcd asks each member for its version
// before it answers that question itself, so two that start together wait for each other for 8 s or more.
func (v *Voter) awaitsLearner() bool {
	starting := slices.ContainsFunc(v.members, func(m etcd.Member) bool { return !m.Started })
	return starting && time.Since(v.addedAt) < joinWithin
}

func peerURL(fleet netip.AddrPort) string   { return urlAt(fleet, config.EtcdPeerOffset).String() }
func clientURL(fleet netip.AddrPort) string { return urlAt(fleet, config.EtcdClientOffset).String() }

func urlAt(fleet netip.AddrPort, offset uint16) *url.URL {
	return &url.URL{Scheme: "https", Host: netip.AddrPortFrom(fleet.Addr(), fleet.Port()+offset).String()}
}

// fleetAddressOf undoes peerURL. The result is invalid for a member that geodns has not added.
func fleetAddressOf(m etcd.Member) netip.AddrPort {
	u, err := url.Parse(m.PeerURL)
	if err != nil {
		return netip.AddrPort{}
	}
	at, _ := netip.ParseAddrPort(u.Host)
	return netip.AddrPortFrom(at.Addr(), at.Port()-config.EtcdPeerOffset)
}
