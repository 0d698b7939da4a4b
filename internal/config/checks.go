package config

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/netip"
	"os"
	slashpath "path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// Check is an entry in the "checks" section. It holds settings that a zone may reference by name
// but not define, because they run a local program, read a local file or are secret. At most one of
// Command, File and User is set; an entry without them has CA or Headers.
type Check struct {
	// Name consists of 1 to 63 letters, digits, hyphens, underscores or dots.
	Name string

	// Command is the absolute path and arguments of the program that an exec check runs. Env is its
	// environment, sorted by name.
	Command []string
	Env     []Variable

	// File is the path that a file check reads. The file does not have to exist.
	File string
	// Unlisted is "up" or "down" for the nodes that File does not list, or "" if it is not set.
	Unlisted string

	// User and Password are the database credentials (mysql, postgres). Password is empty if none
	// is configured, or until Load has read password-file.
	User     string
	Password Secret
	// Database is the database to connect to, or "" for the server's default.
	Database string
	// TLS is the TLS mode for the login (tls: off). TLSName is the name expected in the
	// certificate; it defaults to the address.
	TLS     CheckTLS
	TLSName string
	// ServerKey is the RSA key of a MySQL server that requires the full password without TLS. It is
	// nil if not configured, or until Load has read it.
	ServerKey *rsa.PublicKey
	// CA holds the certificates of ca-file in PEM format, once Load has read them.
	CA string
	// Headers are the request headers of http and https checks, as "Name: value".
	Headers []Secret
	// Networks lists the networks that secrets may be sent to or the command may probe. If it
	// is empty, secrets are never sent, but a command may probe any address.
	Networks []netip.Prefix
}

// Unsent is a "checks" entry whose password is never sent because "networks" is not set. Checks
// that use the entry are disabled.
type Unsent struct {
	Name string
	Error
}

// Variable is an environment variable of a command. Its value is hidden because it may be a secret.
type Variable struct {
	Name  string
	Value Secret
}

// CheckTLS is the TLS mode of a database login.
type CheckTLS string

// Values of CheckTLS.
const (
	TLSOff    CheckTLS = "off"
	TLSOn     CheckTLS = "on"     // encrypted, certificate not verified
	TLSVerify CheckTLS = "verify" // encrypted, with a valid certificate
)

// Check returns the "checks" entry with the given name, or nil if it does not exist.
func (c *Config) Check(name string) *Check {
	i, ok := slices.BinarySearchFunc(c.Checks, name, func(e Check, name string) int { return strings.Compare(e.Name, name) })
	if !ok {
		return nil
	}
	return &c.Checks[i]
}

const (
	maxCheckName = 63
	maxArguments = 100
	// maxText is the maximum length of a path, argument or variable, in bytes.
	maxText = 4096
	// reservedEnvPrefix is the prefix of the variables that pass the probe target to a command.
	reservedEnvPrefix = "GEODNS_"
)

const checkExample = "{command: [/usr/local/bin/check-app]}, {file: app.state} or {user: " +
	"geodns, password-file: db.password, networks: [10.0.0.0/8]}"

// checkEntry is a "checks" entry whose referenced files have not been read yet.
type checkEntry struct {
	prefix string // key path, such as checks.app
	Check
	password, passwordFile, serverKey string
	caFile, headersFile               string
}

// checks returns the field for the "checks" section. resolveChecks converts its entries to
// Config.Checks once the whole file has been read.
func checks(name string, dst *[]Check) field {
	form := byName(aMapping(checkFields(&checkEntry{})))
	return field{name: name, value: dst, shape: form, read: func(r *reader, key string, n ast.Node) {
		seen := firstSeen{}
		// Do not show the value: it may be a secret.
		for _, kv := range r.pairs(key, n, "must be a mapping from names to entries such as "+checkExample) {
			name, ok := kv.Key.(*ast.StringNode)
			if !ok || !isCheckName(name.Value) {
				r.fail(key, kv.Key, "entry names must be 1 to %d letters, digits, hyphens, underscores or dots; quote numeric names",
					maxCheckName)
				continue
			}
			if seen.duplicate(r, key, name, name.Value) {
				continue
			}
			e := checkEntry{prefix: checkPrefix(key, name.Value), Check: Check{Name: name.Value}}
			r.places[e.prefix] = placeOf(kv.Value)
			if r.secretMapping(e.prefix, kv.Value, checkFields(&e), checkExample) && r.validateCheck(&e, kv.Value.(*ast.MappingNode)) {
				r.checks = append(r.checks, e)
			}
		}
	}}
}

