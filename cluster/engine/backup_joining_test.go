package engine_test

import (
	"errors"
	"io"
	"testing"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
)

// The first node of a new cluster is the only voter for a moment, while the state names three members.
func TestNoBackupIsMadeThatMostMembersHaveNotSigned(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startSigning(t, 1, 0)
		c.admit(t, 1)
		c.admit(t, 2)
		_, e := c.node(c.leader())
		err := e.Backup(t.Context(), 0, func(about backup.About) (io.WriteCloser, error) {
			t.Errorf("a backup begins that only %v have signed, and that no restore takes", about.Signers)
			return nil, io.ErrClosedPipe
		})
		if !errors.Is(err, engine.ErrNoEffect) {
			t.Errorf("the backup ends with %v", err)
		}
	})
}
