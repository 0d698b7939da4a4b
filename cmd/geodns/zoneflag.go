package main

import "geodns/internal/dns/idn"

// zoneFlag is the value of --zone. It converts an international name, because servers compare the name as text.
type zoneFlag struct{ name *string }

func (f zoneFlag) String() string { return *f.name }
func (f zoneFlag) Type() string   { return "string" }

func (f zoneFlag) Set(text string) error {
	*f.name = idn.ToASCII(text)
	return nil
}
