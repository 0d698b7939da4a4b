package publish

import (
	"errors"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
)

// Kind is what a change does to a local zone.
type Kind uint8

// Values of Kind. People and their programs make the first six.
const (
	KindUpdate       Kind = iota
	KindRollback          // geodns zone rollback
	KindRevert            // geodns zone revert
	KindFile              // a zone file
	KindRestore           // geodns zone restore
	KindExport            // geodns zone export --write, which changes the file and the baseline
	KindState             // drains, failover decisions and the addresses of aliases
	KindSignatures        // what signing adds
	KindSerial            // only the serial and the stamp
	KindFullTransfer      // a serial that makes secondaries transfer the whole zone
)

// authored reports whether a change comes from outside, as opposed to being generated here.
func (k Kind) authored() bool { return k <= KindExport }

// Reasons why a change is not admitted.
var (
	// ErrHeld means that the server's role does not allow a change at the moment.
	ErrHeld = errors.New("this server is not accepting changes as the primary; see geodns status")
	// ErrFileHeld means that the zone's file waits for the operator.
	ErrFileHeld = errors.New("the zone's file is not loaded, because it differs from the former primary's")

	errAhead = errors.New("a secondary has a newer serial")
)

// Standing is what the role of this server allows. It is zero without fleet.servers.
type Standing struct {
	lineage.Writer
	// NoEdits refuses the changes that people make, and NoVersions every new version.
	NoEdits, NoVersions bool
	// Exact is true if the former primary handed over.
	Exact bool
}

// Ceiling is how the secondaries that are ahead limit the versions that this server generates.
type Ceiling struct {
	// Reached is true if one of them has the next serial.
	Reached bool
	// MemberAhead is true if one of them is in fleet.servers, so that this server's state may be stale.
	MemberAhead bool
}

// situation is what can stand in the way of a change to one zone.
type situation struct {
	Standing
	// diverged is set if a secondary may have the only copy of dynamic records.
	diverged error
	ceiling  Ceiling
	// held is true if the zone's file waits for the operator.
	held bool
}

// admit decides whether a change may go ahead. Generated versions must not overtake a secondary, because stale
// data would replace another primary's changes. They may use the serials below, which that secondary ignores.
func admit(k Kind, s situation) error {
	switch {
	case s.NoVersions, s.NoEdits && k.authored():
		return ErrHeld
	case s.diverged != nil && k <= KindFile: // updates, rollbacks, reverts and files
		return s.diverged
	case s.held && (k == KindFile || k == KindExport):
		return ErrFileHeld
	case s.ceiling.Reached && (k == KindState || k == KindSignatures || k == KindFullTransfer):
		return errAhead
	case s.ceiling.MemberAhead && k == KindState:
		return errAhead
	}
	return nil
}

// Admit returns why a change must not be made, or nil. Edit asks by itself. c needs only its Apex, unless it
// is a file. held is true if the zone's file waits for the operator.
func (p *Publisher) Admit(k Kind, c Change, held bool) error {
	d := p.newDraft(c.Apex)
	if c.Zone != nil {
		d.origin = fromFile
		d.file = c
	}
	s := p.situationOf(d)
	s.held = held
	return admit(k, s)
}

func (p *Publisher) situationOf(d *draft) situation {
	s := situation{Standing: d.rules.Standing}
	if d.cur != nil {
		s.ceiling = p.o.Secondaries.Ceiling(d.cur)
	}
	if err := p.o.Secondaries.DivergenceError(d.apex); err != nil && !p.passesDivergence(d) {
		s.diverged = err
	}
	return s
}

// passesDivergence reports whether a draft may go ahead although a secondary has diverged.
// A confirmed file resolves the divergence, and the file that is served already changes nothing.
func (p *Publisher) passesDivergence(d *draft) bool {
	if d.origin != fromFile {
		return false
	}
	return d.file.Confirmed || p.Storage.last(d.apex).source.FileHash == d.file.FileHash
}

// IsBehind reports whether a secondary has a newer serial of a zone, and so ignores its changes.
func (p *Publisher) IsBehind(apex wire.Domain) bool {
	z := p.Serving(apex)
	return z != nil && p.NewestSerial(z) != z.Serial()
}
