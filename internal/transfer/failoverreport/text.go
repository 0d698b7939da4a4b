package failoverreport

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"

	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// VersionsName names the zone in which a server in fleet.servers lists the versions of its zones.
const VersionsName = "\x09_versions\x06geodns\x07invalid\x00"

// MaxTextName is the length of the longest name that has room for TextRecords below it.
const MaxTextName = wire.MaxName - len("\x0500000")

// baselineLabels begins the name of a zone's merge baseline, and is followed by its digest and the apex.
const baselineLabels = "\x09_baseline\x10"

// BaselineName names the zone in which a member offers a merge baseline.
func BaselineName(apex wire.Domain, digest zone.Digest) []byte {
	return append([]byte(baselineLabels+digest.String()), apex...)
}

// CutBaselineName undoes BaselineName for a valid name.
func CutBaselineName(name []byte) (apex wire.Domain, digest zone.Digest, ok bool) {
	rest, ok := bytes.CutPrefix(name, []byte(baselineLabels))
	if !ok || len(name) > MaxTextName {
		return "", 0, false
	}
	n, err := strconv.ParseUint(string(rest[:16]), 16, 64)
	return wire.Domain(rest[16:]), zone.Digest(n), err == nil
}

// ConfirmName names the zone of the updates in which a primary asks a member what it has stored.
const ConfirmName = "\x08_confirm\x06geodns\x07invalid\x00"

// TextRecords returns text in numbered TXT records below a name.
func TextRecords(name, text []byte) (list []wire.RR) {
	for part := range slices.Chunk(text, 16<<10) {
		owner := fmt.Appendf(nil, "\x05%05d%s", len(list), name)
		list = append(list, wire.RR{Owner: owner, Type: wire.TypeTXT, Data: wire.AppendText(nil, string(part))})
	}
	return list
}

// TextOf undoes TextRecords.
func TextOf(records []wire.RR) (text []byte) {
	slices.SortFunc(records, func(a, b wire.RR) int { return bytes.Compare(a.Owner, b.Owner) })
	for i := range records {
		part, _ := wire.JoinText(records[i].Data)
		text = append(text, part...)
	}
	return text
}

// Text fetches the text that a peer offers below a name.
func (s *Peer) Text(ctx context.Context, name []byte, keys *tsig.Keyring) ([]byte, error) {
	_, records, err := s.fetch(ctx, name, keys)
	return TextOf(records), err
}
