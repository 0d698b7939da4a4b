package zonefile

import (
	"bytes"
	"io"
)

// Buffer sizes, in octets. The buffer starts small because a server may load a hundred thousand
// small files, and grows for larger ones.
const (
	firstBuffer = 2 << 10
	usualBuffer = 256 << 10
	maxEntry    = 1 << 20 // maximum entry size, and therefore maximum buffer size
)

// Character classes for unquoted text.
const (
	plainByte = iota
	spaceByte
	newlineByte
	returnByte
	commentByte
	quoteByte
	openByte
	closeByte
	escapeByte
	controlByte
)

// classes maps each octet to its character class (RFC 1035 5.1). Octets above 127 have no special
// meaning, so UTF-8 passes through unchanged. The table is read-only.
var classes = func() (t [256]uint8) {
	for i := range 0x20 {
		t[i] = controlByte
	}
	t[0x7f] = controlByte
	t[' '], t['\t'] = spaceByte, spaceByte
	t['\n'], t['\r'] = newlineByte, returnByte
	t[';'], t['"'], t['\\'] = commentByte, quoteByte, escapeByte
	t['('], t[')'] = openByte, closeByte
	return t
}()

// token is one field of an entry. Its offsets refer to the lexer's buffer and are valid until the
// next entry is read. Tokens are passed by pointer: copying one right after writing its fields
// stalls on the store buffer, which slowed parsing by 40%.
type token struct {
	start, end int32 // the text, without its quotes
	line       int32 // line offset within the entry
	column     int32 // 1-based column of the first character or the opening quote
	quoted     bool
	glued      bool // directly follows the previous token
	escaped    bool // has a backslash
}

// lexError is a lexical error. Only the first error in an entry is kept, except that an unclosed
// parenthesis takes priority as the likely cause of the others.
type lexError struct {
	rule         string // empty if there is no error
	line, column int
	octet        byte
}

// lexer splits a file into entries and tokens (RFC 1035 5.1). An entry ends at the end of the line
// unless a parenthesis is open.
type lexer struct {
	r        io.Reader
	buf      []byte
	pos, end int   // buf[pos:end] is the unconsumed input
	read     int64 // total octets read
	eof      bool
	err      error // read error other than io.EOF
	line     int   // line number at pos

	toks  []token
	entry int  // line number where the entry starts
	blank bool // the entry is indented, so it inherits the owner
	cut   int  // number of tokens before a ";" that seems to truncate the text, or 0
	// cutString is set if that ";" stands between two quoted strings.
	cutString bool
	comment   []byte // the last comment after a token; it is valid as long as the tokens
	bad       lexError

	// onCommentLine, if not nil, gets the text after each ";" that begins a line between entries.
	onCommentLine func(line int, text []byte)
}

// newLexer returns a lexer that reads from r, or only from buf if r is nil.
func newLexer(r io.Reader, buf []byte) *lexer {
	l := &lexer{r: r, buf: buf, end: len(buf), line: 1, eof: r == nil}
	if r != nil {
		l.buf = make([]byte, firstBuffer)
	}
	return l
}

// reset restarts l on buf, at line 1.
func (l *lexer) reset(buf []byte) {
	l.buf = buf
	l.pos = 0
	l.end = len(buf)
	l.line = 1
}

// next advances to the next entry and reports whether there is one. An entry may have no tokens if
// l.bad is set.
func (l *lexer) next() bool {
	for {
		from := l.pos
		s := scanner{at: l.pos, lineStart: l.pos, lastEnd: -1}
		switch l.scan(&s) {
		case scanDone:
			return true
		case scanEnd:
			return false
		}
		if l.pos == from && l.end-l.pos >= maxEntry {
			l.tooLong(&s)
			return true
		}
		l.fill()
	}
}

