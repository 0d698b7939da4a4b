package privatezones

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"geodns/tests/harness"
)

// envActs replays a history in place of the random one.
const envActs = "GEODNS_TEST_ACTS"

// roles names the servers in acts, because etcd chooses the primary.
var roles = []string{"primary", "second", "third"}

func (f *fleet) findServer(role string) *harness.Machine {
	servers := append([]*harness.Machine{f.primary()}, f.secondaries()...)
	return servers[min(slices.Index(roles, role), len(servers)-1)]
}

// play performs acts such as "add plain; pull primary", and looks for a leak after each.
func (f *fleet) play(history string) {
	for act := range strings.SplitSeq(history, ";") {
		act = strings.TrimSpace(act)
		f.acts = append(f.acts, act)
		f.t.Logf("at %s, act %d: %s", time.Now().Format(time.StampMilli), len(f.acts), act)
		f.perform(act)
		f.requireNoLeak()
	}
}

func (f *fleet) perform(act string) {
	record := fmt.Sprint("of-act-", len(f.acts))
	switch verb, object, _ := strings.Cut(act, " "); verb {
	case "pull":
		f.pull(f.findServer(object))
	case "offline":
		f.setOffline(f.findServer(object), true)
	case "restart":
		f.findServer(object).Restart()
	case "crash":
		m := f.findServer(object)
		m.Kill()
		m.Start()
	case "reload-by-restart":
		f.reloadByRestart(f.findServer(object))
	case "confirm":
		f.confirm(f.findServer(object), "reload", "--local")
	case "confirm-zone":
		f.confirm(f.primary(), "zone", "reload", object+".example")
	case "switchover":
		f.promote(f.findServer(object))
	case "takeover":
		f.losePrimary()
	case "revert":
		f.revert()
	case "settle":
		f.settle()
	case "settle-unforced":
		f.settleUnforced()
	case "update":
		f.settle()
		f.sendUpdate(record)
	default:
		z, fits := f.head()[object].edit(verb, record)
		if !fits {
			f.t.Fatalf("the act %q is unknown, or does not fit the commit %v", act, f.head())
		}
		f.push(f.head().with(object, z))
	}
}

func pick(r *rand.Rand, list ...string) string { return list[r.IntN(len(list))] }

func (f *fleet) drawAct(r *rand.Rand) string {
	server := pick(r, roles[:len(f.Members)]...)
	switch n := r.IntN(100); {
	case n < 35:
		return f.drawCommit(r)
	case n < 67:
		return "pull " + pick(r, "primary", server)
	case n < 70:
		return "offline " + server
	case n < 80:
		return pick(r, "restart ", "crash ", "reload-by-restart ", "reload-by-restart ") + server
	case n < 86:
		return pick(r, "confirm "+server, "confirm-zone "+pick(r, zones...))
	case n < 93 && len(f.Members) > 1:
		return pick(r, "takeover", "switchover "+pick(r, roles[1:len(f.Members)]...))
	case f.head()["dynamic"].exists():
		return "update"
	}
	return "settle"
}

func (f *fleet) drawCommit(r *rand.Rand) string {
	if f.head().isBroken() || r.IntN(5) == 0 {
		return "revert"
	}
	zone := pick(r, zones...)
	fitting := slices.DeleteFunc(slices.Clone(edits), func(verb string) bool {
		_, fits := f.head()[zone].edit(verb, "")
		return !fits
	})
	return pick(r, fitting...) + " " + zone
}
