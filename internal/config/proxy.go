package config

import "net/netip"

func proxyAllow(dst *[]netip.Prefix) field {
	return prefixes("proxy-allow", dst, func(p netip.Prefix) string {
		if p.Bits() == 0 {
			return p.String() + " lets anyone claim any address, and drops all direct queries; list only your load balancers"
		}
		return ""
	})
}
