package zonefile

import "bytes"

// Entry shows the callback of Parse how the current record was written. It is valid only during the call.
type Entry struct{ p *parser }

// LastWord returns the record's last field, or nil if that is quoted.
func (e *Entry) LastWord() []byte {
	toks := e.p.lx.toks
	if len(toks) == 0 || toks[len(toks)-1].quoted {
		return nil
	}
	return e.p.text(&toks[len(toks)-1])
}

// IsProxied reports whether the record has the comment with which Cloudflare exports a proxied record.
func (e *Entry) IsProxied() bool { return bytes.Contains(e.p.lx.comment, []byte(proxiedMark)) }
