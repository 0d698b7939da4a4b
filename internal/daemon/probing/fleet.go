package probing

import (
	"geodns/internal/base/handover"
	"geodns/internal/cluster/fleet"
)

// OpenFleet binds the fleet's sockets and lets it vote on the monitor's verdicts, if one is configured.
func (p *Probes) OpenFleet(release string, inherited *handover.Sockets) (err error) {
	cfg := p.uses.Settings.Start
	if len(cfg.Fleet.Keys) == 0 {
		return nil // after a reload that removed the section, fleet.listen still has its old value
	}
	p.Fleet, err = fleet.Open(fleet.Options{
		Config: cfg.Fleet, Name: cfg.ServerName(), Site: cfg.Site, Release: release, Voter: p.Monitor, Log: p.uses.Log,
	}, inherited)
	if p.Fleet != nil {
		p.EnableVoting(cfg.Fleet.Address().Addr().IsLoopback())
	}
	return err
}
