package backups

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/minio/minio-go/v7"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
	"strongroom.internal/tests/rig"
	"strongroom.internal/tests/s3test"
)

// steppedSchedule is the schedule of a real node. The test decides when it looks at its bucket.
type steppedSchedule struct {
	*Schedule
	t      *testing.T
	bucket *bucket
}

// newSteppedSchedule keeps one backup. Its period never ends.
func newSteppedSchedule(t *testing.T, c *config.Backup) steppedSchedule {
	c.Keep, c.Every = 1, 100_000*time.Hour
	in, err := openStore(c, c.To)
	rig.Check(t, err)
	return steppedSchedule{NewSchedule(*c, nodetest.New(t).Node, hclog.NewNullLogger()), t, in.(*bucket)}
}

// look is one round of Run.
func (s steppedSchedule) look() error {
	present, err := s.describeCurrentState()
	rig.Check(s.t, err)

	err = s.backUpIfDue(s.t.Context(), present, true)
	s.publishStatus(s.t.Context(), present, err)
	return err
}

// backUpNow looks with a period so short that a backup is due, and returns that backup's name.
func (s steppedSchedule) backUpNow() string {
	s.t.Helper()
	defer func(usual time.Duration) { s.Every = usual }(s.Every)
	s.Every = time.Nanosecond

	rig.Check(s.t, s.look())
	return s.known[len(s.known)-1].name
}

func (s steppedSchedule) wantObjects(want ...string) {
	s.t.Helper()
	got, err := s.bucket.list(s.t.Context())
	if err != nil || !slices.Equal(got, want) {
		s.t.Fatalf("the bucket has %q, %v; want %q", got, err, want)
	}
}

func (s steppedSchedule) wantNoBackup() {
	s.t.Helper()
	s.wantObjects()
	if status := s.Node.LastBackup.Load(); !status.Made.IsZero() || status.Err == nil {
		s.t.Fatalf("the status is %+v; want a failure, and no backup", status)
	}
}

// wantRestorable reads the bucket as a restore does, and checks the state and the log of the backup that it picks.
func (s steppedSchedule) wantRestorable(name string) {
	s.t.Helper()
	chain, err := Find(s.t.Context(), &s.Backup, []string{s.To})
	rig.Check(s.t, err)
	if !slices.Equal(chain.Paths, []string{name}) {
		s.t.Fatalf("a restore picks %q; want %s", chain.Paths, name)
	}

	verify := func(engineConfig engine.Config, files []engine.BackupFile) error {
		engineConfig.SnapshotMAC = nil // as in the engine of package nodetest
		return engine.Verify(engineConfig, files, machine.Bulk, func(engine.Reader, []string) error { return nil })
	}
	rig.Check(s.t, chain.Read(s.t.Context(), s.Node.Pool.(*hsm.Pool), engine.Config{}, s.t.Logf, verify))
}

// plantPartOfEarlierRelease writes the temporary object that 1.10 and earlier releases could leave.
func (s steppedSchedule) plantPartOfEarlierRelease(nodeID string) (name string) {
	name = "." + nodeID + ".part"
	_, err := s.bucket.client.PutObject(s.t.Context(), s.bucket.name, s.bucket.prefix+name,
		strings.NewReader("part"), 4, minio.PutObjectOptions{SendContentMd5: true})
	rig.Check(s.t, err)
	return name
}

func TestScheduleMakesAndExpiresBackupsUnderALock(t *testing.T) {
	for _, lock := range []string{s3test.GoogleLock, s3test.CloudflareLock} {
		t.Run(lock, func(t *testing.T) {
			service := s3test.NewFake()
			service.Lock(lock, time.Hour)
			s := newSteppedSchedule(t, serveS3(t, service, nil))
			ownPart, othersPart := s.plantPartOfEarlierRelease(s.Node.NodeID), s.plantPartOfEarlierRelease("zz")

			first, second := s.backUpNow(), s.backUpNow()
			s.wantObjects(ownPart, othersPart, first, second)
			s.wantRestorable(second)

			service.Age(time.Hour)
			third := s.backUpNow()
			s.wantObjects(othersPart, third)
			s.wantRestorable(third)
		})
	}
}

func TestScheduleReportsAMissingRightToDelete(t *testing.T) {
	s := newSteppedSchedule(t, serveBucket(t, func(w http.ResponseWriter, r *http.Request) bool {
		return r.Method == http.MethodDelete && refuse(w, r, http.StatusForbidden, "AccessDenied", "Access Denied")
	}))
	s.backUpNow()

	s.Every = time.Nanosecond
	wantError(t, s.look(), "deleting an old backup: Access Denied")
}

func TestScheduleCountsNoBackupThatFailsWithStatus200(t *testing.T) {
	service := s3test.NewFake()
	service.FailWith200(true)
	s := newSteppedSchedule(t, serveS3(t, service, nil))

	wantError(t, s.look(), "failed after its status was sent")
	s.wantNoBackup()

	service.FailWith200(false)
	s.wantRestorable(s.backUpNow())
}

func TestScheduleNeedsNoCopy(t *testing.T) {
	s := newSteppedSchedule(t, serveBucket(t, func(w http.ResponseWriter, r *http.Request) bool {
		isCopy := r.Header.Get("X-Amz-Copy-Source") != ""
		return isCopy && refuse(w, r, http.StatusOK, "InternalError", "The copy has failed")
	}))

	name := s.backUpNow()
	s.wantObjects(name)
}

func TestScheduleCountsNoBackupThatTheBucketHasLost(t *testing.T) {
	s := newSteppedSchedule(t, serveBucket(t, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPost || !r.URL.Query().Has("uploadId") {
			return false
		}
		_, _ = io.WriteString(w, "<CompleteMultipartUploadResult><Bucket>b</Bucket></CompleteMultipartUploadResult>")
		return true
	}))

	wantError(t, s.look(), "reading the new backup back")
	s.wantNoBackup()
}

func TestScheduleRemovesABackupThatComesBackChanged(t *testing.T) {
	s := newSteppedSchedule(t, serveBucket(t, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodGet || !strings.HasSuffix(r.URL.Path, backupSuffix) {
			return false
		}
		http.ServeContent(w, r, "", time.Now(), strings.NewReader("other bytes"))
		return true
	}))

	wantError(t, s.look(), "different bytes")
	s.wantNoBackup()
}

func TestScheduleCompletesNoUploadThatFailsVerification(t *testing.T) {
	var completed atomic.Int32
	s := newSteppedSchedule(t, serveBucket(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") {
			completed.Add(1)
		}
		return false
	}))
	var whole bytes.Buffer
	rig.Check(t, s.Node.Backup(t.Context(), 0, &whole))

	_, err := s.storeVerified(t.Context(), s.bucket, io.LimitReader(&whole, int64(whole.Len()-1)))
	wantError(t, err, "cut off or damaged")
	if completed.Load() > 0 {
		t.Error("the upload was completed")
	}
}

func TestScheduleDownloadsANewBackupOnce(t *testing.T) {
	var downloads atomic.Int32
	s := newSteppedSchedule(t, serveBucket(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, backupSuffix) {
			downloads.Add(1)
		}
		return false
	}))
	name := s.backUpNow()
	before := downloads.Load()

	rig.Check(t, s.verifyUnlessUnchanged(t.Context(), s.bucket, name))
	if before != 1 || downloads.Load() != 1 {
		t.Errorf("%d downloads while it was made, and %d after the next check", before, downloads.Load())
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("the error is %v; want one with %q", err, want)
	}
}
