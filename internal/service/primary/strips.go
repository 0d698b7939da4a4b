package primary

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/transfer"
)

// stripFingerprint hashes the peers to which a "strip" option may apply. It
// ignores other peers, so that adding or removing one does not republish every zone.
func stripFingerprint(allow []transfer.Peer) string {
	var strips []transfer.Peer
	for _, p := range allow {
		if slices.ContainsFunc(allow, func(o transfer.Peer) bool { return (o.Strip || o.Unasked) && peersOverlap(p, o) }) {
			strips = append(strips, p)
		}
	}
	if strips == nil {
		return "none"
	}
	return strconv.FormatUint(xxhash.Sum64String(fmt.Sprint(strips)), 16)
}

// viewsFingerprint is like stripFingerprint, but includes the peers of single zones. If the catalog has
// such peers, all of them count, because each gets only the entries of its own zones.
func viewsFingerprint(r *settings.Zones, catalog string) string {
	common := stripFingerprint(r.All.Allow[:len(r.All.Allow)-r.All.Own])
	filtered := catalog != "" && r.Zone(zonefile.Apex(catalog)).Own > 0
	var own []byte
	for name, z := range r.WithOwnPeers() {
		if filtered || stripFingerprint(z.Allow) != common {
			own = fmt.Append(own, name, z.Allow)
		}
	}
	if own == nil {
		return common
	}
	return common + " " + strconv.FormatUint(xxhash.Sum64(own), 16)
}

// peersOverlap reports whether a and b could match the same server. A peer with a key can have any
// address.
func peersOverlap(a, b transfer.Peer) bool {
	if a.Key != "" && b.Key != "" {
		return a.Key == b.Key
	}
	return a.Key != "" || b.Key != "" || a.Prefix.Overlaps(b.Prefix)
}
