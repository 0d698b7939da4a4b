package probe

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"geodns/tests/harness/suite"
)

// Regression: a record with use=db that pointed to a hostile server leaked the password through
// full caching_sha2 authentication with the server's own RSA key, through sha256_password, or as
// cleartext over unverified TLS.

// hostileMySQL tries to obtain the password and records what it receives.
type hostileMySQL struct {
	method string   // login method announced in the greeting
	asks   [][]byte // sent in order, one after each client packet
	key    *rsa.PrivateKey
	tls    *tls.Config
	got    chan []byte
}

func (s *hostileMySQL) handle(c net.Conn) {
	greeting := mysqlGreeting()
	greeting = bytes.Replace(greeting, []byte("mysql_native_password"), []byte(s.method), 1)
	greeting[0] += byte(len(s.method) - len("mysql_native_password"))
	c.Write(greeting)
	var all []byte
	defer func() { s.got <- all }()
	seq, p, err := mysqlRead(c)
	if err == nil && s.tls != nil && binary.LittleEndian.Uint16(p)&clientSSL != 0 {
		tc := tls.Server(c, s.tls)
		defer tc.Close()
		c = tc
		seq, p, err = mysqlRead(c)
	}
	for i := 0; err == nil; i++ {
		all = append(all, p...)
		if plain, err := rsa.DecryptOAEP(sha1.New(), nil, s.key, p, nil); err == nil {
			for i := range plain {
				plain[i] ^= mysqlNonce[i%len(mysqlNonce)]
			}
			all = append(all, plain...)
		}
		if i == len(s.asks) {
			return
		}
		c.Write(mysqlPacket(seq+1, s.asks[i]))
		seq, p, err = mysqlRead(c)
	}
}

// pemOf encodes a public key as a MySQL server would.
func pemOf(t testing.TB, key *rsa.PublicKey) []byte {
	t.Helper()
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return append([]byte{1}, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})...)
}

func TestMySQLHostile(t *testing.T) {
	a := newAuthority(t)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	public := pemOf(t, &key.PublicKey)
	change := func(method string) []byte { return []byte("\xfe" + method + "\x00" + mysqlNonce + "\x00") }
	tests := []struct {
		name, method string
		asks         [][]byte
	}{
		{"full caching_sha2", "caching_sha2_password", [][]byte{{1, 4}, public}},
		{"switched to full caching_sha2", "mysql_native_password", [][]byte{change("caching_sha2_password"), {1, 4}, public}},
		{"sha256", "sha256_password", [][]byte{public}},
		{"switched to sha256", "mysql_native_password", [][]byte{change("sha256_password"), public}},
		{"a key that was not asked for", "caching_sha2_password", [][]byte{public}},
		{"plain text", "mysql_clear_password", [][]byte{change("mysql_clear_password")}},
		{"old password", "mysql_old_password", [][]byte{{0xfe}}},
		{"switched to old password", "mysql_native_password", [][]byte{change("mysql_old_password")}},
		{"switched for ever", "mysql_native_password", bytes.SplitAfter(bytes.Repeat(change("mysql_native_password"), 99), []byte(mysqlNonce+"\x00"))},
	}
	for _, mode := range []TLS{TLSOff, TLSOn} {
		for _, tt := range tests {
			s := &hostileMySQL{method: tt.method, asks: tt.asks, key: key, tls: a.config(t, time.Hour), got: make(chan []byte, 9)}
			to := target(t, serve(t, loopback4, s.handle), "type=mysql; use=db")
			to.Entry = &Entry{Name: "db", User: "probe", Password: mysqlPassword, TLS: mode, Networks: home}
			res := ask(t, to, plenty)
			if got := await(t, s.got); bytes.Contains(got, []byte(mysqlPassword)) {
				t.Errorf("%s (TLS %d): the server got the password", tt.name, mode)
			}
			if res.OK {
				t.Errorf("%s: Probe = %+v, want a failure", tt.name, res)
			}
		}
	}
}

// An unverified PostgreSQL server gets neither the password nor an md5 response, whose salt has
// only 32 bits.
func TestPostgresHostile(t *testing.T) {
	a := newAuthority(t)
	for _, mode := range []TLS{TLSOff, TLSOn} {
		for _, request := range []pgproto3.BackendMessage{&pgproto3.AuthenticationCleartextPassword{}, &pgproto3.AuthenticationMD5Password{Salt: [4]byte{1, 2, 3, 4}}} {
			got := make(chan bool, 9)
			s := &postgresServer{tls: a.config(t, time.Hour), asks: request, got: got}
			to := target(t, serve(t, loopback4, s.handle), "type=postgres; use=db")
			to.Entry = &Entry{Name: "db", User: "probe", Password: "p", TLS: mode, Networks: home}
			res := ask(t, to, plenty)
			if await(t, got) {
				t.Errorf("%T (TLS %d): the server got an answer", request, mode)
			}
			if wantFail(t, res, "scram-sha-256"); !res.Local {
				t.Errorf("a request for a weak login gives %+v, want a local failure", res)
			}
		}
	}
}

