package record

// Writer lets tests that also use package history write a record without a clock.
type Writer struct{ *writer }

func NewWriter(a *Archive, server string, start Start) Writer {
	return Writer{newWriter(a, server, start)}
}

func (w Writer) Step(now Time, s *Sight, events ...Event) { w.step(now, s, events) }
func (w Writer) Stop(now Time)                            { w.stop(now) }

func (a *Archive) Flush() error   { return a.flush() }
func (a *Archive) Prune(now Time) { a.prune(now) }

// AddJSON adds a line with a valid checksum, whatever the JSON.
func (a *Archive) AddJSON(day string, data []byte) { a.add(day, seal(data)) }

func (w Writer) Resume(lastRan, now Time) { w.resume(lastRan, now) }
