package publish

import (
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// This file keeps version 2 of the steering records out of a zone while a member cannot read it. A zone that has
// version 2 already is never refused, so that neither a restart nor a takeover can remove it from service.

// Members describes the other servers in fleet.servers. member.Member implements it.
type Members interface {
	// OldSteering returns the names of the members that are known to read only version 1 of the steering records.
	OldSteering() []string
}

func (standalone) OldSteering() []string { return nil }

// admitFileSteering returns a *RiskError if a file would bring version 2 into its zone too early.
func (p *Publisher) admitFileSteering(d *draft) error {
	old := p.o.Members.OldSteering()
	if len(old) == 0 || !hasRecordOfVersion2(d.zone) {
		return nil
	}
	last := d.cur
	if last == nil && d.kept.whole { // the server is starting
		last = p.Storage.loadNewest(d.apex)
	}
	if hasRecordOfVersion2(last) {
		return nil
	}
	return unreadableBy(old, "the file then loads automatically")
}

// admitEditedSteering is like admitFileSteering for an Edit. It reads the whole zone only if the edit adds version 2.
func (p *Publisher) admitEditedSteering(k Kind, cur *zone.Zone, editions []Version) error {
	addsVersion2 := func(v Version) bool {
		return v.Changes != nil && slices.ContainsFunc(v.Changes.Add, func(rr wire.RR) bool {
			return isSteeringText(cur, rr.Owner, rr.Type) && isVersion2(cur, rr.Data)
		})
	}
	if !slices.ContainsFunc(editions, addsVersion2) {
		return nil
	}
	old := p.o.Members.OldSteering()
	if len(old) == 0 || hasRecordOfVersion2(cur) {
		return nil
	}
	refusal := unreadableBy(old, "then repeat the change")
	if k != KindUpdate || p.o.Judge == nil {
		return refusal
	}
	// The sender of an update rarely shows the reason, so the Judge puts it into the status.
	refusal.Lasts = func() bool { return len(p.o.Members.OldSteering()) > 0 }
	x := &Proposal{Kind: k, After: p.Candidate(cur), Refusal: refusal}
	for i := range editions {
		x.By = append(x.By, editions[i].By)
	}
	_, err := p.o.Judge.Review(x)
	return err
}

func unreadableBy(members []string, afterwards string) *RiskError {
	names := humanize.List(members, 3)
	harm := "uses version 2 of the steering records, which the release on " + names + " cannot read"
	return &RiskError{
		Harm: harm, Summary: harm,
		Remedy: "keep version 1, or upgrade geodns on " + names + " (" + afterwards + ")",
	}
}

// hasRecordOfVersion2 reports whether a zone has a steering record above version 1, even an unused one. z may be nil.
func hasRecordOfVersion2(z *zone.Zone) bool {
	if z == nil {
		return false
	}
	for owner, set := range z.Each {
		if !isSteeringText(z, owner, set.Type) {
			continue
		}
		for data := range wire.Records(set.Records) {
			if isVersion2(z, data) {
				return true
			}
		}
	}
	return false
}

func isSteeringText(z *zone.Zone, owner []byte, t wire.Type) bool {
	return t == wire.TypeTXT && steer.Hidden(z.Relative(wire.AppendLower(nil, owner)))
}

// isVersion2 ignores errors in the record, because compiling reports them.
func isVersion2(z *zone.Zone, data []byte) bool {
	text, _ := wire.JoinText(data)
	origin := steertxt.Origin{Apex: z.Apex(), Lenient: true}
	switch steertxt.KindOf(text) {
	case "steer":
		policy, _ := steertxt.ParseSteer(text, origin)
		return policy.Version > steertxt.Version1
	case "check":
		check, _ := steertxt.ParseCheck(text, origin)
		return check.Version > steertxt.Version1
	case "node":
		node, _ := steertxt.ParseNode(text, origin)
		return node.Version > steertxt.Version1
	}
	return false
}
