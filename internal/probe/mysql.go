package probe

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"geodns/internal/steer/record"
)

// mysqlSyntax is the error code for an unrecognised statement.
const mysqlSyntax = 1064

// MySQL logs in and queries role and lag. Connecting without logging in would count towards
// max_connect_errors, and a node that rejects clients would look healthy.
func (r *attempt) MySQL() (string, error) {
	e, err := r.login()
	if err != nil {
		return "", err
	}
	conn, err := r.dial(budgetLogin)
	if err != nil {
		return "", err
	}
	c, err := r.loginMySQL(conn, e)
	if err != nil {
		return "", r.mysqlFailed("logging in", err)
	}
	reason, err := r.mysqlRole(c)
	if err == nil {
		r.settle()
	}
	// The result is already known, but without COM_QUIT the server logs an aborted client.
	_ = c.command(mysqlQuit, "")
	return reason, err
}

// loginTLS returns the TLS configuration for a login, or nil for plain text.
func (r *attempt) loginTLS(e *Entry) *tls.Config {
	if e.TLS == TLSOff {
		return nil
	}
	name := e.TLSName
	if name == "" {
		name = r.t.Addr.WithZone("").String()
	}
	return &tls.Config{ServerName: name, InsecureSkipVerify: e.TLS != TLSVerified, RootCAs: r.t.Roots, VerifyConnection: r.certificate}
}

func (r *attempt) mysqlFailed(doing string, err error) error {
	var serverErr *mysqlError
	if errors.As(err, &serverErr) {
		return fmt.Errorf("error %d while %s: %s", serverErr.code, doing, serverErr.message)
	}
	if isLocal(err) {
		return err
	}
	return r.libraryError(doing, err)
}

// mysqlRole queries the role and, for a replica, the lag.
func (r *attempt) mysqlRole(c *mysqlConn) (string, error) {
	vars, err := c.query("SHOW GLOBAL VARIABLES WHERE Variable_name IN ('read_only', 'innodb_read_only', 'wsrep_on')")
	if err != nil {
		return "", r.mysqlFailed("querying read_only", err)
	}
	role := record.RoleWritable
	for _, row := range vars {
		// MariaDB allows values other than ON and OFF for read_only. All except OFF restrict
		// writes.
		switch v := strings.ToUpper(row["Value"]); {
		case v == "OFF" || v == "0" || v == "":
		case strings.EqualFold(row["Variable_name"], "wsrep_on"):
			if err := r.galera(c); err != nil {
				return "", err
			}
		default:
			role = record.RoleReplica
		}
	}
	r.res.Role = role
	if err := r.wantRole(); err != nil || r.c.Lag == 0 || r.res.Role == record.RoleWritable {
		return r.roleText(), err
	}
	return r.mysqlLag(c)
}

// galera fails if a Galera node refuses queries because it has no quorum or is still joining.
// read_only stays OFF in both cases.
func (r *attempt) galera(c *mysqlConn) error {
	rows, err := c.query("SHOW GLOBAL STATUS LIKE 'wsrep_ready'")
	if err != nil {
		return r.mysqlFailed("querying wsrep_ready", err)
	}
	if len(rows) > 0 && !strings.EqualFold(rows[0]["Value"], "ON") {
		return errors.New("the Galera node is not accepting queries (wsrep_ready=OFF): it has no quorum or is still joining the cluster")
	}
	return nil
}

func (r *attempt) mysqlLag(c *mysqlConn) (string, error) {
	rows, err := c.query("SHOW REPLICA STATUS")
	var serverErr *mysqlError
	if errors.As(err, &serverErr) && serverErr.code == mysqlSyntax {
		// Fall back to the syntax used before MySQL 8.0.22 and MariaDB 10.5.1.
		rows, err = c.query("SHOW SLAVE STATUS")
	}
	if err != nil {
		return "", r.mysqlFailed("querying replication lag", err)
	}
	if len(rows) == 0 {
		if r.c.Role == record.RoleReplica {
			return "", errors.New("the database is read-only, but has no replication source")
		}
		return r.roleText(), nil
	}
	var most time.Duration
	for _, row := range rows {
		text, ok := row["Seconds_Behind_Source"]
		if !ok {
			text = row["Seconds_Behind_Master"]
		}
		seconds, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			// NULL means that one of the two replication threads has stopped.
			return "", errors.New("replication has stopped")
		}
		most = max(most, time.Duration(seconds)*time.Second)
	}
	return r.lagText(most)
}

// wantRole fails if the database doesn't have the required role.
func (r *attempt) wantRole() error {
	switch {
	case r.c.Role == record.RoleWritable && r.res.Role != record.RoleWritable:
		return errors.New("the database is read-only, but the check requires role=writable")
	case r.c.Role == record.RoleReplica && r.res.Role != record.RoleReplica:
		return errors.New("the database is writable, but the check requires role=replica")
	}
	return nil
}

func (r *attempt) roleText() string {
	if r.res.Role == record.RoleReplica {
		return "logged in, read-only"
	}
	return "logged in, writable"
}

func (r *attempt) lagText(lag time.Duration) (string, error) {
	if r.c.Lag > 0 && lag > r.c.Lag {
		return "", fmt.Errorf("the replica is %s behind, which exceeds lag=%s", lag, r.c.Lag)
	}
	return fmt.Sprintf("%s, %s behind", r.roleText(), lag), nil
}
