package node_test

import (
	"bytes"
	"errors"
	"testing"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/node/nodetest"
)

func TestIncrementalBackupIsSelfContained(t *testing.T) {
	t.Parallel()
	n := nodetest.New(t)
	n.FillAccounts(t, "acme", 150)

	var file bytes.Buffer
	errMaking := n.Backup(t.Context(), 256, &file)
	about, err := backup.Read(&file)
	if err := errors.Join(errMaking, err); err != nil {
		t.Fatal(err)
	}
	if !about.IsSelfContained() {
		t.Errorf("it needs earlier backups: %+v", about)
	}
}
