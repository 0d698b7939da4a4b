package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"geodns/internal/dns/steertxt"
)

// postgresQuery selects whether the server is in recovery and whether it is otherwise read-only. A
// third column must be appended.
const postgresQuery = `SELECT pg_is_in_recovery(), current_setting('default_transaction_read_only'), `

// postgresLag is the lag in seconds. It is zero if a replica is streaming and has replayed everything
// it received, or more: after a restart, streaming resumes at the start of a segment. Otherwise it is
// the age of the last transaction. Unprivileged users see the receiver, but its status is NULL.
const postgresLag = `CASE WHEN NOT pg_is_in_recovery() THEN 0
WHEN pg_last_wal_receive_lsn() <= pg_last_wal_replay_lsn()
AND EXISTS (SELECT 1 FROM pg_stat_wal_receiver WHERE coalesce(status, 'streaming') = 'streaming') THEN 0
ELSE extract(epoch FROM clock_timestamp() - pg_last_xact_replay_timestamp()) END`

// postgresNoPrivilege is the SQLSTATE insufficient_privilege.
const postgresNoPrivilege = "42501"

// Postgres logs in and queries role and lag.
func (r *attempt) Postgres() (string, error) {
	e, err := r.login()
	if err != nil {
		return "", err
	}
	cfg, err := r.postgresConfig(e)
	if err != nil {
		return "", err
	}
	c, err := pgconn.ConnectConfig(r.ctx, cfg)
	if err != nil {
		return "", r.postgresFailed("logging in", err)
	}
	defer c.Close(context.Background())
	lag := "0"
	if r.c.Lag > 0 {
		lag = postgresLag
	}
	results := c.Exec(r.ctx, postgresQuery+lag)
	var row []string
	for results.NextResult() {
		for rows := results.ResultReader(); rows.NextRow(); {
			for _, value := range rows.Values() {
				row = append(row, string(value))
			}
			if len(row) > 3 { // the query has one row of three columns, so stop reading
				return "", errNoRole
			}
		}
	}
	if err := results.Close(); err != nil {
		return "", r.postgresFailed("querying the role", err)
	}
	if len(row) != 3 {
		return "", errNoRole
	}
	reason, err := r.postgresRole(row[0], row[1], row[2]) // see postgresQuery
	if err != nil {
		return "", err
	}
	r.settle()
	return reason, nil
}

var errNoRole = errors.New("unexpected result from the role query")

// maxRounds limits the SCRAM iteration count (RFC 5802 5.1, i=), so that a server can't exhaust our
// CPU. PostgreSQL's default is 4096.
const maxRounds = 100_000

// rounds is a reader that fails if the server's iteration count exceeds maxRounds.
type rounds struct {
	io.Reader
	at, n int // bytes of ",i=" matched so far, and the iteration count parsed so far
}

func (r *rounds) Read(p []byte) (int, error) {
	const mark = ",i="
	size, err := r.Reader.Read(p)
	for _, c := range p[:size] {
		switch {
		case r.at == len(mark) && c >= '0' && c <= '9':
			if r.n = 10*r.n + int(c-'0'); r.n > maxRounds {
				return 0, fmt.Errorf("the server requested more than %d SCRAM iterations", maxRounds)
			}
		case r.at == len(mark) && c == '+': // pgconn accepts a leading plus sign
		case r.at < len(mark) && c == mark[r.at]:
			r.at, r.n = r.at+1, 0
		case c == mark[0]:
			r.at = 1
		default:
			r.at = 0
		}
	}
	return size, err
}