// isCheckName reports whether s is a valid value for use= in a zone.
func isCheckName(s string) bool {
	return s != "" && len(s) <= maxCheckName && !strings.ContainsFunc(s, func(c rune) bool { return c != '.' && !isLabelRune(c) })
}

func isLabelRune(c rune) bool {
	return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || c == '-' || c == '_'
}

// checkPrefix returns the key path of an entry. Names with dots are quoted so that they cannot
// collide with the keys of another entry.
func checkPrefix(key, name string) string {
	if strings.Contains(name, ".") {
		return fmt.Sprintf("%s[%q]", key, name)
	}
	return join(key, name)
}

func checkFields(e *checkEntry) []field {
	return []field{
		command("command", &e.Command),
		environment("env", &e.Env),
		path("file", &e.File, false),
		choice("unlisted", &e.Unlisted, "up, down", "up", "down"),
		text("user", &e.User, maxString),
		hiddenText("password", &e.password, "omit it if there is no password"),
		reread(path("password-file", &e.passwordFile, false)),
		text("database", &e.Database, maxString),
		choice("tls", &e.TLS, "off, on, verify", TLSOff, TLSOn, TLSVerify),
		text("tls-name", &e.TLSName, maxString),
		reread(path("server-key", &e.serverKey, false)),
		reread(path("ca-file", &e.caFile, false)),
		headers("headers", e),
		reread(path("headers-file", &e.headersFile, false)),
		prefixes("networks", &e.Networks, "lets any zone author choose where the secrets are sent; list only your own networks"),
	}
}

// secretMapping is like mapping, but shows no unknown key, because a missing colon turns a password into a key.
func (r *reader) secretMapping(prefix string, n ast.Node, fields []field, example string) bool {
	m, ok := n.(*ast.MappingNode)
	if !ok {
		r.fail(prefix, n, "must be a mapping such as %s", example)
		return false
	}
	for _, kv := range m.Values {
		if s, ok := kv.Key.(*ast.StringNode); !ok || find(fields, s.Value) == nil {
			r.fail(prefix, kv.Key, "unknown key (not shown, it may be a secret); valid keys: %s", namesOf(fields))
			return false
		}
	}
	return r.mapping(prefix, m, fields)
}

// validateCheck reports missing and conflicting keys in an entry.
func (r *reader) validateCheck(e *checkEntry, m *ast.MappingNode) bool {
	before := len(r.errs)
	allowedWith := map[string][]string{
		"command":      {"env", "networks"},
		"file":         {"unlisted"},
		"user":         {"password", "password-file", "database", "tls", "tls-name", "server-key", "ca-file", "networks"},
		"headers":      {"headers-file", "ca-file", "networks"},
		"headers-file": {"ca-file", "networks"},
		"ca-file":      nil,
	}
	kinds := []string{"command", "file", "user", "headers", "headers-file", "ca-file"}
	first := slices.IndexFunc(kinds, func(k string) bool { return hasValue(m, k) })
	if first < 0 {
		r.fail(e.prefix, m, "must set \"command\", \"file\", \"user\", \"headers\" or \"ca-file\"; for example, %s", checkExample)
		return false
	}
	kind := kinds[first]
	for _, kv := range m.Values {
		k := kv.Key.(*ast.StringNode).Value
		if k != kind && hasValue(m, k) && !slices.Contains(allowedWith[kind], k) {
			r.fail(e.prefix, kv.Key, "%q cannot be combined with %q; remove one of them, or use separate entries", k, kind)
		}
	}
	switch {
	case strings.HasPrefix(kind, "headers") && len(e.Networks) == 0:
		r.failKey(join(e.prefix, kind),
			"needs \"networks\": list the servers that may receive the headers, such as \"networks: [192.0.2.0/24]\"")
	case kind != "user":
	case e.caFile != "" && e.TLS != TLSVerify:
		r.failKey(join(e.prefix, "ca-file"), "has no effect on a login without \"tls: verify\"; add that, or remove \"ca-file\"")
	case e.User == "":
		r.failKey(join(e.prefix, "user"), "is empty; specify the user to log in as")
	case e.password != "" && e.passwordFile != "":
		r.fail(e.prefix, m, "\"password\" and \"password-file\" are both set; remove one of them")
	case e.TLSName != "" && (e.TLS == "" || e.TLS == TLSOff):
		r.failKey(join(e.prefix, "tls-name"), "has no effect without TLS; remove it, or set \"tls: verify\"")
	case e.serverKey != "" && e.TLS != "" && e.TLS != TLSOff:
		r.failKey(join(e.prefix, "server-key"), "only applies to logins without TLS; remove it and set \"tls: verify\"")
	case e.TLS == "":
		e.TLS = TLSOff
	}
	return len(r.errs) == before
}

