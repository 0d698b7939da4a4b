package send

import (
	"errors"
	"fmt"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// smallDelta is the size in octets up to which changes are always sent incrementally, even for a
// tiny zone. A full transfer would save almost nothing.
const smallDelta = 16 << 10

// errTargetReached stops the journal walk at the target serial.
var errTargetReached = errors.New("target serial reached")

// changes answers IXFR (RFC 1995 2 and 4).
func (s *Sender) changes(t *stream) error {
	req := t.req
	t.out.From = req.Serial
	// RFC 1995 2: the client has this version, or a newer one (RFC 1982).
	if int32(req.Serial-req.Zone.Serial()) >= 0 {
		return t.onlySOA(Current)
	}
	// RFC 1995 2: a lone SOA makes the client retry over TCP. The source of a datagram may be forged,
	// so don't read the journal or send a large response.
	if req.UDP {
		return t.onlySOA(UseTCP)
	}
	err := s.incremental(t)
	if err == nil || t.out.Messages > 0 || t.broken {
		return err
	}

	// Nothing has been sent, so discard the partly built response.
	t.out.Why, t.out.Records = err.Error(), 0
	t.next()
	return t.whole()
}

// incremental sends one condensed change (RFC 1995 4 and 5): our SOA, the client's SOA and the deletions,
// our SOA and the additions, and our SOA again. If there are too many to condense, it streams the journal.
func (s *Sender) incremental(t *stream) error {
	all, err := s.collect(t)
	if err != nil {
		return err
	}
	t.out.Kind = Changes
	return t.framed(func() error {
		if all != nil {
			return t.change(all.Del, all.Add)
		}
		return s.walk(t, func(c *Change) error { return t.change(t.visible(c.Del), t.visible(c.Add)) })
	})
}

// collect reads and condenses the changes from the client's version to the current one (RFC 1995
// 5). It returns a nil changeset if they exceed maxHeld, and an error if they are unavailable or
// larger than the zone.
func (s *Sender) collect(t *stream) (*zone.Changeset, error) {
	if s.journal == nil {
		return nil, errors.New("no journal available")
	}
	if t.req.Omit != nil {
		return nil, errors.New("the peer gets only a part of the zone")
	}
	if t.req.Foreign && !t.withDigest {
		return nil, errors.New("the peer may have its copy from elsewhere")
	}
	if t.otherView {
		return nil, errOtherView
	}
	net, octets := new(zone.Net), 0 // net is set to nil when buffering stops
	most := max(t.req.Zone.Bytes(), smallDelta)
	tooMuch := fmt.Errorf("the changes since serial %d are larger than the zone", t.req.Serial)
	err := s.walk(t, func(c *Change) error {
		if soaAt(c.Del) < 0 || soaAt(c.Add) < 0 {
			return errNoSOA
		}
		if changesView(t.soa.Owner, c) {
			return errOtherView
		}
		one := &zone.Changeset{Del: c.Del, Add: c.Add}
		if net != nil {
			net.Add(one)
			if net.MemoryUsed() <= s.maxHeld {
				return nil
			}
			one, net = net.Changes(), nil
		}
		if t.replacesDigests(one) {
			return errTooManyForDigest
		}
		if t.mayChangeHints(one) {
			return errOtherHints
		}
		// Check the size only after buffering has stopped, because buffered changes may still
		// cancel out.
		if octets += t.size(&zone.Changeset{Del: t.visible(one.Del), Add: t.visible(one.Add)}); octets > most {
			return tooMuch
		}
		return nil
	})
	if err != nil || net == nil {
		return nil, err
	}
	all, err := t.visibleChanges(net.Changes())
	if err == nil && t.size(all) > most {
		return nil, tooMuch
	}
	return all, err
}

// size estimates the wire size of c in octets.
func (t *stream) size(c *zone.Changeset) (octets int) {
	for _, list := range [...][]wire.RR{c.Del, c.Add} {
		for i := range list {
			octets += len(list[i].Owner) - len(t.soa.Owner) + 2 + 10 + len(list[i].Data)
		}
	}
	return octets
}

// walk calls f for each change from the client's version to ours.
func (s *Sender) walk(t *stream, f func(c *Change) error) error {
	at, to := t.req.Serial, t.req.Zone.Serial()
	err := s.journal.Changes(t.req.Zone.Domain(), at, func(c *Change) error {
		if c.From != at {
			return fmt.Errorf("the next journal entry starts at serial %d, expected %d", c.From, at)
		}
		if err := f(c); err != nil {
			return err
		}
		// Later journal entries were published after this transfer began.
		if at = c.To; at == to {
			return errTargetReached
		}
		return nil
	})
	switch {
	case errors.Is(err, errTargetReached):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("the journal covers serials %d to %d but does not reach %d", t.req.Serial, at, to)
}

// framed wraps the output of send in the opening and closing SOA.
func (t *stream) framed(send func() error) error {
	if err := t.record(&t.soa); err != nil {
		return err
	}
	if err := send(); err != nil {
		return err
	}
	if err := t.record(&t.soa); err != nil {
		return err
	}
	return t.flush()
}

// change sends the deletions and the additions, each preceded by its SOA.
func (t *stream) change(del, add []wire.RR) error {
	for _, list := range [...][]wire.RR{del, add} {
		soa := soaAt(list)
		if soa < 0 {
			return errNoSOA
		}
		if err := t.record(&list[soa]); err != nil {
			return err
		}
		for i := range list {
			if i == soa {
				continue
			}
			if err := t.record(&list[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

var errNoSOA = errors.New("a journal entry is missing an SOA record")

// soaAt returns the index of the SOA in list, or -1.
func soaAt(list []wire.RR) int {
	return slices.IndexFunc(list, func(rr wire.RR) bool { return rr.Type == wire.TypeSOA })
}
