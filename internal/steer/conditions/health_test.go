package conditions

import "geodns/internal/health"

// fakeHealth implements Health. Any field may be nil.
type fakeHealth struct {
	verdicts func() *health.Verdicts
	ask      func([]uint32)
	isolated func() bool
}

func (h fakeHealth) Verdicts() *health.Verdicts {
	if h.verdicts == nil {
		return nil
	}
	return h.verdicts()
}

func (h fakeHealth) Ask(slots []uint32) {
	if h.ask != nil {
		h.ask(slots)
	}
}

func (h fakeHealth) Isolated() bool { return h.isolated != nil && h.isolated() }
