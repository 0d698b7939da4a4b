package primary

import (
	"strconv"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/service/persist"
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

// clearPassedMarks deletes a zone's marks once its stored version is newer than their serials.
func (pr *Primary) clearPassedMarks(apex wire.Domain) {
	passed := func(theirs optionalSerial) bool {
		if !theirs.ok || pr.store.DB == nil {
			return false
		}
		info, err := pr.store.DB.Zone(apex)
		return err == nil && wire.NewerSerial(info.Newest.Serial, theirs.n)
	}
	for _, marks := range []serialMarks{pr.recovered, pr.diverged, pr.passable} {
		if passed(marks.serial(apex)) {
			marks.Clear(apex)
		}
	}
}
