package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"
	"syscall"

	"geodns/internal/base/bulkinput"
)

// maxKeyFile is the maximum size of a key file, in bytes.
const maxKeyFile = 64 << 10

const missingKeyHint = "generate one with geodns tsig keygen and make it readable only by the server"

// secretFile reads a file that holds secrets, and may be sealed. remedy is shown if a single server lacks the file.
// It returns false without an error if no file is set.
func (r *reader) secretFile(key, file, remedy string) ([]byte, bool) {
	if file == "" {
		return nil, false
	}
	data, err := r.readSecret(key, file, remedy)
	if err != nil && !errors.Is(err, errSkipped) {
		r.failKey(key, "%v", err)
	}
	return data, err == nil
}

// readSecret does not name a missing file, because the name may be a secret pasted in by mistake.
func (r *reader) readSecret(key, file, remedy string) ([]byte, error) {
	if skipsSecret(r, key, file) {
		return nil, errSkipped
	}
	data, err := readSmallFile(file)
	switch {
	case isMissing(err):
		return nil, errors.New("file not found; " + secretRemedy(r, file, remedy))
	case err != nil:
		return nil, fmt.Errorf("%s: %w", file, fileError(err, ""))
	}
	data, err = r.fleet.Unseal(data)
	if err != nil {
		return nil, fmt.Errorf("%s %w", file, err)
	}
	r.checkSecretFile(key, file)
	return bulkinput.Decode(data), nil
}

// contentLines yields the trimmed lines that are neither empty nor comments, with their numbers.
func contentLines(data []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for i, line := range strings.Split(string(data), "\n") {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' && !yield(i+1, line) {
				return
			}
		}
	}
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENAMETOOLONG)
}

func readSmallFile(file string) ([]byte, error) {
	// Stat first, because opening a pipe would block.
	info, err := os.Stat(file)
	if err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("not a regular file; specify the file that contains the secret")
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxKeyFile+1))
	if len(data) > maxKeyFile {
		return nil, fmt.Errorf("secret file exceeds the limit of %d bytes", maxKeyFile)
	}
	return data, err
}

// keysOfFile reads the keys from a file in tsig-keygen format.
func (r *reader) keysOfFile(all []keyAt, e *keyEntry) []keyAt {
	key, file := e.prefix+".file", e.file
	data, ok := r.secretFile(key, file, missingKeyHint)
	if !ok {
		return all
	}
	found, err := parseKeyFile(string(data))
	if err != nil {
		r.failKey(key, "%s:%v", file, err)
		return all
	}
	if len(found) == 0 {
		r.failKey(key, "%s: contains no key; %s", file, secretRemedy(r, file, "generate one with geodns tsig keygen"))
	}
	for _, k := range found {
		name, err := keyName(k.name)
		switch {
		case err != nil:
			r.failKey(key, "%s: %v", file, err)
		case k.algorithm == md5Algorithm && !e.allowMD5:
			r.failKey(key, "%s: %s", file, md5Refused)
		case !slices.Contains(algorithms(), k.algorithm):
			r.failKey(key, "%s: unknown algorithm %s; expected one of %s", file, quote(k.algorithm), strings.Join(algorithms(), ", "))
		default:
			all = append(all, keyAt{Key{Name: name, Algorithm: k.algorithm, Secret: r.secret(key, file, k.secret)}, r.places[key]})
		}
	}
	return all
}

// fileKey is a key statement: key "NAME" { algorithm NAME; secret "BASE64"; };
type fileKey struct{ name, algorithm, secret string }

// keyFile is a parser for BIND key statements.
type keyFile struct {
	rest         string
	line, column int // position of the next unread byte
	tokenAt      place
	err          error // the first error, which also ends the input
}

// parseKeyFile parses all statements. Errors begin with line and column and never quote the input,
// which may be secret.
func parseKeyFile(text string) ([]fileKey, error) {
	p := &keyFile{rest: text, line: 1, column: 1}
	var all []fileKey
	for word := p.next(); word != ""; word = p.next() {
		if word != "key" {
			p.fail(`expected a statement such as key "xfer." { algorithm hmac-sha256; secret ".."; };`)
		}
		all = append(all, p.statement())
	}
	if p.err != nil {
		return nil, p.err
	}
	return all, nil
}

func (p *keyFile) fail(message string) {
	p.rest, p.err = "", cmp.Or(p.err, fmt.Errorf("%d:%d: %s", p.tokenAt.line, p.tokenAt.column, message))
}

// statement parses the rest of a statement after the "key" keyword.
func (p *keyFile) statement() fileKey {
	k := fileKey{name: p.value("the key's name")}
	p.expect("{")
	settings := map[string]*string{"algorithm": &k.algorithm, "secret": &k.secret}
	for word := p.next(); word != "}" && p.err == nil; word = p.next() {
		switch dst := settings[word]; {
		case dst == nil:
			p.fail(`expected "algorithm", "secret" or "}"`)
		case *dst != "":
			p.fail(word + " is specified twice")
		default:
			*dst = p.value("a value")
			p.expect(";")
		}
		k.algorithm = strings.TrimSuffix(strings.ToLower(k.algorithm), ".")
	}
	if k.algorithm == "hmac-md5.sig-alg.reg.int" {
		k.algorithm = md5Algorithm
	}
	if k.algorithm == "" || k.secret == "" {
		p.fail("the key statement needs both an algorithm and a secret")
	}
	p.expect(";")
	return k
}

// value reads a word or a quoted string.
func (p *keyFile) value(what string) string {
	word := p.next()
	if word == "" || strings.ContainsAny(word[:1], "{};") {
		p.fail("expected " + what)
	}
	return strings.Trim(word, `"`)
}

func (p *keyFile) expect(mark string) {
	if p.next() != mark {
		p.fail("expected " + mark)
	}
}

// next returns the next word, punctuation mark or string (with its quotes), or "" at the end. It skips
// whitespace, and comments in the #, // and /* */ styles.
func (p *keyFile) next() string {
	for {
		p.tokenAt = place{p.line, p.column}
		switch {
		case p.rest == "":
			return ""
		case strings.ContainsAny(p.rest[:1], " \t\r\n"):
			p.take(1)
		case p.rest[0] == '#' || strings.HasPrefix(p.rest, "//"):
			comment, _, _ := strings.Cut(p.rest, "\n")
			p.take(len(comment))
		case strings.HasPrefix(p.rest, "/*"):
			if end := strings.Index(p.rest[2:], "*/"); end >= 0 {
				p.take(end + 4)
			} else {
				p.fail("unterminated comment")
			}
		case p.rest[0] == '"':
			if end := strings.IndexAny(p.rest[1:], "\"\n"); end >= 0 && p.rest[1+end] == '"' {
				return p.take(end + 2)
			}
			p.fail("the closing quote is missing")
		default:
			if end := strings.IndexAny(p.rest, " \t\r\n{};\"#"); end >= 0 {
				return p.take(max(end, 1)) // a punctuation mark stands alone
			}
			return p.take(len(p.rest))
		}
	}
}

// take consumes and returns the next n bytes.
func (p *keyFile) take(n int) string {
	s := p.rest[:n]
	p.rest = p.rest[n:]
	p.column += n
	if last := strings.LastIndexByte(s, '\n'); last >= 0 {
		p.line += strings.Count(s, "\n")
		p.column = n - last
	}
	return s
}
