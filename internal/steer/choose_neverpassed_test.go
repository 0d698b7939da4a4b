package steer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// probeResults sets the verdicts from one letter for each address of www: up, down, never passed, or ? for unprobed.
func (c *cluster) probeResults(letters string) {
	c.down()
	addrs := c.zoneAddrs()
	var table health.Table
	for local, target := range c.program.Targets {
		slot, letter := c.moment.Slots[local], letters[slices.Index(addrs, target.Addr)]
		state := map[byte]health.State{'u': health.Up, 'd': health.Down}[letter]
		table.Set(state, false, health.AgentRequest{Slot: slot, Share: health.WholeShare})
		table.SetMark(health.NeverPassed, slot, letter == 'n')
	}
	c.moment.Verdicts = table.Verdicts()
}

// Each story lists the states of the sites a, b and c, and after each state the site that gets the clients.
func TestMovePrefersAChoiceThatIsUp(t *testing.T) {
	const failover = "policy=failover; order=a,b,c"
	common := []string{"unu:a dnu:c", "dnu:c", "nuu:a nnu:a", "und:a dnd:b", "un?:a dn?:b", "unn:a dnn:b", "uuu:a duu:b"}
	returning := append(common, "unu:a dnu:c unu:a", "dnu:c duu:b", "und:a dnd:b dnu:c", "unu:a dnu:c dnd:b")
	for tags, stories := range map[string][]string{
		failover:                    returning,
		failover + "; failback=30s": returning,
		"policy=nearest; map=toA":   returning,
		"policy=failover; order=192.0.2.1,192.0.2.2,192.0.2.3": returning,
		failover + "; failback=manual":                         append(common, "und:a dnd:b dnu:b unu:b"),
	} {
		text := top + `www._steer TXT "v=steer2; check=http; ` + tags + "\"\n" + `toA._map TXT "v=map1; order=a,b,c"` + "\n"
		for i, site := range "abc" {
			text += fmt.Sprintf("www A 192.0.2.%d\n%c._site TXT \"v=site1; net=192.0.2.%[1]d/32\"\n", i+1, site)
		}
		for _, story := range stories {
			c := serve(t, text, noWorld(t))
			p := &probedFailover{cluster: c, now: time.Unix(1_800_000_000, 0)}
			c.moment.Probes = &steer.ProbeResults{Last: func(slot uint32) (time.Time, health.Outcome) {
				if c.moment.Verdicts.State(slot) == health.Down {
					return p.now, health.Failed
				}
				return p.now, health.Passed
			}}
			for scene := range strings.FieldsSeq(story) {
				c.probeResults(scene[:3])
				for range 3 {
					p.after(time.Minute)
				}
				r := c.rule(t, "www", wire.TypeA)
				if got := c.answerOf(r, 1); !slices.Equal(got, []uint16{uint16(scene[4] - 'a')}) {
					t.Errorf("%s, at %s of %q: got the records %v", tags, scene, story, got)
				}
				none(t, tags, func() { c.answerOf(r, 1) })
			}
		}
	}
}
