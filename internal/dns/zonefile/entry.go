package zonefile

import "slices"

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

// OwnerOrigin returns the $ORIGIN that completed the record's owner, or nil.
func (e *Entry) OwnerOrigin() []byte {
	if e.p.released != nil {
		return e.p.released.ownerOrigin
	}
	return e.p.ownerOrigin
}

// HasRelativeOwner reports whether the record's owner is written without a trailing dot.
func (e *Entry) HasRelativeOwner() bool {
	if e.p.released != nil {
		return e.p.released.isRelative
	}
	return e.p.isRelative
}

// TargetOrigin is like OwnerOrigin for a record whose last field is a name.
func (e *Entry) TargetOrigin() []byte {
	if e.p.released != nil {
		return e.p.released.targetOrigin
	}
	toks := e.p.lx.toks
	if slices.ContainsFunc(toks, func(t token) bool { return e.p.isGeneric(&t) }) {
		return nil
	}
	return e.p.completingOrigin(&toks[len(toks)-1])
}

// HasGluedComment reports whether quoted text is followed by a comment in another language's style, which becomes part of it.
func (e *Entry) HasGluedComment() bool {
	comment := e.p.hashComment()
	return comment != nil && slices.ContainsFunc(e.p.lx.toks, func(t token) bool { return t.quoted && t.start < comment.start })
}

// IsProxied reports whether the record has a comment with which an export marks that Cloudflare proxies it.
func (e *Entry) IsProxied() bool { return marksProxied(e.p.lx.comment) }
