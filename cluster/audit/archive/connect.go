package archive

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/cockroachdb/cockroach-go/v2/crdb"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"strongroom.internal/cluster/text"
)

// ErrPassword: a password is in the connection string, or in PGPASSWORD.
var ErrPassword = errors.New("a password in the connection string or in PGPASSWORD can be seen in the list of " +
	"processes: put it into ~/.pgpass, or into a service of the file that PGSERVICEFILE names, or use a client " +
	"certificate (sslcert, sslkey)")

// ErrPlain: a connection might go without TLS although it was not asked to.
var ErrPlain = errors.New("an attacker on the network could turn off TLS: set sslmode=verify-full, and " +
	"sslrootcert if needed (or PGSSLMODE and PGSSLROOTCERT); if you trust the network, set sslmode=disable")

// ParseConfig reads a connection string: a URL postgres://USER@HOST/DATABASE?sslmode=verify-full, or
// "host=HOST user=USER dbname=DATABASE". Missing parts come from PGHOST, PGSERVICE, PGPASSFILE, PGSSLMODE and the
// like, but not from PGPASSWORD. It answers ErrPassword or ErrPlain; no message has the string in it.
func ParseConfig(connection string) (*pgx.ConnConfig, error) {
	if hasPassword(connection) || os.Getenv("PGPASSWORD") != "" {
		return nil, ErrPassword
	}
	c, err := pgx.ParseConfigWithOptions(connection, pgx.ParseConfigOptions{
		ParseConfigOptions: pgconn.ParseConfigOptions{ConnStringAllowedKeys: allowedKeys},
	})
	if unreadable, is := errors.AsType[*pgconn.ParseConfigError](err); is {
		unreadable.ConnString = "..." // what can't be read might be a password in an odd place
	}
	if err != nil {
		return nil, fmt.Errorf("reading the connection string: %w", err)
	}
	// sslmode=prefer, the default, tries TLS and then goes on without.
	modes := map[string][2]bool{}
	for _, f := range append([]*pgconn.FallbackConfig{{Host: c.Host, TLSConfig: c.TLSConfig}}, c.Fallbacks...) {
		m := modes[f.Host]
		modes[f.Host] = [2]bool{m[0] || f.TLSConfig != nil, m[1] || f.TLSConfig == nil}
	}
	for host, m := range modes {
		if m[0] && m[1] && !isLocal(host) {
			return nil, ErrPlain
		}
	}
	// No named prepared statements: behind a pooler such as PgBouncer, the next transaction gets another session.
	c.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	if c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = "strongroom audit archive"
	}
	return c, nil
}

// allowedKeys are what a connection string may say; password and sslpassword are not among them.
var allowedKeys = []string{
	"host", "port", "user", "dbname", "service", "servicefile", "passfile", "connect_timeout", "target_session_attrs",
	"sslmode", "sslrootcert", "sslcert", "sslkey", "sslsni", "sslnegotiation", "ssl_min_protocol_version", "channel_binding",
	"require_auth", "krbspn", "krbsrvname", "application_name", "options", "search_path",
}

// isLocal says whether a host is this machine: a directory of a socket, or a loopback address.
func isLocal(host string) bool {
	ip := net.ParseIP(host)
	return strings.HasPrefix(host, "/") || strings.HasPrefix(host, "@") || host == "localhost" || ip != nil && ip.IsLoopback()
}

var passwordKey = text.NewPattern(`(?i)(^|[\s'])(ssl)?password\s*=`)

// hasPassword errs on the side of seeing one.
func hasPassword(s string) bool {
	scheme, rest, isURL := strings.Cut(s, "://")
	if !isURL || strings.ContainsAny(scheme, " =") {
		return passwordKey.MatchString(s)
	}
	path, query, _ := strings.Cut(rest, "?")
	if i := strings.LastIndexByte(path, '@'); i >= 0 && strings.Contains(path[:i], ":") {
		return true
	}
	for _, pair := range strings.FieldsFunc(query, func(r rune) bool { return r == '&' || r == ';' }) {
		key, _, _ := strings.Cut(pair, "=")
		if decoded, err := url.QueryUnescape(key); err == nil {
			key = decoded
		}
		if key = strings.ToLower(strings.TrimSpace(key)); key == "password" || key == "sslpassword" {
			return true
		}
	}
	return false
}

// Connect opens a connection for Archive, Check or Archived.
func Connect(ctx context.Context, connection string) (*pgx.Conn, error) {
	c, err := ParseConfig(connection)
	if err != nil {
		return nil, err
	}
	db, err := pgx.ConnectConfig(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("connecting to the database: %w", err)
	}
	return db, nil
}

// inTx runs fn in a SERIALIZABLE transaction of db and commits it, again from the start for as long as the database asks
// for that (SQLSTATE 40001, at most 50 times). When it answers nil, the transaction is committed. A *crdb.AmbiguousCommitError
// is a COMMIT that failed: where the connection was lost, it may have been done.
//
// fn must keep the causes of its errors (%w), or no repetition is asked for, and must be fit to be run again.
//
// cockroach-go has two ways of its own to do this, crdb.ExecuteTx and crdbpgxv5.ExecuteTx. Neither may be used here: they
// take RELEASE of a savepoint for the commit, which it is on CockroachDB alone, and drop the error of the COMMIT that
// follows. On PostgreSQL that COMMIT is the real one, and what it refuses is lost in silence.
func inTx(ctx context.Context, db *pgx.Conn, fn func() error) error {
	return crdb.ExecuteInTx(ctx, plainTx{db}, fn)
}

// plainTx gives crdb.ExecuteInTx whole transactions where it asks for a savepoint. They mean the same on CockroachDB and
// PostgreSQL, and on PostgreSQL they do what a savepoint can't: a repetition sees what has happened since.
type plainTx struct{ db *pgx.Conn }

const beginSerializable = "BEGIN TRANSACTION ISOLATION LEVEL SERIALIZABLE"

// errRolledBack: the database answered COMMIT with a rollback, because a statement of the transaction had failed.
var errRolledBack = errors.New("the transaction was rolled back where it should have been committed")

func (t plainTx) Exec(ctx context.Context, statement string, _ ...any) error {
	switch statement {
	case "SAVEPOINT cockroach_restart":
		_, err := t.db.Exec(ctx, beginSerializable)
		return err
	case "RELEASE SAVEPOINT cockroach_restart":
		tag, err := t.db.Exec(ctx, "COMMIT")
		if err == nil && tag.String() != "COMMIT" {
			return errRolledBack
		}
		return err
	case "ROLLBACK TO SAVEPOINT cockroach_restart":
		if err := t.Rollback(ctx); err != nil {
			return err
		}
		_, err := t.db.Exec(ctx, beginSerializable)
		return err
	}
	// Another release of cockroach-go might ask for something else. Don't guess what it means.
	return fmt.Errorf("internal error: the database library sent the unexpected statement %q in a transaction", statement)
}

// Commit has nothing to do: it follows a RELEASE that was answered, which is COMMIT here.
func (plainTx) Commit(context.Context) error { return nil }

// rollbackTime bounds the wait for a ROLLBACK. A context that has ended must not keep it from being sent, or the
// connection would be left inside of a transaction.
const rollbackTime = 5 * time.Second

func (t plainTx) Rollback(ctx context.Context) error {
	// A transaction that COMMIT refused is over already; CockroachDB, unlike PostgreSQL, calls a ROLLBACK then an error.
	const idle = 'I'
	if t.db.IsClosed() || t.db.PgConn().TxStatus() == idle {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTime)
	defer cancel()
	_, err := t.db.Exec(ctx, "ROLLBACK")
	return err
}
