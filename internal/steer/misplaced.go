package steer

import (
	"bytes"
	"slices"
	"strings"

	"geodns/internal/steer/record"
	"geodns/internal/wire"
)

// Misplaced reports whether a TXT record looks like a steering record but is ignored because it is
// misnamed. If so, it returns the correct relative name. owner must be in lower case.
func Misplaced(owner, apex, rdata []byte) (name string, ok bool) {
	if !wire.HasSuffix(owner, apex) || len(rdata) == 0 {
		return "", false
	}
	rel := owner[:len(owner)-len(apex)]
	if Hidden(rel) {
		return "", false // Compile handles every record in these subtrees.
	}
	text := rdata[1:min(len(rdata), 1+int(rdata[0]))]
	kind, at, end := record.KindOf(text), 0, 0
	for i := 0; i < len(rel) && end == 0; i += 1 + int(rel[i]) {
		label := string(rel[i+1 : i+1+int(rel[i])])
		meant := strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(label, "_"), "ing"), "s")
		if !HiddenLabel([]byte("_"+meant)) || kind == "" && (label[0] != '_' || !record.Begins(meant, text)) {
			continue
		}
		if kind == "" {
			kind = meant
		}
		at, end = i, i+1+int(rel[i])
	}
	if kind == "" {
		return "", false
	}
	// The zone name appears twice if the trailing dot was forgotten.
	rest := bytes.TrimSuffix(slices.Concat(rel[:at], rel[end:]), apex[:len(apex)-1])
	name = strings.TrimSuffix(wire.NameString(append(rest, 0)), ".")
	return strings.TrimPrefix(name+"._"+kind, "."), true
}
