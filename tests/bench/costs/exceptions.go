//go:build linux

package main

// exception lets one row exceed the limit by a fixed amount, as the price of a feature.
type exception struct {
	// previous is the Makefile's PREVIOUS. The next release has the feature too, so the exception then lapses.
	previous string
	row      string
	extra    float64 // in the row's unit
	feature  string
}

// exceptions lists those that were granted since the last release.
var exceptions []exception

// findException returns nil unless a row has an exception against that release.
func findException(previous, row string) *exception {
	for _, e := range exceptions {
		if e.previous == previous && e.row == row {
			return &e
		}
	}
	return nil
}

// judgeException returns the verdict on a row that has an exception, and has not passed by its ratio.
func (r *row) judgeException(byRatio verdict) verdict {
	extras := make([]float64, len(r.old))
	for i := range extras {
		extras[i] = r.new[i] - r.old[i]
	}
	switch extra := median(extras); {
	case extra.Hi <= r.exception.extra:
		return allowed
	case extra.Lo > r.exception.extra:
		return byRatio
	}
	return unclear
}
