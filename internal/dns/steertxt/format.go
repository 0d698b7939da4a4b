package steertxt

import "strconv"

// String returns the record's text in canonical form.
func (s Site) String() string { return format(Version1.tag(site), s.fields, s.Must) }

// String returns the record's text in canonical form.
func (n Node) String() string { return format(n.Version.tag(node), n.fields, n.Must) }

// String returns the record's text in canonical form.
func (c Check) String() string {
	if c.Node != "" {
		return format(c.Version.tag(check), c.fields, c.Must) + "; node=" + encode(c.Node)
	}
	return format(c.Version.tag(check), c.fields, c.Must)
}

// String returns the record's text in canonical form.
func (s Steer) String() string { return format(s.Version.tag(steer), s.fields, s.Must) }

// String returns the record's text in canonical form.
func (s State) String() string { return format(Version1.tag(state), s.fields, s.Must) }

// String returns the value for pick=.
func (p Pick) String() string { return word(int(p), pickWords[:]) }

// String returns the keyword for empty=, or "address" or "host" if empty= specifies a fallback.
func (e Empty) String() string {
	return word(int(e), append(emptyWords[:len(emptyWords):len(emptyWords)], "address", "host"))
}

// KeepsRecords reports whether the name's own records are returned when nothing is live.
func (e Empty) KeepsRecords() bool { return e == EmptyAll || e == EmptyHold }

func word(i int, words []string) string {
	if i < len(words) {
		return words[i]
	}
	return strconv.Itoa(i)
}
