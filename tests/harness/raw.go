package harness

import "fmt"

// Probe is a raw message sent outside a scenario.
type Probe struct {
	Name string
	// Lines describes the message in scenario syntax.
	Lines []string
}

// Send sends the probe over UDP and returns the reply. If mayDrop is set, it waits only briefly.
func (p Probe) Send(s *Server, mayDrop bool) (*Reply, error) {
	m, err := assemble(p.Lines)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.Name, err)
	}
	r, err := m.exchange(s.Addr(), mayDrop)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.Name, err)
	}
	return r, nil
}

// Summary formats the RCODE, flags and section counts on one line, as in the edge probes' reference
// file. Flags that must never be set (Z, AD, CD) are shown as one word.
func (r *Reply) Summary() string {
	if r.Drop {
		return "drop"
	}
	s, reserved := r.Rcode, false
	for _, f := range r.Flags {
		switch f {
		case "aa":
			s += " AA"
		case "tc":
			s += " TC"
		case "rd":
			s += " RD"
		case "z", "ad", "cd":
			reserved = true
		}
	}
	if reserved {
		s += " Z/AD/CD"
	}
	additional := len(r.Records[sectionAdditional])
	if r.EDNS != nil {
		additional++
	}
	if r.TSIG != "" {
		additional++
	}
	return fmt.Sprintf("%s q%d a%d n%d x%d", s, len(r.Question), len(r.Records[sectionAnswer]), len(r.Records[sectionAuthority]), additional)
}
