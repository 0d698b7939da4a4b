package message

import "encoding/binary"

// Option returns the value of an option in OPT RDATA (RFC 6891 6.1.2).
func Option(options []byte, code uint16) (value []byte, ok bool) {
	for len(options) >= 4 {
		n := 4 + int(binary.BigEndian.Uint16(options[2:]))
		if n > len(options) {
			break
		}
		if binary.BigEndian.Uint16(options) == code {
			return options[4:n], true
		}
		options = options[n:]
	}
	return nil, false
}