// hasValue reports whether m has a non-null value for key.
func hasValue(m *ast.MappingNode, key string) bool {
	return slices.ContainsFunc(m.Values, func(kv *ast.MappingValueNode) bool {
		s, ok := kv.Key.(*ast.StringNode)
		return ok && s.Value == key && kv.Value.Type() != ast.NullType
	})
}

// command returns a field for a program's absolute path and arguments. No shell is involved.
func command(name string, dst *[]string) field {
	return field{name: name, value: dst, shape: aList(aString()), read: func(r *reader, key string, n ast.Node) {
		list, ok := n.(*ast.SequenceNode)
		if !ok || len(list.Values) == 0 || len(list.Values) > maxArguments {
			r.fail(key, n, "must list the program and its arguments (at most %d items), such as [/usr/local/bin/check-app, \"-w\", \"5\"]",
				maxArguments)
			return
		}
		for i, n := range list.Values {
			s, ok := r.str(item(key, i), n)
			switch {
			case !ok:
			case len(s) > maxText || strings.ContainsRune(s, 0):
				r.fail(item(key, i), n, "must be at most %d bytes long and contain no NUL bytes", maxText)
			case i == 0 && (!slashpath.IsAbs(s) || slashpath.Clean(s) != s):
				r.fail(item(key, i), n,
					"%s is not an absolute path; specify the full path to the program, such as /usr/local/bin/check-app", quote(s))
			}
			r.places[item(key, i)] = placeOf(n)
			*dst = append(*dst, s)
		}
	}}
}

func environment(name string, dst *[]Variable) field {
	return field{name: name, value: dst, shape: byName(aString()), read: func(r *reader, key string, n ast.Node) {
		for _, kv := range r.pairs(key, n, "must be a mapping such as {LANG: C}") {
			name, ok := kv.Key.(*ast.StringNode)
			s, isText := kv.Value.(*ast.StringNode)
			switch {
			case !ok || !isVariable(name.Value):
				r.fail(key, kv.Key,
					"invalid variable name (not shown, it may be a secret); "+
						"use letters, digits and underscores, and do not start with a digit")
			case strings.HasPrefix(name.Value, reservedEnvPrefix):
				r.fail(key, kv.Key, "variables that begin with %s are reserved; choose another name", reservedEnvPrefix)
			case slices.ContainsFunc(*dst, func(v Variable) bool { return v.Name == name.Value }):
				r.fail(key, kv.Key, "%s is specified twice; remove one of them", shorten(name.Value))
			case !isText || len(s.Value) > maxText || strings.ContainsRune(s.Value, 0):
				r.fail(join(key, shorten(name.Value)), kv.Value,
					"must be a quoted string of at most %d bytes with no NUL bytes (value not shown)", maxText)
			default:
				*dst = append(*dst, Variable{name.Value, newSecret([]byte(s.Value))})
			}
		}
		slices.SortFunc(*dst, func(a, b Variable) int { return strings.Compare(a.Name, b.Name) })
	}}
}

func isVariable(s string) bool {
	if s == "" || len(s) > maxString {
		return false
	}
	startsWithDigit := '0' <= s[0] && s[0] <= '9'
	return !startsWithDigit && !strings.ContainsFunc(s, func(c rune) bool { return c == '-' || !isLabelRune(c) })
}

