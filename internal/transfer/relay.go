//go:build linux

package transfer

import (
	"context"
	"log/slog"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/server"
)

// catchUpTimeout limits how long an acknowledgement is held back. Clients built on miekg/dns give up after 2 s by
// default, and would report a stored update as failed.
const catchUpTimeout = 1500 * time.Millisecond

// Relay passes updates on to the primary. primary.Primary implements it.
type Relay interface {
	// Relays reports whether a zone's updates are passed on.
	Relays(apex wire.Domain) bool
	// Relay returns the primary's response to a signed update; see update.Relay.
	Relay(request []byte, originalID uint16) ([]byte, error)
}

// relay answers a signed update with the primary's response. The primary judges the key's grants.
func (e *Exchanger) relay(x *server.Exchange, apex wire.Domain) {
	// If this server becomes the primary, it must not apply the same message again.
	e.once(x, func() wire.Rcode { return wire.RcodeServFail })

	response, err := e.o.Relay.Relay(x.Msg, x.Session.OriginalID())
	if err != nil {
		e.count(UpdateFailed)
		e.log(slog.LevelWarn, UpdateFailed, x, "update failed with SERVFAIL: cannot relay it to the primary", "update-relay-failed",
			"zone", apex.String(), "peer", x.From.String(), "key", signer(x), "error", err,
			"remedy", "check the primary with geodns status, then resend the update; if the primary is lost, run geodns promote")
		e.reply(x, wire.RcodeServFail)
		return
	}
	e.count(UpdateRelayed)
	e.o.Log.Debug("update relayed to the primary", "event", "update-relayed",
		"zone", apex.String(), "peer", x.From.String(), "key", signer(x))
	if wire.Rcode(response[3]&0x0f) == wire.RcodeNoError {
		e.awaitRelayed(x, apex)
	}
	if err := x.Send(response); err != nil {
		e.o.Log.Debug("cannot send response", "event", "response-failed", "peer", x.From.String(), "error", err)
	}
}

// awaitRelayed waits until this server answers with an update that the primary has acknowledged, because
// clients such as Terraform read it back at once.
func (e *Exchanger) awaitRelayed(x *server.Exchange, apex wire.Domain) {
	ctx, cancel := context.WithTimeout(context.Background(), catchUpTimeout)
	defer cancel()
	if err := e.o.CatchUp(ctx, apex); err != nil {
		e.log(slog.LevelWarn, UpdateRelayed, x,
			"relayed update acknowledged, but this server may still give the old answer", "update-relay-late",
			"zone", apex.String(), "peer", x.From.String(), "key", signer(x), "waited", catchUpTimeout, "error", err,
			"remedy", "check the zone's transfers with geodns status, or send updates to the primary")
	}
}
