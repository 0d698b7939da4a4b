package zonefile

import (
	"math"

	"geodns/internal/dns/wire"
)

// A small file can expand to gigabytes. Once its expansion exceeds one of these thresholds, the
// total is added up without making the records.
const (
	measureFromRecords  = 1 << 16 // made by $GENERATE
	measureFromIncludes = 64
)

// expansion tracks how far $GENERATE and $INCLUDE expand a file.
type expansion struct {
	made     int // records that $GENERATE was asked for
	measured bool
	// sizes holds the size of each included file. It is nil unless the parser only measures.
	sizes map[string]int64
}

// measure stops parsing if the expanded file is bound to exceed MaxSize. It reads the file again, at
// most once.
func (e *expansion) measure(p *parser) {
	if e.measured || p.o.MaxSize == 0 || p.o.Reopen == nil {
		return
	}
	e.measured = true
	f, err := p.o.Reopen(p.o.File)
	if err != nil {
		return // the limit still applies record by record
	}
	defer f.Close()
	var over *Finding
	m := newParser(f, p.o.forRereading(), func(*wire.RR, Pos) error { return nil }, func(found Finding) {
		if found.Rule == RuleSize {
			over = &found
		}
	})
	m.expansion.sizes = map[string]int64{}
	m.run()
	if over != nil {
		p.addFinding(*over)
		p.done = true
	}
}

// smallest returns the size of the smallest record that emit makes for the values, without charging
// for them.
func smallest(p *parser, emit func(v int), values ...int) int64 {
	least, start := int64(math.MaxInt64), p.size
	for _, v := range values {
		emit(v)
		least, p.size = min(least, p.size-start), start
	}
	return least
}