// postgresConfig explicitly sets every option that the library would otherwise read from the
// environment.
func (r *attempt) postgresConfig(e *Entry) (*pgconn.Config, error) {
	cfg, err := pgconn.ParseConfig("host=127.0.0.1 port=1 user=x password=x dbname=x sslmode=disable passfile='' " +
		"sslcert='' sslkey='' sslrootcert='' target_session_attrs=any connect_timeout=0")
	if err != nil {
		return nil, local("invalid PG* variables in this server's environment: %v", err)
	}
	cfg.Host, cfg.Port = r.t.Addr.String(), r.c.Port
	cfg.User, cfg.Password = e.User, e.Password
	cfg.Database = cmp.Or(e.Database, e.User)
	cfg.RuntimeParams = map[string]string{"application_name": UserAgent}
	cfg.Fallbacks = nil
	cfg.TLSConfig = r.loginTLS(e)
	cfg.RequireAuth = ""
	if e.TLS != TLSVerified {
		// An impostor at this address could steal a plain-text password. md5 is unsafe too: its
		// salt has only 32 bits, so responses can be collected and replayed.
		cfg.RequireAuth = "scram-sha-256,none"
	}
	cfg.BuildFrontend = func(in io.Reader, out io.Writer) *pgproto3.Frontend {
		return pgproto3.NewFrontend(&rounds{Reader: in}, out)
	}
	cfg.MaxProtocolMessageBodyLen = maxPacket
	cfg.LookupFunc = func(context.Context, string) ([]string, error) { return []string{cfg.Host}, nil }
	cfg.DialFunc = func(context.Context, string, string) (net.Conn, error) { return r.dial(budgetLogin) }
	return cfg, nil
}

func (r *attempt) postgresFailed(doing string, err error) error {
	if serverErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		if serverErr.Code == postgresNoPrivilege {
			return r.postgresGrant(serverErr)
		}
		return fmt.Errorf("error %s while %s: %s", serverErr.Code, doing, serverErr.Message)
	}
	if strings.Contains(err.Error(), "require_auth check failed") {
		return local("the server requested a cleartext password or md5 authentication: "+
			"add \"tls: verify\" to entry %q in geodns.yaml, or switch the database user to scram-sha-256", r.c.Use)
	}
	if c := r.connection(); c != nil && c.broken() != nil {
		return r.libraryError(doing, c.broken())
	}
	out := r.libraryError(doing, err)
	// Strip the user, database and address that pgconn prepends to its errors.
	if _, text, ok := strings.Cut(out.Error(), "("+r.t.Addr.String()+"): "); ok {
		return errors.New(text)
	}
	return out
}

// postgresObject finds the view or function of the query that an error names, in any language.
var postgresObject = regexp.MustCompile(`\b(pg_[a-z_]+|current_setting|clock_timestamp)\b`)

// postgresGrant returns the local error for a missing privilege.
func (r *attempt) postgresGrant(e *pgconn.PgError) error {
	user := r.t.Entry.User
	switch object := postgresObject.FindString(e.Message); {
	case e.SeverityUnlocalized == "FATAL" || object == "":
		return missingPrivilege("CONNECT ON DATABASE %q TO %q", cmp.Or(r.t.Entry.Database, user), user)
	case object == "pg_stat_wal_receiver":
		return missingPrivilege("SELECT ON %s TO %q", object, user)
	default:
		return missingPrivilege("EXECUTE ON FUNCTION %s TO %q", object, user)
	}
}

// postgresRole evaluates the result of postgresQuery.
func (r *attempt) postgresRole(recovery, readOnly, behind string) (string, error) {
	r.res.Role = steertxt.RoleWritable
	if recovery != "f" || readOnly != "off" {
		r.res.Role = steertxt.RoleReplica
	}
	if err := r.wantRole(); err != nil {
		return "", err
	}
	if recovery == "f" || r.c.Lag == 0 {
		return r.roleText(), nil
	}
	seconds, err := strconv.ParseFloat(behind, 64)
	if err != nil || seconds != seconds || seconds > 1e9 {
		return "", errors.New("replication lag is unknown: the replica has not replayed any transactions yet")
	}
	return r.lagText(time.Duration(max(seconds, 0) * float64(time.Second)).Round(time.Millisecond))
}
