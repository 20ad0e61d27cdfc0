package backups

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/hsm"
	"strongroom.internal/tests/rig"
	"strongroom.internal/tests/s3test"
)

// brokenLink cuts downloads off.
type brokenLink struct {
	service    *s3test.Fake
	bytesOfGet atomic.Int64 // after which a download is cut; 0: none is
	isDead     atomic.Bool  // for requests for the rest of a file
	cuts       atomic.Int64
}

func (l *brokenLink) serve(w http.ResponseWriter, r *http.Request) bool {
	limit := l.bytesOfGet.Load()
	if limit == 0 || r.Method != http.MethodGet || !isScheduledName(r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:]) {
		return false
	}
	if l.isDead.Load() && r.Header.Get("Range") != "" {
		panic(http.ErrAbortHandler)
	}

	answer := httptest.NewRecorder()
	l.service.ServeHTTP(answer, r)
	for name := range answer.Header() {
		w.Header().Set(name, answer.Header().Get(name))
	}
	w.WriteHeader(answer.Code)
	if _, err := io.CopyN(w, answer.Body, limit); err == nil && answer.Body.Len() > 0 {
		l.cuts.Add(1)
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	}
	return true
}

func TestRestoreResumesADownload(t *testing.T) {
	link := &brokenLink{service: s3test.NewFake()}
	s := newSteppedSchedule(t, serveS3(t, link.service, link.serve))
	name := s.backUpNow()

	link.bytesOfGet.Store(700)
	s.wantRestorable(name)
	if link.cuts.Load() < 2 {
		t.Errorf("only %d downloads were cut", link.cuts.Load())
	}
}

func TestFailedDownloadIsNoDamage(t *testing.T) {
	link := &brokenLink{service: s3test.NewFake()}
	s := newSteppedSchedule(t, serveS3(t, link.service, link.serve))
	name := s.backUpNow()
	chain, err := Find(t.Context(), &s.Backup, []string{s.To})
	rig.Check(t, err)

	chain.in.(*bucket).resumeTimeout, s.bucket.resumeTimeout = time.Millisecond, time.Millisecond
	link.bytesOfGet.Store(s.verified[name].size - 10)
	link.isDead.Store(true)
	readAll := func(_ engine.Config, files []engine.BackupFile) error {
		_, err := io.Copy(io.Discard, files[0])
		return err
	}
	err = chain.Read(t.Context(), s.Node.Pool.(*hsm.Pool), engine.Config{}, t.Logf, readAll)
	if !errors.Is(err, ErrTransfer) || errors.Is(err, backup.ErrDamaged) {
		t.Errorf("a restore says: %v", err)
	}

	clear(s.verified) // as after a restart
	if err := s.dropDamaged(t.Context(), s.bucket, s.known[0].About); !errors.Is(err, ErrTransfer) || len(s.known) != 1 {
		t.Errorf("the schedule knows %d backups, and says: %v", len(s.known), err)
	}
}

// Google gets one stream, which can't be sent again.
func TestFailedUploadToGoogleIsNotRepeatedEmpty(t *testing.T) {
	var puts atomic.Int64
	b := bucketWith(t, "https://storage.googleapis.com", stallTimeout, func(w http.ResponseWriter, r *http.Request) bool {
		return r.Method == http.MethodPut && puts.Add(1) == 1 && refuse(w, r, http.StatusServiceUnavailable, "SlowDown", "Later.")
	})

	err := b.upload(t.Context(), "a", io.MultiReader(strings.NewReader("a backup")))
	if stamp, missing := readStamp(t.Context(), b, "a"); (err == nil) != (missing == nil) || (err == nil && stamp.size == 0) {
		t.Errorf("the upload says %v, and the object is %+v, %v", err, stamp, missing)
	}
}
