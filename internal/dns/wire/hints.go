package wire

import (
	"encoding/binary"
	"slices"
)

// The SvcParamKeys for address hints and mandatory keys (RFC 9460 7.3, 8).
const (
	KeyMandatory = 0
	KeyIPv4Hint  = 4
	KeyIPv6Hint  = 6
)

// WithoutHints returns a copy of the RDATA of an SVCB or HTTPS record without its address hints.
func WithoutHints(data []byte) []byte {
	_, params := Service(data)
	first := len(data) - len(params)
	out := slices.Clone(data[:first])
	for one, rest := NextServiceKey(params); one != nil; one, rest = NextServiceKey(rest) {
		if key := binary.BigEndian.Uint16(one); key == KeyIPv4Hint || key == KeyIPv6Hint {
			out = out[:first+len(WithoutMandatory(out[first:], one[:2]))]
		} else {
			out = append(out, one...)
		}
	}
	return out
}

// WithoutMandatory removes a key from the list of mandatory keys in params, in place. A record that
// lacks a mandatory key, or has an empty list, is malformed (RFC 9460 8).
func WithoutMandatory(params, key []byte) []byte {
	list, _ := NextServiceKey(params)
	if list == nil || binary.BigEndian.Uint16(list) != KeyMandatory {
		return params
	}
	for at := 4; at+2 <= len(list); at += 2 {
		switch {
		case string(list[at:at+2]) != string(key):
		case len(list) == 6:
			return slices.Delete(params, 0, len(list))
		default:
			binary.BigEndian.PutUint16(params[2:], uint16(len(list)-6))
			return slices.Delete(params, at, at+2)
		}
	}
	return params
}
