package zonefile

import (
	"bytes"
)

// RuleHash is the rule for a comment in another language's style, which becomes part of a record.
const RuleHash = "hash-comment"

const hashRemedy = `start comments with ";"`

// hashComment returns the first token of the current entry that would start a comment in a shell or in
// named.conf, or nil.
func (p *parser) hashComment() *token {
	for i := range p.lx.toks {
		t := &p.lx.toks[i]
		if t.quoted {
			continue
		}
		if text := p.text(t); text[0] == '#' || (text[0] == '/' && isSlashComment(text, i == 0 || p.lx.toks[i-1].quoted)) {
			return t
		}
	}
	return nil
}

// isSlashComment reports whether a word starts a comment in the style of C. Base64 may begin with two slashes
// too, but neither as the owner nor after a quoted string.
func isSlashComment(word []byte, noBase64 bool) bool {
	return string(word) == "//" || bytes.HasPrefix(word, []byte("/*")) || (noBase64 && bytes.HasPrefix(word, []byte("//")))
}

// commentMark returns the quoted characters with which a result of hashComment begins.
func (p *parser) commentMark(t *token) string {
	if text := p.text(t); text[0] == '/' {
		return quote(text[:2])
	}
	return `"#"`
}

// warnComments warns if a valid entry has a comment that is read as data, or data that is read as a comment.
func (p *parser) warnComments() {
	if t := p.hashComment(); t != nil {
		effect := "the rest of the line is read as data"
		if t == &p.lx.toks[0] {
			effect = "this record is served, under a name that begins with it"
		}
		p.warn(t, RuleHash, p.commentMark(t)+" does not start a comment in a zone file, so "+effect, hashRemedy)
	}
	p.warnExportMarks()
}

// findHashComment returns a finding if the error at a token is due to a comment in another style.
func (p *parser) findHashComment(at *token, rule string) (Finding, bool) {
	t := p.hashComment()
	if t == nil || t.start > at.start {
		return Finding{}, false
	}
	message := p.commentMark(t) + " does not start a comment in a zone file"
	return Finding{Pos: p.place(t, 0), Rule: rule, Message: message, Remedy: hashRemedy}, true
}
