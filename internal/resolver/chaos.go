package resolver

import "geodns/internal/dns/wire"

// The names used to query a server's identity (RFC 4892 and BIND convention).
const (
	versionBind   = "\x07version\x04bind\x00"
	versionServer = "\x07version\x06server\x00"
	hostnameBind  = "\x08hostname\x04bind\x00"
	idServer      = "\x02id\x06server\x00"
)

// chaos answers CHAOS queries for the server's version and name, if configured, and refuses the
// rest.
func (r *Resolver) chaos() Outcome {
	var text []byte
	if r.in.Identity != nil && (r.q.Type == wire.TypeTXT || r.q.Type == wire.TypeANY) {
		switch string(r.q.Name.Bytes()) {
		case versionBind, versionServer:
			text = r.in.Identity.Version
		case hostnameBind, idServer:
			text = r.in.Identity.ID
		}
	}
	if len(text) == 0 {
		return r.refuse(wire.RcodeRefused, BadClass)
	}
	r.reply.Class = wire.ClassCH
	r.reply.Answer = append(r.reply.Answer, wire.Set{Type: wire.TypeTXT, Records: text})
	return Chaos
}
