package keymgr

import (
	"crypto/rsa"
	"fmt"
	"strings"
)

// bindState returns the .state file that BIND's dnssec-policy keeps beside a key.
//
// Without it, BIND takes a key that signs everything for a mere KSK, and assumes that the parent has no DS. If
// the key then fits no entry of its policy, BIND drops it at once. With every record "omnipresent", it keeps the
// key, or rolls it over and waits for the parent.
func bindState(k key, p *pair) string {
	yesNo := map[bool]string{true: "yes", false: "no"}
	signsKeys := k.entry() || k.signsKeys()
	signsData := k.Role != ksk
	records := []string{"DNSKEY"}
	if signsKeys {
		records = append(records, "KRRSIG", "DS")
	}
	if signsData {
		records = append(records, "ZRRSIG")
	}
	var b strings.Builder
	fmt.Fprintf(&b, "; This is the state of key %d, for BIND's dnssec-policy.\n", k.tag())
	fmt.Fprintf(&b, "Algorithm: %d\nLength: %d\nLifetime: 0\n", k.Algorithm, p.length())
	fmt.Fprintf(&b, "KSK: %s\nZSK: %s\nGoalState: omnipresent\n", yesNo[signsKeys], yesNo[signsData])
	for _, record := range records {
		fmt.Fprintf(&b, "%sState: omnipresent\n%[1]sChange: %s\n", record, p.times.created.UTC().Format(timeLayout))
	}
	return b.String()
}

// length returns the key's size in bits.
func (p *pair) length() int {
	if private, ok := p.private.(*rsa.PrivateKey); ok {
		return private.N.BitLen()
	}
	return bits[p.Algorithm]
}
