//go:build e2e

package faults

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// These helpers are for somebody who has the disk of a node, and doesn't need the API.

// onDisk is a path in the folder of a node's engine.
func onDisk(c *firmwaresim.Chassis, elements ...string) string {
	return filepath.Join(append([]string{c.DataDir(), "cluster"}, elements...)...)
}

// change replaces a record in the state of a node, which is powered off for it.
func change(t *testing.T, c *firmwaresim.Chassis, key string, how func(value []byte) []byte) {
	t.Helper()
	rig.Check(t, c.PowerOff())
	current, err := os.ReadFile(onDisk(c, "state", "CURRENT"))
	rig.Check(t, err)
	db, err := pebble.Open(onDisk(c, "state", strings.TrimSpace(string(current))), &pebble.Options{
		DisableWAL: true, ErrorIfNotExists: true, FormatMajorVersion: pebble.FormatColumnarBlocks, Logger: quiet{},
	})
	rig.Check(t, err)
	value, closer, err := db.Get([]byte(key))
	if err != nil {
		t.Fatalf("reading %q: %v", key, errors.Join(err, db.Close()))
	}
	changed := how(bytes.Clone(value))
	rig.Check(t, errors.Join(closer.Close(), db.Set([]byte(key), changed, pebble.NoSync), db.Flush(), db.Close()))
}

type quiet struct{}

func (quiet) Infof(string, ...any)  {}
func (quiet) Errorf(string, ...any) {}
func (quiet) Fatalf(string, ...any) { panic("pebble gives up") }

// signature is what a node has proposed: its word on the size and root of a tree, as the log of Raft has it.
type signature struct {
	Tree string   `cbor:"1,keyasint"`
	Size int64    `cbor:"2,keyasint"`
	Root [32]byte `cbor:"3,keyasint"`
}

// signatures reads those in the Raft log of a node that is off, whether or not they are committed. It reads a copy,
// because opening a log repairs it.
func signatures(t *testing.T, c *firmwaresim.Chassis) (all []signature) {
	t.Helper()
	dir := t.TempDir()
	rig.Check(t, os.CopyFS(dir, os.DirFS(onDisk(c, "log"))))
	w, err := wal.Open(dir, wal.WithLogger(hclog.NewNullLogger()))
	rig.Check(t, err)
	first, err := w.FirstIndex()
	rig.Check(t, err)
	last, err := w.LastIndex()
	rig.Check(t, err)
	for i := first; i <= last; i++ {
		var l raft.Log
		rig.Check(t, w.GetLog(i, &l))
		if l.Type == raft.LogCommand && l.Data[0] == 1 { // a batch, and not padding: cluster/engine/batch.go has the format
			all = append(all, signaturesIn(t, l.Data[1:])...)
		}
	}
	rig.Check(t, w.Close())
	return all
}

func signaturesIn(t *testing.T, batch []byte) (all []signature) {
	t.Helper()
	count, n := binary.Uvarint(batch)
	for batch = batch[n:]; count > 0; count-- {
		size, n := binary.Uvarint(batch)
		command := batch[n : n+int(size)]
		batch = batch[n+int(size):]
		var c struct {
			Sign *signature `cbor:"11,keyasint"`
		}
		if command[0] == 'l' { // a command about the log: cluster/machine has them
			rig.Check(t, cbor.Unmarshal(command[1:], &c))
		}
		if c.Sign != nil {
			all = append(all, *c.Sign)
		}
	}
	return all
}
