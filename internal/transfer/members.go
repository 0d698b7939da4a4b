//go:build linux

package transfer

import (
	"geodns/internal/change/update"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/server"
	"geodns/internal/transfer/failoverreport"
	"geodns/internal/transfer/send"
)

// Members is what servers in fleet.servers ask of each other. member.Member implements it.
type Members interface {
	// EncodedVersions returns the versions of this server's zones.
	EncodedVersions() []byte
	// EncodedBaseline returns a zone's merge baseline if it has the given digest, and otherwise nil.
	EncodedBaseline(apex wire.Domain, digest zone.Digest) []byte
	// Confirm returns nil once this server has stored what a primary asks for.
	Confirm(request []byte) error
	// MayHaveApplied reports whether a former primary may have applied an update that was signed at a Unix time.
	MayHaveApplied(apex wire.Domain, signed uint64) bool
}

// sendToMember answers a member's AXFR request for versions or a baseline. It returns false for any other request.
func (e *Exchanger) sendToMember(x *server.Exchange, name []byte) bool {
	var text []byte
	switch apex, digest, baseline := failoverreport.CutBaselineName(name); {
	case x.Query.Type != wire.TypeAXFR || !x.TCP || !e.o.Rules.IsMemberKey(signer(x)):
		return false
	case baseline:
		text = e.o.Members.EncodedBaseline(apex, digest)
	case string(name) == failoverreport.VersionsName:
		text = e.o.Members.EncodedVersions()
	default:
		return false
	}
	z := failoverreport.Zone(name, 0, failoverreport.TextRecords(name, text))
	// The peer reports failures.
	_, _ = e.o.Sender.Serve(&send.Request{Message: x.Msg, Query: x.Query, Zone: z, Session: x.Session, Unasked: true}, x.Send)
	return true
}

// IsUpdate reports whether a request may change a zone. Its response may wait for requests of any other kind.
func IsUpdate(x *server.Exchange) bool {
	return x.Query.Opcode == wire.OpcodeUpdate && string(x.Query.Name.Bytes()) != failoverreport.ConfirmName
}

// confirm answers a member's update for failoverreport.ConfirmName. It returns false for any other update.
func (e *Exchanger) confirm(x *server.Exchange) bool {
	if IsUpdate(x) || !x.TCP || !e.o.Rules.IsMemberKey(signer(x)) {
		return false
	}
	req, err := update.Parse(x.Msg)
	if err == nil {
		var records []wire.RR
		for _, r := range req.Updates {
			records = append(records, wire.RR{Owner: r.Name, Data: r.Data})
		}
		err = e.o.Members.Confirm(failoverreport.TextOf(records))
	}
	rcode := wire.RcodeNoError
	if err != nil {
		rcode = wire.RcodeServFail
		e.o.Log.Debug("cannot confirm a primary's versions", "event", "confirm-refused", "peer", x.From.String(), "error", err)
	}
	e.reply(x, rcode)
	return true
}
