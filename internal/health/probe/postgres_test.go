package probe

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"geodns/internal/dns/steertxt"
)

// postgresServer accepts one password, using a configurable method, and answers every query with
// one row.
type postgresServer struct {
	row  []string // "NULL" represents SQL NULL
	auth string   // "", "password" or "none"
	tls  *tls.Config
	err  *pgproto3.ErrorResponse
	quit chan string

	asks pgproto3.BackendMessage // overrides auth; got reports whether the client replied
	got  chan bool
}

func (s *postgresServer) handle(c net.Conn) {
	b := pgproto3.NewBackend(c, c)
	msg, err := b.ReceiveStartupMessage()
	if err != nil {
		return
	}
	if _, ok := msg.(*pgproto3.SSLRequest); ok {
		if s.tls == nil {
			c.Write([]byte("N"))
			return
		}
		c.Write([]byte("S"))
		tc := tls.Server(c, s.tls)
		defer tc.Close()
		b = pgproto3.NewBackend(tc, tc)
		if _, err = b.ReceiveStartupMessage(); err != nil {
			return
		}
	}
	if s.asks != nil {
		b.Send(s.asks)
		b.Flush()
		_, err := b.Receive()
		s.got <- err == nil
		return
	}
	if s.auth == "password" {
		b.Send(&pgproto3.AuthenticationCleartextPassword{})
		b.Flush()
		if m, err := b.Receive(); err != nil || m.(*pgproto3.PasswordMessage).Password != "p" {
			b.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "28P01", Message: "password authentication failed"})
			b.Flush()
			return
		}
	}
	b.Send(&pgproto3.AuthenticationOk{})
	b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	if b.Flush() != nil {
		return
	}
	for {
		m, err := b.Receive()
		if err != nil {
			return
		}
		switch m.(type) {
		case *pgproto3.Terminate:
			if s.quit != nil {
				s.quit <- "quit"
			}
			return
		case *pgproto3.Query:
			s.answer(b)
		}
	}
}

func (s *postgresServer) answer(b *pgproto3.Backend) {
	if s.err != nil {
		b.Send(s.err)
	} else {
		row := &pgproto3.DataRow{}
		fields := &pgproto3.RowDescription{}
		for _, v := range s.row {
			fields.Fields = append(fields.Fields, pgproto3.FieldDescription{Name: []byte("c"), DataTypeOID: 25})
			if v == "NULL" {
				row.Values = append(row.Values, nil)
			} else {
				row.Values = append(row.Values, []byte(v))
			}
		}
		b.Send(fields)
		b.Send(row)
		b.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT 1")})
	}
	b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	b.Flush()
}

func TestPostgres(t *testing.T) {
	tests := []struct {
		name, check string
		row         []string
		ok          bool
		says        string
		role        steertxt.Role
	}{
		{"primary", "", []string{"f", "off", "0"}, true, "logged in, writable", steertxt.RoleWritable},
		{"primary is wanted", "; role=writable", []string{"f", "off", "0"}, true, "writable", steertxt.RoleWritable},
		{"read-only by its settings", "; role=writable", []string{"f", "on", "0"}, false, "read-only", steertxt.RoleReplica},
		{"replica", "; role=writable", []string{"t", "off", "0"}, false, "read-only, but the check requires role=writable", steertxt.RoleReplica},
		{"replica is wanted", "; role=replica", []string{"f", "off", "0"}, false, "writable, but the check requires role=replica", steertxt.RoleWritable},
		{"lag", "; role=replica; lag=10s", []string{"t", "off", "3.5"}, true, "3.5s behind", steertxt.RoleReplica},
		{"too much lag", "; lag=10s", []string{"t", "off", "12.25"}, false, "12.25s behind, which exceeds lag=10s", steertxt.RoleReplica},
		{"lag unknown", "; lag=10s", []string{"t", "off", "NULL"}, false, "lag is unknown", steertxt.RoleReplica},
		{"lag odd", "; lag=10s", []string{"t", "off", "NaN"}, false, "lag is unknown", steertxt.RoleReplica},
		{"clock behind", "; lag=10s", []string{"t", "off", "-2"}, true, "0s behind", steertxt.RoleReplica},
		{"nonsense", "", []string{"t"}, false, "unexpected result", steertxt.RoleAny},
	}
	for _, at := range loopbacks(t) {
		for _, tt := range tests {
			s := &postgresServer{row: tt.row}
			to := target(t, serve(t, at, s.handle), "type=postgres; use=db"+tt.check)
			to.Entry = &Entry{Name: "db", User: "probe", Password: "p", Networks: home}
			res := ask(t, to, plenty)
			if res.OK != tt.ok || !strings.Contains(res.Reason, tt.says) || res.Role != tt.role {
				t.Errorf("%s: Probe = %+v, want OK %t, reason %q and role %v", tt.name, res, tt.ok, tt.says, tt.role)
			}
		}
	}
}

