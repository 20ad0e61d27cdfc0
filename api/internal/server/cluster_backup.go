package server

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
)

// backupWriter sends a backup, for as long as its client reads it fast enough.
type backupWriter struct {
	http.ResponseWriter
	control  *http.ResponseController
	maxWait  time.Duration // for a client that doesn't read
	waitLeft time.Duration // what remains of maxWait
	sum      hash.Hash
	begun    bool
}

var errSlowReader = errors.New("the client reads the backup too slowly: less than 64 KiB a second")

func (d *backupWriter) Write(b []byte) (int, error) {
	d.begun = true
	began := time.Now()
	if err := d.control.SetWriteDeadline(began.Add(d.waitLeft)); err != nil {
		return 0, err
	}
	d.sum.Write(b)
	n, err := d.ResponseWriter.Write(b)
	took := time.Since(began)
	if err != nil && took >= d.waitLeft {
		return n, fmt.Errorf("%w: %w", errSlowReader, err)
	}
	d.waitLeft = min(d.waitLeft-took+time.Duration(n)*time.Second/backupRate, d.maxWait)
	return n, err
}

func (a *API) serveBackup(w http.ResponseWriter, c *call, q *wire.BackupQuery) error {
	leave, ok := a.backupQuota.Enter(quotaPartyOf(c.Caller))
	if !ok {
		return errBackups
	}
	defer leave()

	d := &backupWriter{
		ResponseWriter: w, control: http.NewResponseController(w), maxWait: a.writeTimeout, waitLeft: a.writeTimeout, sum: sha256.New(),
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Trailer", wire.ContentDigest)

	var err error
	if q.Scheduled {
		err = a.node.ExportScheduledBackup(c.r.Context(), c.Caller, d)
	} else {
		err = a.node.BackupFor(c.r.Context(), c.Caller, q.From, d)
	}
	if err != nil && d.begun {
		a.log.Warn("a backup is not complete", "error", err)
		panic(http.ErrAbortHandler) // there is no other way to say so
	}
	if err == nil {
		w.Header().Set(wire.ContentDigest, wire.Digest(d.sum.Sum(nil)))
	}
	return err
}
