package daemon

import (
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
)

// aliasLines returns a variant of the aliases of a zone file. Their names begin with "al".
func aliasLines(variant int) string {
	return [...]string{
		"",
		"al ALIAS lb.cloud.example.\n",
		"al ALIAS www\n*.al ALIAS h1\n",
		"al ALIAS www.plain.test.\n",
		"al ALIAS db\nal ALIAS lb.cloud.example.\ncloud._node TXT \"v=node2; target=lb.cloud.example.; site=nyc\"\n" +
			"al._steer TXT \"v=steer2; policy=failover; order=cloud,lon; failback=manual; check=none\"\n",
		"al ALIAS db\n",
	}[variant]
}

var aliasLine = regexp.MustCompile(`(?m)^(\S+) ALIAS (\S+)$`)

// withoutAliasSyntax replaces each ALIAS by the TXT record that it stands for.
func withoutAliasSyntax(text, zone string) string {
	return aliasLine.ReplaceAllStringFunc(text, func(line string) string {
		owner, target, _ := strings.Cut(line, " ALIAS ")
		if !dns.IsFqdn(target) {
			target += "." + zone
		}
		return fmt.Sprintf("%s._alias._steer TXT \"v=alias1; target=%s\"", owner, target)
	})
}

func addedByAlias(rr dns.RR) bool {
	return strings.HasPrefix(strings.TrimPrefix(rr.Header().Name, "*."), "al.") && rr.Header().Rrtype != dns.TypeTXT
}

// actsResolvers holds resolvers that give different addresses for the outside target. The last one fails.
type actsResolvers struct {
	owner   *stage // its fresh copies share the resolvers
	sockets []net.PacketConn
	chosen  int
	changes int
}

func cloudAddresses() []string { return []string{"127.2.0.1", "127.2.0.9", ""} }

func startActsResolvers(x *stage) *actsResolvers {
	r := &actsResolvers{owner: x}
	for _, address := range cloudAddresses() {
		c, err := net.ListenPacket("udp", x.host+":0")
		if err != nil {
			x.t.Fatal(err)
		}
		r.sockets = append(r.sockets, c)
		go func() {
			_ = dns.ActivateAndServe(nil, c, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
				m, q := new(dns.Msg).SetReply(query), query.Question[0]
				if m.RecursionAvailable = true; address == "" || q.Name != "lb.cloud.example." {
					m.Rcode = dns.RcodeServerFailure
				} else if q.Qtype == dns.TypeA {
					m.Answer = parsed("@ 300 A "+address, q.Name)
				}
				_ = w.WriteMsg(m)
			}))
		}()
	}
	return r
}

func (r *actsResolvers) close(x *stage) {
	if x != r.owner {
		return
	}
	for _, c := range r.sockets {
		_ = c.Close()
	}
}

// switchResolver changes or breaks the outside target. It does so only twice, because a running server holds
// back further changes, and a fresh one does not.
func (x *stage) switchResolver(_ *actedZone, n int) {
	if x.resolvers.changes++; x.resolvers.changes > 2 {
		return
	}
	x.reload()
	x.resolvers.chosen = n % len(cloudAddresses())
	x.configure()
	x.reload()
}

// aliasesFollowed waits until each alias has the addresses of its targets.
func (x *stage) aliasesFollowed() {
	x.await("all targets are looked up", func() bool {
		st, err := x.control().Status(x.ctx, true)
		return err == nil && (st.Aliases == nil || st.Aliases.Targets == nil || !slices.ContainsFunc(st.Aliases.Targets, func(t control.AliasTarget) bool {
			return t.State == control.AliasWaiting
		}))
	})
	addresses := func(name string) (list []string) {
		labels := dns.SplitDomainName(name)
		for _, rr := range x.transfer(labels[1] + ".test.") {
			if a, ok := rr.(*dns.A); ok && a.Hdr.Name == name {
				list = append(list, a.A.String())
			}
		}
		return list
	}
	for _, z := range x.zones {
		var targets []string
		for record := range z.served {
			if _, target, ok := strings.Cut(record, "v=alias1; target="); ok && strings.HasPrefix(record, "al.") {
				targets = append(targets, strings.TrimSuffix(target, `"`))
			}
		}
		if targets == nil {
			continue
		}
		x.await("al."+z.name+" has the addresses of "+fmt.Sprint(targets), func() bool {
			var want []string
			for _, target := range targets {
				found := strings.Fields(cloudAddresses()[x.resolvers.chosen])
				if strings.HasSuffix(target, ".test.") {
					found = addresses(target)
				}
				hidden := slices.ContainsFunc(slices.Collect(maps.Values(x.zones)), func(o *actedZone) bool {
					return o.private && !z.private && dns.IsSubDomain(o.name, target)
				})
				if len(found) == 0 || hidden {
					return true // the name keeps what it had
				}
				if z.followsService() && len(targets) == 1 && strings.HasSuffix(target, ".test.") && !x.reportsObstacle(z) {
					found = x.listGiven(target)
				}
				want = append(want, found...)
			}
			if hasOwnPolicy := len(targets) > 1; hasOwnPolicy && z.followsService() && !x.reportsObstacle(z) {
				want = x.listGiven("al." + z.name)
				return len(want) > 0 && !slices.ContainsFunc(want, func(a string) bool { return !slices.Contains(addresses("al."+z.name), a) })
			}
			slices.Sort(want)
			return slices.Equal(slices.Compact(want), slices.Sorted(slices.Values(addresses("al."+z.name))))
		})
	}
}

func (z *actedZone) followsService() bool { return z.inService && !z.strict && !z.copied }

// reportsObstacle reports whether the status says that "alias: in-service" cannot apply in a zone.
func (x *stage) reportsObstacle(z *actedZone) bool {
	st, err := x.control().Status(x.ctx, true)
	return err == nil && slices.ContainsFunc(st.Problems, func(p problem.Problem) bool { return p.Code == problem.AliasInvalid && p.Zone == z.name })
}

// listGiven returns the addresses that a client without a location gets for a name. It gets those of all sites.
func (x *stage) listGiven(name string) (list []string) {
	query := new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(1232, false)
	query.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.IPv4(81, 2, 69, 0)}}
	r, _, err := (&dns.Client{Net: "tcp", Timeout: harness.Patience}).Exchange(query, x.at)
	if err != nil {
		return nil
	}
	for _, rr := range r.Answer {
		if a, ok := rr.(*dns.A); ok {
			list = append(list, a.A.String())
		}
	}
	return list
}
