package archive

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// Identify returns an id that is the same for all connections to one archive, whatever address and login they use.
// A physical replica has the same id, and an archive that was restored from a dump has a new one. It only reads.
func Identify(ctx context.Context, db *pgx.Conn) (id [16]byte, _ error) {
	var database, table, server string
	var created time.Time
	err := db.QueryRow(ctx, `SELECT current_database()::text, 'log_entries'::regclass::oid::text, min(applied_at)
		FROM log_schema`).Scan(&database, &table, &created)
	if err != nil {
		return id, fmt.Errorf("identifying the archive: %w", err)
	}

	// Not every server offers this function. It only tells apart dumps that were restored under the same names.
	err = db.QueryRow(ctx, `SELECT system_identifier::text FROM pg_control_system()`).Scan(&server)
	if isRefusedByServer := sqlState(err) != ""; err != nil && !isRefusedByServer {
		return id, fmt.Errorf("identifying the database server: %w", err)
	}

	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %d", server, database, table, created.UnixMicro()))
	return [16]byte(sum[:]), nil
}
