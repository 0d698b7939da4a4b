package spill

// Tuning constants. The utilisation of an overloaded site or node is kept between 90% and 100%.
// Within that band its share stays constant, so that noise does not move clients.
const (
	low = 0.9
	aim = 0.95 // target utilisation when a share changes
	// growth limits how fast a share grows, because returning clients hit cold caches.
	growth = 1.5
	// least is the minimum share. It is non-zero because shares grow by multiplication. Any
	// remaining overload comes from clients that have no other site to go to.
	least = 1.0 / 64
	// smooth is the number of answers that the moving average of demand covers. slowest is the
	// minimum weight of the latest interval in that average.
	smooth  = 400
	slowest = 1.0 / 6
	// patience is the maximum number of intervals to back off after an increase overshoots. A
	// single network may exceed the spare capacity and cannot be split.
	patience = 31
)

// State is the load state of one site or node. The zero value has not been evaluated yet.
type State struct {
	// Share is the fraction of its usual clients that the site or node gets. It ranges from 1/64 to
	// 1.
	Share float64 `json:"Share"`
	// Rate is the number of answers per second in the last interval.
	Rate float64 `json:"Rate"`
	// Demand is the estimated answer rate if no clients were sent elsewhere. It is smoothed for
	// small capacities, where noise would dominate.
	Demand float64 `json:"Demand"`
	// Grew is set if the last change increased the share. Wait is the number of intervals to back
	// off after an overshoot, and Waited is how many have passed.
	Grew   bool `json:"Grew"`
	Wait   int  `json:"Wait"`
	Waited int  `json:"Waited"`
}

// Judge returns the state after one interval, given its length and answer rate.
//
// Dividing the rate by the share gives the demand, so the share converges in one step without
// oscillating. Feedback is immediate because the rate measures DNS answers, not the client traffic
// that follows from cached answers.
func Judge(s State, capacity, rate, seconds float64) State {
	if s.Share == 0 {
		s = State{Share: 1, Demand: rate}
	}
	s.Rate = rate
	weight := max(slowest, min(1, capacity*seconds/smooth))
	s.Demand += weight * (rate/s.Share - s.Demand)
	full := s.Demand * s.Share / capacity // utilisation at the current share
	switch {
	case full > 1:
		s.Waited = 0
		if s.Grew { // the last increase overshot
			s.Wait = min(2*s.Wait+1, patience)
		}
		s.Share = max(least, s.Share*aim/full)
		s.Grew = false
	case full < low && s.Waited < s.Wait: // there is room, but the last increase overshot
		s.Waited++
	case full < low && s.Share < 1:
		s.Share = min(1, s.Share*aim/max(full, aim/growth)) // by at most the factor growth
		s.Grew = true
	case full < low: // all clients are back, so forget the overshoots
		s.Grew = false
		s.Wait, s.Waited = 0, 0
	}
	return s
}

// Spills reports whether some clients are being diverted from the site or node.
func (s State) Spills() bool { return s.Share > 0 && s.Share < 1 }
