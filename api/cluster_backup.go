package api

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"net/http"
	"time"

	"strongroom.internal/api/wire"
)

// download is an answer that takes as long as its client reads it.
type download struct {
	http.ResponseWriter
	control  *http.ResponseController
	patience time.Duration // with a client that doesn't read
	left     time.Duration // of it
	sum      hash.Hash
	begun    bool
}

var errSlowReader = errors.New("the client reads it too slowly: less than 64 KiB a second")

func (d *download) Write(b []byte) (int, error) {
	d.begun = true
	began := time.Now()
	if err := d.control.SetWriteDeadline(began.Add(d.left)); err != nil {
		return 0, err
	}
	d.sum.Write(b)
	n, err := d.ResponseWriter.Write(b)
	took := time.Since(began)
	if err != nil && took >= d.left {
		return n, fmt.Errorf("%w: %w", errSlowReader, err)
	}
	d.left = min(d.left-took+time.Duration(n)*time.Second/backupRate, d.patience)
	return n, err
}

func (a *API) serveBackup(w http.ResponseWriter, c *call, q *wire.BackupQuery) error {
	leave, ok := a.backups.enter(partyOf(c.Caller))
	if !ok {
		return errBackups
	}
	defer leave()
	d := &download{
		ResponseWriter: w, control: http.NewResponseController(w), patience: a.patience, left: a.patience, sum: sha256.New(),
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Trailer", wire.ContentDigest)
	err := a.node.Backup(c.r.Context(), q.From, d)
	if err != nil && d.begun {
		a.log.Warn("a backup is not complete", "error", err)
		panic(http.ErrAbortHandler) // there is no other way to say so
	}
	if err == nil {
		w.Header().Set(wire.ContentDigest, wire.Digest(d.sum.Sum(nil)))
	}
	return err
}