// fill appends more input to the unconsumed data. It reads until the buffer is full, so that short
// reads do not cause an entry to be rescanned many times.
func (l *lexer) fill() {
	entryFillsBuffer := l.end-l.pos == len(l.buf)
	// The first buffer is small, because most files are.
	fileOutgrewBuffer := len(l.buf) < usualBuffer && l.read > 0
	switch {
	case entryFillsBuffer || fileOutgrewBuffer:
		size := max(min(len(l.buf)*8, usualBuffer), min((l.end-l.pos)*2, maxEntry))
		buf := make([]byte, size)
		copy(buf, l.buf[l.pos:l.end])
		l.buf = buf
	case l.pos > 0:
		copy(l.buf, l.buf[l.pos:l.end])
	}
	l.pos, l.end = 0, l.end-l.pos
	idle := 0
	for l.end < len(l.buf) && !l.eof {
		n, err := l.r.Read(l.buf[l.end:])
		l.end += n
		l.read += int64(n)
		if n > 0 {
			idle = 0
		} else if idle++; idle == 100 && err == nil {
			err = io.ErrNoProgress
		}
		if err != nil {
			l.eof = true
			if err != io.EOF {
				l.err = err
			}
		}
	}
}

// Return values of lexer.scan.
const (
	scanDone = iota
	scanMore // the buffer ends within the entry
	scanEnd  // end of file
)

// scanner tracks the lexer's progress within one entry.
type scanner struct {
	at        int // offset into the buffer
	line      int // line offset from l.line
	lineStart int // buffer offset of the current line
	depth     int // open parentheses
	opened    token
	openEnd   int // offset after the outermost opening parenthesis
	lastEnd   int // offset after the last token, including its quote
}

// scan tokenises one entry, starting at l.pos. It only advances l.pos past complete input: empty
// lines, comments and the finished entry.
func (l *lexer) scan(s *scanner) int {
	l.toks = l.toks[:0]
	l.blank = false
	l.cut = 0
	l.comment = nil
	if l.bad.rule != "" {
		l.bad = lexError{}
	}
	buf := l.buf[:l.end]
	for s.at < len(buf) {
		switch classes[buf[s.at]] {
		case plainByte, escapeByte:
			if !l.word(s, buf) {
				return scanMore
			}
		case spaceByte:
			if s.at == s.lineStart && s.depth == 0 {
				l.blank = true
			}
			s.at++
		case newlineByte:
			s.at++
			s.line++
			s.lineStart = s.at
			if s.depth > 0 {
				continue
			}
			if len(l.toks) > 0 || l.bad.rule != "" {
				l.finish(s)
				return scanDone
			}
			l.blank = false
			l.pos = s.at
			l.line += s.line
			s.line = 0
		default:
			if !l.special(s, buf) {
				return scanMore
			}
		}
	}
	if !l.eof {
		return scanMore
	}
	if s.depth > 0 {
		l.unclosed(s)
		return scanDone
	}
	if len(l.toks) > 0 || l.bad.rule != "" {
		l.finish(s)
		return scanDone
	}
	l.pos = l.end
	return scanEnd
}

// finish advances l.pos and l.line past the entry.
func (l *lexer) finish(s *scanner) {
	l.entry = l.line
	l.pos, l.line = s.at, l.line+s.line
}

// special handles the less common character classes. It returns false if it needs more input.
func (l *lexer) special(s *scanner, buf []byte) bool {
	c := buf[s.at]
	switch classes[c] {
	case commentByte:
		n := bytes.IndexByte(buf[s.at:], '\n')
		if n < 0 && !l.eof {
			return false
		}
		if n < 0 {
			n = len(buf) - s.at
		}
		if len(l.toks) > 0 {
			l.comment = buf[s.at : s.at+n]
		} else if s.at == l.pos && l.onCommentLine != nil {
			l.onCommentLine(l.line, buf[s.at+1:s.at+n])
		}
		if l.cut == 0 && len(l.toks) > 0 {
			comment, quoted := bytes.CutPrefix(bytes.TrimLeft(buf[s.at+1:s.at+n], " \t"), []byte(`"`))
			if l.truncatesText(s, comment, quoted) {
				l.cut, l.cutString = len(l.toks), quoted
			}
		}
		s.at += n
		return true
	case quoteByte:
		return l.quoted(s, buf)
	case openByte:
		if s.depth == 0 {
			s.opened = token{line: int32(s.line), column: int32(s.at - s.lineStart + 1)}
			s.openEnd = s.at + 1
		}
		s.depth++
	case closeByte:
		if s.depth == 0 {
			l.note("parenthesis-extra", s, s.at, c)
		} else {
			s.depth--
		}
	case returnByte:
		if s.at+1 == len(buf) && !l.eof {
			return false
		}
		if s.at+1 < len(buf) && buf[s.at+1] != '\n' {
			l.note("bare-cr", s, s.at, c)
		}
	default:
		l.note("control", s, s.at, c)
	}
	s.at++
	return true
}

