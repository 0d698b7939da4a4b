package monitor

import (
	"fmt"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health/probe"
	"geodns/internal/steer/snapshot"
)

// This file compares mail servers by their TLSA records. It reads the records for each probe, because any zone may hold them.

func tlsaNameOf(host string, port uint16) []byte {
	return []byte(zonefile.Apex(fmt.Sprintf("_%d._tcp.%s", port, host)))
}

// findSignedTLSA returns the TLSA records of a host, unless senders ignore them for lack of signatures (RFC 7672 2.2).
func findSignedTLSA(snap *snapshot.Snapshot, host string, port uint16) [][]byte {
	name := tlsaNameOf(host, port)
	records, owner := snap.Records(name, wire.TypeTLSA)
	if len(records) == 0 || !isSigned(snap, name) || !isSigned(snap, owner) {
		return nil
	}
	return records
}

func isSigned(snap *snapshot.Snapshot, name []byte) bool {
	z := findZone(snap, name)
	return z != nil && z.Signed()
}

// gradeByTLSA returns what senders that use DANE make of the target.
func (t *target) gradeByTLSA(snap *snapshot.Snapshot, host string) probe.Grade {
	s := &t.standing
	if s.chain == nil && s.grade != probe.NoTLS {
		return probe.Ungraded
	}
	switch records := findSignedTLSA(snap, host, t.check.Port); {
	case records == nil:
		return probe.Ungraded
	case s.grade == probe.NoTLS:
		return probe.NoTLS
	case s.chain.Mismatch(records) != "":
		return probe.Unmatched
	}
	return probe.Valid
}

// chooseTLSAHost decides whether the next probe of a plain SMTP check tries STARTTLS, and for which name.
func (cs *comparisons) chooseTLSAHost(t *target) {
	if !t.check.ComparesTLSA() || t.check.TLS != steertxt.TLSNone {
		return
	}
	chosen := ""
	for c, i := range t.standing.cohorts {
		if c.mailHosts == nil {
			continue
		}
		host := c.mailHosts[i]
		if (chosen == "" || host < chosen) && findSignedTLSA(cs.hosts.served.Load(), host, t.check.Port) != nil {
			chosen = host
		}
	}
	t.standing.tlsaHost = chosen
}

// checkToRun returns the check for the probe that Monitor.prepare has prepared.
func (t *target) checkToRun() *steertxt.Check {
	s := &t.standing
	if s.tlsaHost == "" && !s.triesMail {
		return &t.check
	}
	check := t.check
	check.TriesMail = s.triesMail
	if s.tlsaHost != "" {
		check.TriesTLS = true
		check.SNI = s.tlsaHost
	}
	return &check
}
