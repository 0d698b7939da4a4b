package chaos

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// fleetKeys returns a key file with the keys of the given generations.
func fleetKeys(generations ...int) (text string) {
	for _, n := range generations {
		text += base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%032d", n)) + "\n"
	}
	return text
}

// awaitFleet waits until every server hears every other.
func (r *run) awaitFleet() {
	for _, s := range r.servers {
		r.await(s.String()+" hears the fleet", func() error {
			var status struct {
				Fleet struct{ Servers []struct{ Heard bool } }
			}
			text, err := body(s.control.Get("http://geodns/v1/status"))
			if err != nil {
				return err
			}
			must(r.t, json.Unmarshal([]byte(text), &status))
			all := status.Fleet.Servers
			return unless(len(all) == sites && !slices.Contains(all, struct{ Heard bool }{}), all)
		})
	}
}

// blind filters a server's probes of another site's node. The other two must outvote it.
func (r *run) blind(s *server) func() {
	node := (s.id + 1) % sites
	r.note("blinded server", s, nodeAddress(node))
	repair := r.drop(fmt.Sprintf("ip saddr %s ip daddr %s", serverAddress(s.id), nodeAddress(node)))
	return func() {
		// The probes of its own site's node are the clock.
		enough := r.view(s.id).probes[s.id] + probesToFall
		r.await("the blinded server is outvoted", func() error {
			v := r.view(s.id)
			return unless(v.probes[s.id] >= enough && strings.Contains(v.last[probed].value, nodeAddress(node)), v.last[probed])
		})
		repair()
	}
}

// rotateKeys leaves one server a step ahead in a rotation, which the repair completes.
func (r *run) rotateKeys(s *server) func() {
	old, next := r.keyGeneration, r.keyGeneration+1
	r.keyGeneration++
	r.note("key rotation", s)
	install := func(text string, servers ...*server) {
		for _, s := range servers {
			s.Write("fleet.key", text)
			_, err := body(s.control.Post("http://geodns/v1/reload", "application/json", strings.NewReader("{}")))
			must(r.t, err)
		}
	}
	install(fleetKeys(old, next), r.servers[:]...)
	install(fleetKeys(next, old), s)
	return func() {
		r.awaitFleet()
		install(fleetKeys(next, old), r.servers[:]...)
		install(fleetKeys(next), r.servers[:]...)
	}
}