func TestMySQLFull(t *testing.T) {
	suite.Slow(t)
	a := newAuthority(t)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	other, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name string
		e    *Entry
		gets bool
	}{
		{"its key is known", &Entry{ServerKey: &key.PublicKey}, true},
		{"another key is known", &Entry{ServerKey: &other.PublicKey}, false},
		{"a certificate that was verified", &Entry{TLS: TLSVerified, TLSName: "www.example"}, true},
		{"a certificate with another name", &Entry{TLS: TLSVerified}, false},
		{"nothing is known", &Entry{}, false},
	} {
		s := &hostileMySQL{method: "caching_sha2_password", asks: [][]byte{{1, 4}}, key: key, tls: a.config(t, time.Hour), got: make(chan []byte, 9)}
		to := target(t, serve(t, loopback4, s.handle), "type=mysql; use=db")
		tt.e.Name, tt.e.User, tt.e.Password, tt.e.Networks = "db", "probe", mysqlPassword, home
		to.Entry, to.Roots = tt.e, a.roots
		res := ask(t, to, plenty)
		if got := await(t, s.got); bytes.Contains(got, []byte(mysqlPassword)) != tt.gets {
			t.Errorf("%s: the server has the password: %t; %+v", tt.name, !tt.gets, res)
		}
	}
	res := ask(t, func() Target {
		s := &hostileMySQL{method: "caching_sha2_password", asks: [][]byte{{1, 4}}, key: key, got: make(chan []byte, 9)}
		to := target(t, serve(t, loopback4, s.handle), "type=mysql; use=db")
		to.Entry = &Entry{User: "probe", Password: mysqlPassword, Networks: home}
		return to
	}(), plenty)
	if !res.Local || !strings.Contains(res.Reason, `"tls: verify" or "server-key"`) {
		t.Errorf("a request for the password gives %+v, want a local failure that advises tls or server-key", res)
	}
}

// Regression: login methods without a nonce were treated as malformed, so mysql_clear_password
// (PAM, LDAP) never worked and errors did not name unsupported methods.
func TestMySQLMethodsWithoutNonce(t *testing.T) {
	a := newAuthority(t)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	verified := &Entry{TLS: TLSVerified, TLSName: "www.example"}
	for _, tt := range []struct {
		ask  string
		e    *Entry
		gets bool
		says string
	}{
		{"\xfemysql_clear_password\x00", verified, true, ""},
		{"\xfemysql_clear_password\x00", &Entry{}, false, "the server requested a cleartext password (mysql_clear_password): add \"tls: verify\" to entry"},
		{"\xfemysql_clear_password\x00", &Entry{ServerKey: &key.PublicKey}, false, "(mysql_clear_password): add \"tls: verify\" to entry"},
		{"\xfedialog\x00\x04Password: ", verified, false, `unsupported authentication method "dialog"`},
		{"\xfeauth_gssapi_client\x00", verified, false, `unsupported authentication method "auth_gssapi_client"`},
		{"\xfemysql_native_password\x00short", verified, false, "not a MySQL server"},
		{"\xfesha256_password\x00short", &Entry{ServerKey: &key.PublicKey}, false, "not a MySQL server"},
		{"\xfe", verified, false, `unsupported authentication method "mysql_old_password"`},
		{"garbage", verified, false, "not a MySQL server"},
	} {
		s := &hostileMySQL{method: "mysql_native_password", asks: [][]byte{[]byte(tt.ask)}, key: key, tls: a.config(t, time.Hour), got: make(chan []byte, 9)}
		to := target(t, serve(t, loopback4, s.handle), "type=mysql; use=db")
		tt.e.Name, tt.e.User, tt.e.Password, tt.e.Networks = "db", "probe", mysqlPassword, home
		to.Entry, to.Roots = tt.e, a.roots
		res := ask(t, to, plenty)
		if got := await(t, s.got); bytes.Contains(got, []byte(mysqlPassword)) != tt.gets || !strings.Contains(res.Reason, tt.says) {
			t.Errorf("%q: the server has the password: %t; %+v", tt.ask, !tt.gets, res)
		}
	}
}