// truncatesText reports whether a comment was probably meant as record data, as in an unquoted
// "v=DMARC1; p=none". Such a comment starts with "key=", and either directly follows the last token
// or follows an unquoted key=value token. If it starts with a quote, it follows a string on the same
// line that lacks the key; otherwise it is a former value.
func (l *lexer) truncatesText(s *scanner, comment []byte, quoted bool) bool {
	key, _, tag := bytes.Cut(bytes.TrimLeft(comment, " \t"), []byte("="))
	if !tag || len(key) == 0 || len(bytes.TrimLeft(key, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_")) > 0 {
		return false
	}
	last := &l.toks[len(l.toks)-1]
	text := l.buf[last.start:last.end]
	if quoted {
		return last.quoted && s.lastEnd > s.lineStart && !bytes.Contains(text, []byte(string(key)+"="))
	}
	followsDirectly := s.at == s.lastEnd
	followsTag := !last.quoted && bytes.IndexByte(text, '=') > 0
	return followsDirectly || followsTag
}

// word scans an unquoted token. It returns false if it needs more input to find the end.
func (l *lexer) word(s *scanner, buf []byte) bool {
	start, i := s.at, s.at
	escaped := false
	for i < len(buf) {
		c := classes[buf[i]]
		if c == plainByte {
			i++
			continue
		}
		if c != escapeByte {
			break
		}
		escaped = true
		if i+1 == len(buf) && !l.eof {
			return false
		}
		if i+1 == len(buf) || !escapable(buf[i+1]) {
			l.note("escape", s, i, '\\')
			i++
			continue
		}
		i += 2
	}
	if i == len(buf) && !l.eof {
		return false
	}
	l.toks = append(l.toks, token{
		start: int32(start), end: int32(i), line: int32(s.line), column: int32(start - s.lineStart + 1),
		glued: start == s.lastEnd, escaped: escaped,
	})
	s.at, s.lastEnd = i, i
	return true
}

// escapable reports whether c may follow a backslash.
func escapable(c byte) bool {
	switch classes[c] {
	case newlineByte, returnByte, controlByte:
		return false
	}
	return true
}

// quoted scans a quoted token. As in BIND, the string must end on the same line, so that a missing
// quote cannot swallow the rest of the file.
func (l *lexer) quoted(s *scanner, buf []byte) bool {
	open := s.at
	escaped := false
	for i := open + 1; i < len(buf); i++ {
		switch classes[buf[i]] {
		case quoteByte:
			l.toks = append(l.toks, token{
				start: int32(open + 1), end: int32(i), line: int32(s.line), column: int32(open - s.lineStart + 1),
				quoted: true, glued: open == s.lastEnd, escaped: escaped,
			})
			s.at, s.lastEnd = i+1, i+1
			return true
		case newlineByte:
			l.note("quote-open", s, open, '"')
			s.at = i
			return true
		case escapeByte:
			escaped = true
			if i+1 < len(buf) && escapable(buf[i+1]) {
				i++
			}
		case controlByte:
			l.note("control", s, i, buf[i])
		case returnByte:
			if i+1 < len(buf) && buf[i+1] != '\n' {
				l.note("bare-cr", s, i, '\r')
			}
		}
	}
	if !l.eof {
		return false
	}
	l.note("quote-open", s, open, '"')
	s.at = len(buf)
	return true
}

// note records an error unless the entry already has one.
func (l *lexer) note(rule string, s *scanner, at int, c byte) {
	if l.bad.rule == "" {
		l.bad = lexError{rule: rule, line: l.line + s.line, column: at - s.lineStart + 1, octet: c}
	}
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }
