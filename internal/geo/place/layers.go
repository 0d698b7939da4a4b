package place

// NetworkView returns a View in which each network has its Place as its class, and all other
// addresses have class 0. The networks must be sorted by SortNetworks; the longest prefix wins.
func NetworkView(four, six []Network) *View { return NewBlockBuilder().Table().all.over(four, six) }

// Layers looks up addresses in two Views at once. An embedded IPv4 address is looked up as such only
// if both Views do so. Otherwise it has class 0 in the one that would.
type Layers struct{ Lower, Upper *View }

// Find returns an address's class in each View, and the widest prefix around it in which both stay
// the same.
func (l Layers) Find(four bool, k Key) (lower, upper uint32, scope uint8) {
	var other uint8
	if four {
		lower, scope = l.Lower.Find4(uint32(k.Lo))
		upper, other = l.Upper.Find4(uint32(k.Lo))
		return lower, upper, max(scope, other)
	}
	lower, scope = l.Lower.six.find(k.Hi, k.Lo)
	upper, other = l.Upper.six.find(k.Hi, k.Lo)
	if lower == embedded && upper == embedded {
		lower, scope = l.Lower.findInner(k.Hi, k.Lo, scope)
		upper, other = l.Upper.findInner(k.Hi, k.Lo, other)
	}
	return lower % embedded, upper % embedded, max(scope, other)
}

// View partitions the addresses by a class that depends on both Views.
func (l Layers) View(class func(lower, upper uint32) uint32) *View {
	var b builder
	l.each(false, func(start Key, lower, upper uint32) { b.v.four.put(bound4{uint32(start.Lo), class(lower, upper)}) })
	inner := uint32(embedded)
	if len(b.v.four.bounds) == 1 { // see Table.View
		inner = b.v.four.bounds[0].class
	}
	l.each(true, func(start Key, lower, upper uint32) {
		if lower == embedded && upper == embedded {
			b.put6(start.Hi, start.Lo, inner)
		} else {
			b.put6(start.Hi, start.Lo, class(lower%embedded, upper%embedded))
		}
	})
	return b.seal()
}

// each calls f in address order wherever a range of either View starts.
func (l Layers) each(six bool, f func(start Key, lower, upper uint32)) {
	var lower, upper uint32
	for a, b := l.Lower.walk(six), l.Upper.walk(six); a.more || b.more; {
		start := a.start
		if !a.more || (b.more && b.start.Less(start)) {
			start = b.start
		}
		if a.more && a.start == start {
			lower = a.class
			a.next()
		}
		if b.more && b.start == start {
			upper = b.class
			b.next()
		}
		f(start, lower, upper)
	}
}
