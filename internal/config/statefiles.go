package config

import (
	"cmp"

	"geodns/internal/base/storelayout"
)

// KeyDirectory returns the directory of the DNSSEC keys, or "" if there is none.
func (c *Config) KeyDirectory() string {
	if c.DNSSEC.Keys == "" && c.Store != "" {
		return storelayout.Keys.Path(c.Store)
	}
	return c.DNSSEC.Keys
}

// WithdrawnFile returns the file that exists while this server is taken out of routing.
func (c *Config) WithdrawnFile() string {
	return storelayout.Withdrawn.Path(cmp.Or(c.Store, c.Control))
}
