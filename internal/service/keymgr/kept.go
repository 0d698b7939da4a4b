package keymgr

import (
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// One commit removes a zone's file and its entry in the configuration. If that removal is refused, the zone is kept under
// a default that was never meant for it. So it stays signed or unsigned, as it is served.

// effectiveSetting returns the "dnssec" setting that a local zone follows. The caller holds the lock.
func (k *KeyKeeper) effectiveSetting(name wire.Domain) config.Signing {
	cfg := k.Settings.Config()
	setting := cfg.SigningOf(name.String())
	served := k.Publisher.Serving(name)
	if served == nil || cfg.ZoneOf(name.String()) != nil {
		return setting
	}
	s := &state{}
	if e := k.zones.byName[name]; e != nil {
		s = &e.state
	}
	if on, known := s.impliedSetting(served); known && on != setting.On && k.lacksFile(name) {
		return config.Signing{On: on}
	}
	return setting
}

// impliedSetting returns the setting under which the served version z continues as it is.
func (s *state) impliedSetting(z *zone.Zone) (on, known bool) {
	switch {
	case s.arriving(), dnssec.Managed(s.foreign(z)):
		return false, false // the keys have yet to pass the gate
	case !s.active(), s.Phase == control.KeysLeaving:
		return false, true
	}
	return true, dnssec.Managed(z)
}

func (k *KeyKeeper) lacksFile(name wire.Domain) bool { return k.LacksFile != nil && k.LacksFile(name) }
