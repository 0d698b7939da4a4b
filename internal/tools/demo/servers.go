package demo

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"geodns/internal/config"
	"geodns/internal/control"
)

// nameServer is a member of the demo's fleet. It probes and meets its peers from Addr.
type nameServer struct {
	Name, Site string
	Addr       netip.Addr
}

// nameServers returns one server for each site. The first is the primary.
func nameServers() (all []nameServer) {
	for i, site := range []string{"lon", "nyc", "tyo"} {
		all = append(all, nameServer{fmt.Sprint("ns", i+1), site, netip.AddrFrom4([4]byte{127, 0, byte(201 + i), 53})})
	}
	return all
}

// nameServerOf looks up a name server by its name or site.
func nameServerOf(name string) (nameServer, error) {
	for _, s := range nameServers() {
		if name == s.Name || name == s.Site {
			return s, nil
		}
	}
	return nameServer{}, fmt.Errorf("unknown name server %q; the name servers are ns1, ns2 and ns3", name)
}

func (s nameServer) primary() bool { return s == nameServers()[0] }

// socket returns the path of its control socket in a demo's directory.
func (s nameServer) socket(dir string) string {
	if s.primary() {
		return filepath.Join(dir, controlSocket)
	}
	return filepath.Join(dir, s.Name+".sock")
}

func (s nameServer) client(dir string) *control.Client {
	c := control.NewClient(s.socket(dir))
	c.Timeout = patience
	return c
}

// Answers returns the address at which it answers queries.
func (s nameServer) Answers() netip.Addr {
	if s.primary() {
		return loopback(0).Addr()
	}
	return s.Addr
}

// fleetConfig writes and loads the list of servers.
func (o *Options) fleetConfig(w *workspace, s nameServer) (*config.Config, error) {
	dir := w.path(s.Name)
	text := render("server", map[string]any{"Servers": nameServers(), "Port": o.Port, "Fleet": o.Port + webOffset})
	file := filepath.Join(dir, "geodns.yaml")
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(file, []byte(text), 0o600),
		os.WriteFile(filepath.Join(dir, "fleet.key"), []byte(w.fleetKey), 0o600)); err != nil {
		return nil, err
	}
	return config.Load(file)
}

// promoteFirst makes the first name server the primary, once it hears the others.
func promoteFirst(ctx context.Context, dir string) error {
	awaitFleet(ctx, dir, 0)
	if ctx.Err() != nil {
		return nil
	}
	if _, err := nameServers()[0].client(dir).Promote(ctx, control.PromoteRequest{}); err != nil && ctx.Err() == nil {
		return fmt.Errorf("cannot make ns1 the primary: %w", err)
	}
	return nil
}

// countTargets returns the number of probe targets in zone.tmpl.
func countTargets() (sum int) {
	for _, n := range nodes() {
		sum += n.countPolicies()
	}
	return sum
}

// awaitFleet waits until every name server hears the others and has that many targets up, so that the
// walkthrough's answers are true when it is printed.
func awaitFleet(ctx context.Context, dir string, up int) {
	awaitStatus(ctx, dir, nameServers(), func(s *control.Status) bool {
		return s.Nodes.Counts.Up >= up && s.Fleet.Heard == len(nameServers()) &&
			!slices.ContainsFunc(s.Fleet.Servers, func(p control.FleetServer) bool { return !p.HearsUs })
	})
}

// awaitKeys waits until the primary knows that every name server has the signing keys, because its status warns
// until then.
func awaitKeys(ctx context.Context, dir string) {
	awaitStatus(ctx, dir, nameServers()[:1], func(s *control.Status) bool {
		return s.Role != nil && !slices.ContainsFunc(s.Role.Servers, func(x control.RoleServer) bool { return x.Keys != control.KeysAll })
	})
}

// awaitStatus waits until each server is ready. It gives up silently: the log has the reason.
func awaitStatus(ctx context.Context, dir string, servers []nameServer, ready func(*control.Status) bool) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, s := range servers {
		for client := s.client(dir); ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			if status, err := client.Status(ctx, false); err == nil && ready(&status) {
				break
			}
		}
	}
}