func TestPostgresLogin(t *testing.T) {
	a := newAuthority(t)
	row := []string{"f", "off", "0"}
	try := func(s *postgresServer, e *Entry) Result {
		to := target(t, serve(t, loopback4, s.handle), "type=postgres; use=db")
		to.Entry, to.Roots = e, a.roots
		return ask(t, to, plenty)
	}
	secret := "a very secret password"
	// A cleartext password is never sent without TLS.
	got := make(chan string, 1)
	res := try(&postgresServer{row: row, auth: "password", quit: got}, &Entry{User: "probe", Password: "p", Networks: home})
	wantFail(t, res, "requested a cleartext password")
	s := &postgresServer{row: row, auth: "password", tls: a.config(t, 48*time.Hour), quit: make(chan string, 9)}
	wantOK(t, try(s, &Entry{User: "probe", Password: "p", Networks: home, TLS: TLSVerified, TLSName: "www.example"}), "writable")
	if q := await(t, s.quit); q != "quit" {
		t.Errorf("the session ended with %q, want quit", q)
	}
	res = try(s, &Entry{User: "probe", Password: secret, Networks: home, TLS: TLSVerified, TLSName: "www.example"})
	wantFail(t, res, "error 28P01 while logging in: password authentication failed")
	if strings.Contains(res.Reason, secret) {
		t.Errorf("the reason has the password: %s", res.Reason)
	}
	wantFail(t, try(s, &Entry{User: "probe", Password: "p", Networks: home, TLS: TLSVerified, TLSName: "other.example"}), "other.example")
	wantFail(t, try(&postgresServer{row: row}, &Entry{User: "probe", Password: "p", Networks: home, TLS: TLSOn}), "refused TLS")
	denied := &postgresServer{err: &pgproto3.ErrorResponse{Severity: "ERROR", Code: "57P03", Message: "starting up"}}
	wantFail(t, try(denied, &Entry{User: "probe"}), "error 57P03 while querying the role: starting up")
}

// PG* environment variables do not affect probes.
func TestPostgresEnvironment(t *testing.T) {
	for k, v := range map[string]string{
		"PGHOST": "192.0.2.1", "PGPORT": "1", "PGUSER": "other", "PGPASSWORD": "other", "PGSSLMODE": "verify-full",
		"PGOPTIONS": "-c x=y", "PGTARGETSESSIONATTRS": "standby", "PGAPPNAME": "other", "PGPASSFILE": "/nonexistent",
	} {
		t.Setenv(k, v)
	}
	s := &postgresServer{row: []string{"f", "off", "0"}}
	to := target(t, serve(t, loopback4, s.handle), "type=postgres; use=db")
	to.Entry = &Entry{User: "probe", Password: "p", Networks: home}
	wantOK(t, ask(t, to, plenty), "writable")
}

// Regression: a server that requested ten million SCRAM iterations exhausted our CPU.
func TestPostgresRounds(t *testing.T) {
	for text, ok := range map[string]bool{"R,,r=a,i,s=i=,i=4096": true, "r=,i=99999,i=99999": true, "r=a,s=b,i=10000000": false, "r=a,s=b,i=+010000000": false} {
		for _, r := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))} {
			if _, err := io.ReadAll(&rounds{Reader: r}); ok != (err == nil) {
				t.Errorf("reading %s: error %v, want accepted %t", text, err, ok)
			}
		}
	}
}
