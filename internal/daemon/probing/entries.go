package probing

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/health/probe"
)

// Settings apply at once, but a zone may be held, or reach a secondary later. So an entry that a reload removes from
// "checks" is kept while a served version uses it. It has secrets, so it is never stored.

// Entries holds the entries of "checks" that probes use. The zero value has none.
type Entries struct {
	inForce atomic.Pointer[entriesByName] // the configured and the kept ones

	mu sync.Mutex
	// kept has the names of the removed entries. Each has zones that used it when they were last searched, so that a
	// new version seldom needs a search of all zones.
	kept map[string][]wire.Domain
}

type entriesByName map[string]*probe.Entry

// users finds the zones for which a removed entry is kept.
type users interface {
	needs(apex wire.Domain, entry string) bool
	listNeeding(entry string) []wire.Domain
}

func (e *Entries) all() entriesByName {
	if all := e.inForce.Load(); all != nil {
		return *all
	}
	return nil
}

// configure puts entries in force, and keeps those that they lack until dropUnused or dropKept ends them.
func (e *Entries) configure(next entriesByName) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.kept = map[string][]wire.Domain{}
	for name, entry := range e.all() {
		if next[name] == nil {
			next[name] = entry
			e.kept[name] = nil
		}
	}
	e.inForce.Store(&next)
}

// dropUnused drops the kept entries that no zone needs, and returns the sorted names of the others.
func (e *Entries) dropUnused(u users) (kept []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for name, zones := range e.kept {
		for len(zones) > 0 && !u.needs(zones[0], name) {
			zones = zones[1:]
		}
		if len(zones) == 0 {
			zones = u.listNeeding(name)
		}
		e.kept[name] = zones
		if len(zones) == 0 {
			e.drop(name)
		}
	}
	return slices.Sorted(maps.Keys(e.kept))
}

// dropKept drops all kept entries, and returns their sorted names.
func (e *Entries) dropKept() (names []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	names = slices.Sorted(maps.Keys(e.kept))
	for _, name := range names {
		e.drop(name)
	}
	return names
}

// drop ends a kept entry. The caller holds e.mu.
func (e *Entries) drop(name string) {
	next := maps.Clone(e.all())
	delete(next, name)
	delete(e.kept, name)
	e.inForce.Store(&next)
}

func checkEntries(cfg *config.Config) entriesByName {
	modes := map[config.CheckTLS]probe.TLS{config.TLSOff: probe.TLSOff, config.TLSOn: probe.TLSOn, config.TLSVerify: probe.TLSVerified}
	entries := entriesByName{}
	for i := range cfg.Checks {
		c := &cfg.Checks[i]
		var env, headers []string
		for _, h := range c.Headers {
			headers = append(headers, string(h.Reveal()))
		}
		for _, v := range c.Env {
			env = append(env, v.Name+"="+string(v.Value.Reveal()))
		}
		entries[c.Name] = &probe.Entry{
			Env: env, Headers: headers, Roots: c.Roots(),
			Name: c.Name, Command: c.Command, File: c.File, Unlisted: probe.Unlisted(c.Unlisted),
			User: c.User, Password: string(c.Password.Reveal()), Database: c.Database,
			TLS: modes[c.TLS], TLSName: c.TLSName, ServerKey: c.ServerKey, Networks: c.Networks,
		}
	}
	return entries
}
