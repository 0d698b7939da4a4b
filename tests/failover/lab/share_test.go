package lab

import (
	"encoding/json"
	"math"
	"net/netip"
	"slices"
	"testing"

	"github.com/miekg/dns"
)

// This file compares where requests arrive with what geodns explain promises.

// explanation is the part of geodns explain's output that has the shares.
type explanation struct {
	Choices []struct {
		Hint  bool
		Steps []struct {
			Step string
			In   []struct {
				Name  string
				Share *float64
			}
		}
	}
}

// promise returns the share of a place's requests that geodns explain gives to each host.
func (r *run) promise(name string, p place) map[*host]float64 {
	r.Helper()
	// Whatever is promised for a host's IPv4 address must hold for its twin too.
	qtype := "A"
	isOwn := func(addr netip.Addr) bool { return !twins.Contains(addr) }
	if r.dual && slices.ContainsFunc(addressesOf(r.records(name, dns.TypeAAAA)), isOwn) {
		qtype = "AAAA"
	}
	var explained explanation
	output := r.geodns("explain", r.absolute(name), qtype, "--client", p.address(0).String(), "-o", "json")
	r.must(json.Unmarshal([]byte(output), &explained))
	if len(explained.Choices) == 0 {
		r.Fatalf("geodns explain shows no choice for %s:\n%s", name, output)
	}
	shares := map[*host]float64{}
	for _, step := range explained.Choices[0].Steps {
		for _, entry := range step.In {
			if step.Step == "pick" && entry.Share != nil {
				shares[r.hostNamed(entry.Name)] += *entry.Share / 100
			}
		}
		// Without a draw, explain prints no shares, and the answer's records are used equally.
		if step.Step == "order" && len(shares) == 0 {
			for _, entry := range step.In {
				shares[r.hostNamed(entry.Name)] += 1 / float64(len(step.In))
			}
		}
	}
	return shares
}

// hostNamed finds the host for an address, or for the target of a CNAME.
func (r *run) hostNamed(name string) *host {
	if _, err := netip.ParseAddr(name); err == nil {
		return r.host(name)
	}
	return r.hostsOf(name)[0]
}

// arrivals counts the requests that each host served in time.
func (r *run) arrivals(outcomes []string) map[*host]int {
	served := map[*host]int{}
	for _, outcome := range outcomes {
		if addr, ok := servedBy(outcome); ok {
			served[r.host(addr.String())]++
		}
	}
	return served
}

// checkDestinations fails the run if a request arrived at a host that geodns explain rules out.
func (r *run) checkDestinations(phase, name string, outcomes map[*client][]string) {
	r.Helper()
	if !r.steered {
		return
	}
	for _, p := range r.scenario.places {
		promised := r.promise(name, p)
		for c, got := range outcomes {
			for h, n := range r.arrivals(got) {
				if _, possible := promised[h]; c.place == p && !possible {
					r.Errorf("%s, %s: %s served %d of %d requests, want none, as geodns explain shows", phase, c.name, h.name, n, len(got))
				}
			}
		}
	}
}

// checkShares compares independent requests with the promise, for each client and for their sum.
func (r *run) checkShares(phase, name string, outcomes map[*client][]string) {
	r.Helper()
	if !r.steered {
		return
	}
	for _, p := range r.scenario.places {
		promised := r.promise(name, p)
		var all []string
		for c, got := range outcomes {
			if c.place == p {
				r.checkShare(phase+", "+c.name, promised, got)
				all = append(all, got...)
			}
		}
		r.checkShare(phase+", all in "+p.name, promised, all)
	}
}

func (r *run) checkShare(who string, promised map[*host]float64, outcomes []string) {
	r.Helper()
	served := r.arrivals(outcomes)
	for _, h := range r.hosts {
		if !plausible(served[h], len(outcomes), promised[h]) {
			r.Errorf("%s: %s served %d of %d requests, want about %.1f %%, as geodns explain shows",
				who, h.name, served[h], len(outcomes), 100*promised[h])
			return
		}
	}
}

// falseAlarm is the highest chance that plausible rejects a true share. The laboratory makes fewer
// than 10,000 such comparisons, so it fails wrongly less than once in a million times.
const falseAlarm = 1e-10

// plausible reports whether k of n independent draws agree with a share, by the Chernoff bound.
func plausible(k, n int, share float64) bool {
	term := func(got, want float64) float64 {
		if got == 0 {
			return 0
		}
		return got * math.Log(got/want)
	}
	seen := float64(k) / float64(n)
	divergence := term(seen, share) + term(1-seen, 1-share)
	return float64(n)*divergence <= math.Log(2/falseAlarm)
}

func TestPlausible(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		k, n  int
		share float64
		want  bool
	}{
		{k: 5, n: 100, share: 0.05, want: true},
		{k: 0, n: 100, share: 0.05, want: true},
		{k: 30, n: 100, share: 0.05, want: false},
		{k: 0, n: 600, share: 0.05, want: false},
		{k: 0, n: 100, share: 0, want: true},
		{k: 1, n: 100, share: 0, want: false},
		{k: 100, n: 100, share: 1, want: true},
		{k: 99, n: 100, share: 1, want: false},
	} {
		if got := plausible(c.k, c.n, c.share); got != c.want {
			t.Errorf("plausible(%d of %d, share %v) = %v, want %v", c.k, c.n, c.share, got, c.want)
		}
	}
}
