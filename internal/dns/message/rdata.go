package message

import (
	"strings"

	"geodns/internal/dns/wire"
)

// rdata returns a record's RDATA with names decompressed and case preserved. bad describes the
// error, if any.
func (r *Reader) rdata(rec *Record) (data []byte, bad string) {
	fields := wire.Layout(rec.Type)
	if !strings.ContainsAny(fields, "Cc") {
		data = r.Raw(rec)
		return data, wire.CheckData(rec.Type, data)
	}
	at, msg := rec.at, r.msg[:rec.end()]
	r.data = r.data[:0]
	for i := range len(fields) {
		if fields[i] == 'C' || fields[i] == 'c' {
			// The name must end within the RDATA, even if it is compressed.
			if r.data, at, bad = expand(r.data, msg, at); bad != "" {
				return nil, "has " + bad
			}
			continue
		}
		n, bad := wire.FieldLen(fields[i], msg, at)
		if bad != "" {
			return nil, bad
		}
		r.data = append(r.data, msg[at:at+n]...)
		at += n
	}
	if at != len(msg) {
		return nil, "has trailing data"
	}
	if len(r.data) > 0xffff {
		return nil, "is longer than 65535 bytes after decompression"
	}
	return r.data, ""
}
