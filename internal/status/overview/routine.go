package overview

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/status/cacheexpiry"
)

// replyLasts exceeds the longest pause between two routine surveys.
const replyLasts = 30 * time.Second

var errNoReply = errors.New("no recent reply")

// Routine makes the repeated surveys that decide who is notified. They must not wait for a secondary, so each uses
// the replies to the queries of earlier ones.
type Routine struct {
	mu      sync.Mutex
	replies map[secondaryQuery]datedReply
}

type secondaryQuery struct {
	server netip.AddrPort
	client netip.Addr
	name   string
	qtype  wire.Type
}

type datedReply struct {
	cacheexpiry.Reply
	at time.Time
}

// FindIncidents is like Incidents, but queries secondaries only while a site is down, because only then can a reply make
// an incident critical. It never queries the members of fleet.servers, which report by themselves.
func (r *Routine) FindIncidents(in Input) []control.Incident { return incidents(r.startSurvey(in)) }

func (r *Routine) startSurvey(in Input) *survey {
	direct := in
	s := newSurvey(&in)
	siteIsDown := s.failedSites() != nil
	isOutsider := func(server netip.AddrPort) bool {
		return slices.ContainsFunc(in.Peers.Peers, func(p control.Peer) bool { return p.Name == "" && p.Address == server.String() })
	}
	in.Secondaries = func(apex wire.Domain) []netip.AddrPort {
		if !siteIsDown {
			return nil
		}
		return where(direct.Secondaries(apex), isOutsider)
	}
	in.Ask = func(_ context.Context, server netip.AddrPort, client netip.Addr, name string, t wire.Type) (cacheexpiry.Reply, error) {
		q := secondaryQuery{server, client, name, t}
		reply, err := r.recallReply(q)
		go r.renewReply(&direct, q)
		return reply, err
	}
	return s
}

func (r *Routine) recallReply(q secondaryQuery) (cacheexpiry.Reply, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.replies, func(_ secondaryQuery, x datedReply) bool { return time.Since(x.at) > replyLasts })
	last, known := r.replies[q]
	if !known {
		return cacheexpiry.Reply{}, errNoReply
	}
	return last.Reply, nil
}

func (r *Routine) renewReply(in *Input, q secondaryQuery) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	reply, err := in.Ask(ctx, q.server, q.client, q.name, q.qtype)
	if err != nil {
		return // one lost packet must not lower the level
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.replies == nil {
		r.replies = map[secondaryQuery]datedReply{}
	}
	r.replies[q] = datedReply{reply, time.Now()}
}
