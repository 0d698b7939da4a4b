package cli

import "geodns/internal/dns/idn"

// ZoneFlag is the value of --zone. It converts an international name, because servers compare the name as text.
type ZoneFlag struct{ Name *string }

func (f ZoneFlag) String() string { return *f.Name }
func (f ZoneFlag) Type() string   { return "string" }

func (f ZoneFlag) Set(text string) error {
	*f.Name = idn.ToASCII(text)
	return nil
}
