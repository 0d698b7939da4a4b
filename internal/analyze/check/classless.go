package check

import (
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/wire"
)

// This file reads the names of classless reverse zones (RFC 2317), such as 128/26.2.0.192.in-addr.arpa. The provider
// chooses the first label, so a range is only a guess, for use when the provider's zone is not among the checked ones.

// classlessNetwork returns the leading octets that all addresses of a classless zone share. ok is false for other zones.
func classlessNetwork(apex []byte) (octets []byte, ok bool) {
	if !wire.Below(apex, []byte(inAddrArpa)) {
		return nil, false
	}
	own := wire.Labels(apex) - 2
	for len(octets) < min(own, 3) {
		octet, isOctet := parseOctet(labelAt(apex, own-1-len(octets)))
		if !isOctet {
			break
		}
		octets = append(octets, octet)
	}
	return octets, len(octets) < own
}

// parseOctet parses a label of a reverse name, which has no leading zeros.
func parseOctet(label []byte) (octet byte, ok bool) {
	n, err := strconv.ParseUint(string(label), 10, 8)
	return byte(n), err == nil && strconv.Itoa(int(n)) == string(label)
}

// withoutClasslessLabels returns the usual reverse name for a name in a zone.
func withoutClasslessLabels(name, apex []byte) []byte {
	network, ok := classlessNetwork(apex)
	if !ok || len(name) <= len(apex) {
		return name
	}
	return slices.Concat(name[:len(name)-len(apex)], lastLabels(apex, len(network)+2))
}

// lastLabels returns the ancestor of a name that has n labels.
func lastLabels(name []byte, n int) []byte {
	for range wire.Labels(name) - n {
		name = wire.Parent(name)
	}
	return name
}

// octetRange is a range of values of one octet. It includes last, and is empty if that is below first.
type octetRange struct{ first, last int }

func (r octetRange) size() int { return r.last - r.first + 1 }

func (r octetRange) has(octet int) bool { return r.first <= octet && octet <= r.last }

func (r octetRange) covers(other octetRange) bool {
	return other.size() <= 0 || (r.has(other.first) && r.has(other.last))
}

// isSubnet reports whether a prefix can express the range, and the range is only part of the octet.
func (r octetRange) isSubnet() bool {
	isPartOfOctet := r.size() > 0 && r.size() < 256 && r.last < 256
	isPowerOfTwo := bits.OnesCount(uint(r.size())) == 1
	return isPartOfOctet && isPowerOfTwo && r.first%r.size() == 0
}

// classlessZone is a classless zone with the values that it has for the octet after its network.
type classlessZone struct {
	apex    []byte
	network []byte
	values  octetRange
}

// readClassless returns the description of a zone, if it is classless.
func readClassless(z *zoneData) (zone classlessZone, ok bool) {
	network, ok := classlessNetwork(z.apex)
	if !ok {
		return zone, false
	}
	used := octetRange{256, -1}
	for r := range z.all(wire.TypePTR) {
		owner := z.owner(z.rec(r).owner)
		if a, ok := addressOf(withoutClasslessLabels(owner, z.apex)); ok {
			octet := int(a.As4()[len(network)])
			used = octetRange{min(used.first, octet), max(used.last, octet)}
		}
	}
	provided := z.apex[:len(z.apex)-len(lastLabels(z.apex, len(network)+2))]
	return classlessZone{z.apex, network, guessRange(numbersIn(provided), 8*len(network), used)}, true
}

// numbersIn returns the decimal numbers in some labels.
func numbersIn(wireLabels []byte) (numbers []int) {
	for _, label := range labels(append(slices.Clone(wireLabels), 0)) {
		for digits := range strings.FieldsFuncSeq(string(label), func(c rune) bool { return c < '0' || c > '9' }) {
			n, _ := strconv.ParseUint(digits, 10, 16) // too large a number gives the maximum, which fits no range
			numbers = append(numbers, int(n))
		}
	}
	return numbers
}

// guessRange returns the range that the numbers in a classless zone's name stand for. A reading counts only if it covers
// the octets that the zone's PTR records use. If none does, the result is the range of those octets.
func guessRange(numbers []int, networkBits int, used octetRange) octetRange {
	subnet := func(first, length int) octetRange {
		if length <= networkBits || length > networkBits+8 {
			return octetRange{0, -1}
		}
		return octetRange{first, first + 1<<(networkBits+8-length) - 1}
	}
	var readings []octetRange
	switch len(numbers) {
	case 1: // 128 or sub128, whose size is unknown
		for length := networkBits + 8; length > networkBits; length-- {
			readings = append(readings, subnet(numbers[0], length))
		}
	case 2: // 128-191, 128/26 or 26/128
		readings = []octetRange{{numbers[0], numbers[1]}, subnet(numbers[0], numbers[1]), subnet(numbers[1], numbers[0])}
	}
	for _, r := range readings {
		if r.isSubnet() && r.covers(used) {
			return r
		}
	}
	if len(numbers) == 2 && readings[0].size() > 0 && readings[0].last < 256 && readings[0].covers(used) {
		return readings[0] // such as 129-190
	}
	return used
}
