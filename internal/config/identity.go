package config

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/lists"
	"geodns/internal/base/localaddr"
	"geodns/internal/base/storelayout"
)

// ErrUnknownEntry means that nothing on this machine shows which server it is, as behind NAT.
var ErrUnknownEntry = errors.New("cannot tell which entry of fleet.servers is this server")

// NameFile returns the file that holds this server's name if neither the host name nor an address shows it.
func (c *Config) NameFile() string { return storelayout.ServerName.Path(c.Store) }

// NameRemedy returns what to do about ErrUnknownEntry.
func (c *Config) NameRemedy() string {
	return "list this machine's public address and start another member, or write this server's name into " + c.NameFile()
}

// OwnEntry finds this server in fleet.servers. An empty name selects the entry by identity.id-server, the
// host name, an address of this machine, or NameFile.
func (c *Config) OwnEntry(name string) (*Member, error) {
	f := &c.Fleet
	listed := strings.Join(lists.Map(f.Servers, func(m Member) string { return m.Name }), ", ")
	if name != "" {
		if m := f.firstNamed(name); m != nil {
			return m, nil
		}
		return nil, fmt.Errorf("fleet.servers has no entry named %q; it lists %s", name, listed)
	}
	host, _ := os.Hostname()
	short, _, _ := strings.Cut(host, ".")
	if m := f.firstNamed(c.Identity.IDServer, host, short); m != nil {
		return m, nil
	}
	local := localaddr.Addresses()
	isElsewhere := func(m Member) bool {
		// The interface lists only 127.0.0.1, but receives for all loopback addresses.
		return !m.Address.Addr().IsLoopback() && !slices.ContainsFunc(local, m.Has)
	}
	own := slices.DeleteFunc(slices.Clone(f.Servers), isElsewhere)
	if len(own) == 1 {
		return f.Member(own[0].Name), nil
	}
	saved, _ := readFile(c.NameFile())
	if m := f.firstNamed(string(bulkinput.Decode(saved))); m != nil {
		return m, nil
	}
	if len(own) > 1 {
		return nil, fmt.Errorf("%v: none is named %q, and %d have an address of this machine; run geodns serve --name with one of %s",
			ErrUnknownEntry, host, len(own), listed) // %v, because the other members cannot tell either
	}
	return nil, fmt.Errorf("%w: none of %s is named %q or has an address of this machine", ErrUnknownEntry, listed, host)
}

// firstNamed returns the entry with the first of the names that is listed, or nil.
func (f *Fleet) firstNamed(names ...string) *Member {
	for _, name := range names {
		named := func(m Member) bool { return strings.EqualFold(m.Name, strings.TrimSpace(name)) }
		if i := slices.IndexFunc(f.Servers, named); i >= 0 {
			return &f.Servers[i]
		}
	}
	return nil
}
