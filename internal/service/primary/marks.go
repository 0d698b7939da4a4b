package primary

import (
	"strconv"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/service/persist"
	"geodns/internal/transfer/divergence"
)

// serialMarks are stored marks that hold the serial of a secondary's copy.
type serialMarks struct {
	*persist.Marks
	// prefix begins each value. It lets two meanings that exclude each other share the room of one kind.
	prefix string
}

func (m serialMarks) serial(apex wire.Domain) optionalSerial {
	mark, _ := m.Get(apex)
	digits, found := strings.CutPrefix(mark.Value, m.prefix)
	n, err := strconv.ParseUint(digits, 10, 32)
	return optionalSerial{uint32(n), found && err == nil}
}

func (m serialMarks) setSerial(apex wire.Domain, serial uint32) {
	m.Set(apex, persist.Mark{Value: m.prefix + strconv.FormatUint(uint64(serial), 10)})
}

// raiseTo sets a zone's mark, and returns false if that has this serial or a newer one already.
func (m serialMarks) raiseTo(apex wire.Domain, serial uint32) bool {
	if was := m.serial(apex); was.ok && !wire.NewerSerial(serial, was.n) {
		return false
	}
	m.setSerial(apex, serial)
	return true
}

func (m serialMarks) apexes() (list []wire.Domain) {
	for name := range m.All() {
		list = append(list, name)
	}
	return list
}

// clearPassedMarks deletes the mark of a zone's recovered drains once the stored version is newer than their copy.
func (pr *Primary) clearPassedMarks(apex wire.Domain) { pr.clearIfPassed(pr.recovered, apex) }

// clearCopyMarks is like clearPassedMarks for the marks of divergence. Those of a dynamic zone outlast a higher serial: the
// refusal until it is confirmed, and the confirmation until no secondary can have the copy.
func (pr *Primary) clearCopyMarks(apex wire.Domain) {
	if _, marked := pr.diverged.Get(apex); !marked {
		return
	}
	isDynamic := !pr.Settings.Secondary(apex) && pr.store.StoresUpdates(apex)
	if !isDynamic {
		pr.clearIfPassed(pr.diverged, apex)
	}
	follows := func(c divergence.Copy) bool { return c.IsSafe() && c.Origin == divergence.Ours }
	if !isDynamic || len(pr.peersUnless(apex, pr.outsidePeers(apex), follows)) == 0 {
		pr.clearIfPassed(pr.passable, apex)
	}
}

func (pr *Primary) clearIfPassed(marks serialMarks, apex wire.Domain) {
	theirs := marks.serial(apex)
	if !theirs.ok {
		return
	}
	if info, err := pr.store.DB.Zone(apex); err == nil && wire.NewerSerial(info.Newest.Serial, theirs.n) {
		marks.Clear(apex)
	}
}