// resolveChecks builds c.Checks from the entries. Unless withFiles is set, no files are accessed
// and entries with a password-file have no password.
func (r *reader) resolveChecks(c *Config, withFiles bool) {
	for i := range r.checks {
		e := &r.checks[i]
		if e.password != "" {
			e.Password = newSecret([]byte(e.password))
		}
		if withFiles {
			r.checkProgram(e.prefix, e.Command)
			r.checkDirectory(e)
			r.readPassword(e)
			r.readServerKey(e)
			e.CA = readCA(r, join(e.prefix, "ca-file"), e.caFile)
			e.readHeaders(r)
		}
		c.Checks = append(c.Checks, e.Check)
		if len(e.Env) > 0 && len(e.Networks) == 0 {
			r.warnKey(join(e.prefix, "env"),
				"any zone author can run the command against any address with these variables; "+
					"if they contain a secret, restrict the targets, for example with \"networks: [10.0.0.0/8]\"")
		}
		at := r.places[e.prefix]
		if len(e.Networks) > 0 && (len(e.Password.Reveal()) > 0 || len(e.Headers) > 0 || len(e.Command) > 0) {
			c.Limited = append(c.Limited, Unsent{e.Name, r.errorAt(at, e.prefix)})
		} else if len(e.Password.Reveal()) > 0 && len(e.Networks) == 0 {
			const text = `: "networks" is not set, so the password is not sent and checks that use this entry are disabled`
			c.Unsent = append(c.Unsent, Unsent{e.Name, r.errorAt(at, e.prefix+text)})
		}
	}
	slices.SortFunc(c.Checks, func(a, b Check) int { return strings.Compare(a.Name, b.Name) })
}

// checkProgram reports a command that is not executable and warns if it is world-writable.
func (r *reader) checkProgram(prefix string, command []string) {
	if len(command) == 0 {
		return
	}
	key, file := item(join(prefix, "command"), 0), command[0]
	if skips(r, key, file) {
		return
	}
	info, err := os.Stat(file)
	switch {
	case err != nil:
		r.failKey(key, "%s: %v", file, fileError(err, "file not found; install the program, or correct the path"))
	case !info.Mode().IsRegular() || hasFileModes && info.Mode().Perm()&0o111 == 0:
		r.failKey(key, "%s: not an executable file; correct the path, or make it executable with chmod +x", file)
	case r.judgesAccess() && info.Mode().Perm()&0o002 != 0:
		r.warnKey(key, "%s is world-writable; run chmod o-w %s", file, file)
	}
}

// checkDirectory warns if the file's directory does not exist. A missing file is not an error: it
// means that the node is down.
func (r *reader) checkDirectory(e *checkEntry) {
	if e.File == "" || skips(r, join(e.prefix, "file"), filepath.Dir(e.File)) {
		return
	}
	dir := filepath.Dir(e.File)
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		r.warnKey(join(e.prefix, "file"), "%s: directory %s does not exist", e.File, dir)
	}
}

func (r *reader) readPassword(e *checkEntry) {
	key, file := join(e.prefix, "password-file"), e.passwordFile
	if skipsSecret(r, key, file) {
		e.Password = newSecret([]byte(hiddenSecret)) // an entry without networks is still reported
		return
	}
	data, ok := r.secretFile(key, file, "save the password in this file and make it readable only by the server")
	if !ok {
		return
	}
	s := strings.TrimRight(string(data), "\r\n")
	switch {
	case s == "":
		r.failKey(key, "%s is empty; add the password, or omit \"password-file\" if there is no password", file)
	case strings.ContainsAny(s, "\r\n\x00"):
		r.failKey(key, "%s has more than one line; it must contain only the password", file)
	default:
		e.Password = newSecret([]byte(s))
		r.warnTypography(key, file, s)
		if s != strings.TrimSpace(s) {
			r.warnKey(key, "the password in %s begins or ends with a space; remove the space unless it is part of the password", file)
		}
	}
}

// readServerKey reads a public key in the PEM format that MySQL uses in its data directory.
func (r *reader) readServerKey(e *checkEntry) {
	const remedy = "copy public_key.pem from the MySQL server's data directory"
	key := join(e.prefix, "server-key")
	data, ok := publicFile(r, key, e.serverKey, remedy)
	if !ok {
		return
	}
	var public any
	if block, _ := pem.Decode(data); block != nil {
		public, _ = x509.ParsePKIXPublicKey(block.Bytes)
	}
	if e.ServerKey, ok = public.(*rsa.PublicKey); !ok {
		r.failKey(key, "%s: not an RSA public key in PEM format; %s", e.serverKey, remedy)
	}
}
