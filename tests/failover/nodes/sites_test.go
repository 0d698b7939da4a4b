package nodes

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// twoSites is a pair of data centres, each with a web node and a link that can be cut.
type twoSites struct {
	*cluster
	lon, nyc         *site
	lonAddr, nycAddr netip.Addr
}

func newTwoSites(t *testing.T) *twoSites {
	c := newCluster(t)
	s := &twoSites{cluster: c, lon: newSite(t, c, 1), nyc: newSite(t, c, 2)}
	s.lonAddr, s.nycAddr = netip.MustParseAddr(s.lon.prefix+".10"), netip.MustParseAddr(s.nyc.prefix+".10")
	c.web(s.lonAddr, s.lon)
	c.web(s.nycAddr, s.nyc)
	return s
}

// text returns the zone records that define both sites and a check.
func (s *twoSites) text(check string) string {
	return fmt.Sprintf(`
lon._site  TXT "v=site1; net=%s.0/24; at=51.51,-0.13"
nyc._site  TXT "v=site1; net=%s.0/24; at=40.71,-74.01"
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; %s"
`, s.lon.prefix, s.nyc.prefix, check)
}

// both returns a name's records at both sites.
func (s *twoSites) both(name string) string {
	return fmt.Sprintf("%[1]s 30 A %[2]s\n%[1]s 30 A %[3]s\n", name, s.lonAddr, s.nycAddr)
}

func only(list ...netip.Addr) func(*sighting) bool {
	return func(s *sighting) bool { return sameAddrs(s.addrs, list) }
}

// If one site is cut off, its clients go to the other. If both are, each name follows its empty=
// setting. A recovered site returns to the answers.
func TestSiteLost(t *testing.T) {
	t.Parallel()
	needsNamespaces(t)
	s := newTwoSites(t)
	last := netip.MustParseAddr("192.0.2.99")
	s.zone(s.both("www") + s.both("none") + s.both("last") + s.both("order") + s.text("TIMING") + `
www._steer   TXT "v=steer2; policy=nearest; check=web"
none._steer  TXT "v=steer2; policy=nearest; check=web; empty=none"
last._steer  TXT "v=steer2; policy=nearest; check=web; empty=192.0.2.99"
order._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web; empty=none"
`)
	s.serve()
	www, none := s.watch("www", dns.TypeA, london), s.watch("none", dns.TypeA, london)
	resort, order := s.watch("last", dns.TypeA, london), s.watch("order", dns.TypeA, newYork)
	far := s.watch("www", dns.TypeA, newYork)
	all := []*watcher{www, none, resort, order}
	begin := time.Now()
	for _, w := range all {
		w.until("names London's node", begin, only(s.lonAddr))
	}

	lost := outage{node: s.lonAddr, from: time.Now()}
	s.lon.cut()
	for _, w := range all {
		w.until("names New York's node", lost.from, only(s.nycAddr))
	}
	both := time.Now()
	lostToo := outage{node: s.nycAddr, from: both}
	s.nyc.cut()
	www.until("is answered as if London's node lived", both, only(s.lonAddr))
	none.until("has no data", both, func(x *sighting) bool { return x.rcode == dns.RcodeSuccess && len(x.addrs) == 0 })
	order.until("has no data", both, func(x *sighting) bool { return x.rcode == dns.RcodeSuccess && len(x.addrs) == 0 })
	resort.until("names the last resort", both, only(last))

	lostToo.to = time.Now()
	s.nyc.mend()
	for _, w := range all {
		w.until("names New York's node again", lostToo.to, only(s.nycAddr))
	}
	lost.to = time.Now()
	s.lon.mend()
	for _, w := range all {
		w.until("names London's node again", lost.to, only(s.lonAddr))
	}
	for _, w := range []*watcher{none, resort, order} {
		w.judge([]outage{lost, lostToo}, promise)
	}
	// With empty=all, failed nodes are returned while no node is up.
	www.judge([]outage{{node: s.lonAddr, from: lost.from, to: both}, lostToo}, promise)
	far.judge([]outage{lost}, promise)
	for _, w := range []*watcher{www, far} {
		w.always(begin, func(x *sighting) string {
			if len(x.addrs) != 1 {
				return "not one node"
			}
			return ""
		})
	}
}

// A node is removed if its firewall drops or rejects packets, or if its link is too slow or loses
// everything. Losing one packet in thirty has no effect, because consecutive failures are unlikely.
func TestBadLinks(t *testing.T) {
	t.Parallel()
	needsNamespaces(t)
	s := newTwoSites(t)
	fall := either(5, 15) // a two-second stall fails up to 12 probes
	s.zone(s.both("www") + s.text(fmt.Sprintf("every=200ms; timeout=150ms; fall=%d; rise=1", fall)) + `
www._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web; empty=none"
`)
	s.serve()
	w := s.watch("www", dns.TypeA, "")
	begin := w.until("names London's node", time.Now(), only(s.lonAddr)).got
	lon := s.lonAddr.String()

	s.lon.filter(lon, "numgen random mod 1000 < 33 drop")
	w.stays(3*time.Second, func(x *sighting) string {
		if !x.has(s.lonAddr) {
			return "some loss is no death"
		}
		return ""
	})
	// Each health change within ten minutes doubles the probes needed, so the recoveries take 1, 4
	// and 16.
	var outages []outage
	for _, how := range []struct {
		name         string
		begin, later func()
	}{
		{"all is dropped", func() { s.lon.filter(lon, "drop") }, func() { s.lon.filter("", "") }},
		{"connections are rejected", func() { s.lon.filter(lon, "reject with tcp reset") }, func() { s.lon.filter("", "") }},
		{"the link is slow", s.lon.slow, s.lon.fast},
	} {
		o := outage{node: s.lonAddr, from: time.Now()}
		how.begin()
		w.until(how.name+", so that it names New York's node", o.from, only(s.nycAddr))
		o.to = time.Now()
		how.later()
		w.until("names London's node again", o.to, only(s.lonAddr))
		outages = append(outages, o)
	}
	within := time.Duration(fall)*every + timeout + 100*time.Millisecond
	w.judge(outages, within)
	w.always(begin, func(x *sighting) string {
		if len(x.addrs) != 1 {
			return "not one node"
		}
		return ""
	})
}

// slow limits the site's link to 2 kbit/s, and fast removes the limit. netem would be simpler, but
// not every kernel has it.
func (s *site) slow() {
	s.Run("tc", "qdisc", "add", "dev", s.inside, "root", "tbf", "rate", "2kbit", "burst", "100", "limit", "10000")
}

func (s *site) fast() { s.Run("tc", "qdisc", "del", "dev", s.inside, "root") }
