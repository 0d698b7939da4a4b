package outboundquery

import (
	"net/netip"

	"geodns/internal/base/lists"
	"geodns/internal/dns/dnsclient"
)

// The addresses of systemd-resolved, and the file in which it lists its servers: see systemd-resolved.service(8).
const (
	stubAddress  = "127.0.0.53:53"
	proxyAddress = "127.0.0.54:53"
	upstreamConf = "/run/systemd/resolve/resolv.conf"
)

// replaceStub returns the resolvers without systemd-resolved's stub, which takes a name such as "org" for a host on the
// local network. The proxy comes first, because it keeps split DNS and DNS over TLS. Older versions have no proxy, so
// the servers in the file at path follow.
func replaceStub(resolvers []netip.AddrPort, path string) (list []netip.AddrPort) {
	for _, resolver := range resolvers {
		if resolver.String() != stubAddress {
			list = lists.AppendNew(list, resolver)
			continue
		}
		list = lists.AppendNew(list, netip.MustParseAddrPort(proxyAddress))
		upstream, err := dnsclient.Resolvers(netip.AddrPort{}, path)
		if err != nil { // as in a container, or if another program has the stub's address
			upstream = []netip.AddrPort{resolver}
		}
		for _, server := range upstream {
			list = lists.AppendNew(list, server)
		}
	}
	return list
}
