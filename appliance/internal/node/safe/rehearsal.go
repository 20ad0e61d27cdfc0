package safe

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/node/backups"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/appliance/internal/node/revocation"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// Rehearsal is the result of OpenBackup, kept between the runs of a restore. The safe signs it, because it waits on the
// new node's disk, and decides which operators may approve.
type Rehearsal struct {
	Contents  BackupContents
	Signature []byte // over textToSign
}

// textToSign ties the result to the backup's files, and to the safe's versions of the wrapping key.
func (r *Rehearsal) textToSign(files []byte, versions []uint32) string {
	contents := r.Contents
	contents.Revocations = nil // operators sign those
	return fmt.Sprintf("strongroom rehearsal v1\nfiles: %x\nversions in the safe: %v\ncontents: SHA-256 %x\n",
		files, versions, sha256.Sum256(machine.Encode(contents)))
}

// RehearsalRequest names a backup to open in the safe.
type RehearsalRequest struct {
	ClusterID string
	Backups   []string // files, or one folder or bucket
	Bucket    config.Backup
	Exports   revocation.Request
	Earlier   []byte // the Rehearsal of the last run, in CBOR; may be nil
}

// RehearseApart is OpenBackup for a process that has a node's module open. It returns the earlier result if neither
// the files nor the safe have changed, and no export is named.
func (s *Safe) RehearseApart(ctx context.Context, q RehearsalRequest) (*Rehearsal, error) {
	if len(q.Earlier) > maxRequest/2 {
		q.Earlier = nil
	}

	var r Rehearsal
	return &r, s.askSubprocess(ctx, request{Rehearse: q}, &r)
}

func (s *Safe) rehearse(ctx context.Context, q RehearsalRequest) (*Rehearsal, error) {
	files, err := backups.FindOfCluster(ctx, &q.Bucket, q.Backups, q.ClusterID)
	if err != nil {
		return nil, err
	}
	fingerprint, err := files.Fingerprint(ctx)
	if err != nil {
		return nil, err
	}

	var r Rehearsal
	versions, errVersions := s.wrappingKeyVersions(ctx) // OpenBackup explains these two errors
	key, errKey := module.IdentityKey(ctx, s.pool)
	hasEarlier := q.Exports.IsEmpty() && errors.Join(errVersions, errKey, machine.Decode(q.Earlier, &r)) == nil
	if hasEarlier && machine.Signed(key, r.textToSign(fingerprint, versions), r.Signature) {
		s.Say("this safe has already checked the backup")
		return &r, nil
	}

	contents, err := s.OpenBackup(ctx, files, q.Exports)
	if err != nil {
		return nil, err
	}
	r.Contents = *contents
	r.Signature, err = node.SignText(ctx, s.pool, r.textToSign(fingerprint, versions))
	return &r, err
}
