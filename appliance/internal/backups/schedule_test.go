package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/rclone/gofakes3"
	"github.com/rclone/gofakes3/s3mem"

	"strongroom.internal/appliance/internal/config"
	"strongroom.internal/cluster/backup"
)

// TestTheNewestBackupsCanAlwaysBeRestored has nodes make backups for a long time. Sometimes two make one at once, or the cluster
// is restored.
func TestTheNewestBackupsCanAlwaysBeRestored(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		keep := 1 + r.IntN(6)
		var all []storedBackup
		var log int64
		var epoch uint32
		whole, most := 0, 0
		for day := range 60 {
			if r.IntN(20) == 0 {
				epoch++
			}
			log += int64(r.IntN(3)) * 256
			from := logFrom(all, epoch, keep)
			if from == 0 {
				whole++
			}
			for range 1 + r.IntN(8)/7 {
				all = append(all, storedBackup{fmt.Sprint(day, len(all)), backup.About{Epoch: epoch, From: from, To: log}})
				log += int64(r.IntN(2)) * 256
			}
			old := surplus(all, keep)
			all = slices.DeleteFunc(all, func(b storedBackup) bool { return slices.Contains(old, b.name) })
			most = max(most, len(all))
			for end := len(all); end > max(len(all)-keep, 0); end-- {
				var at int64
				for _, i := range series(all[:end]) {
					if b := all[i]; b.From != at || b.Epoch != all[end-1].Epoch {
						t.Fatalf("seed %d, day %d: %+v follows a backup that ends at %d", seed, day, b, at)
					}
					at = all[i].To
				}
				if at != all[end-1].To {
					t.Fatalf("seed %d, day %d: %+v can't be restored", seed, day, all[end-1])
				}
			}
		}
		if most > 3*keep {
			t.Errorf("seed %d: %d backups were kept to restore %d", seed, most, keep)
		}
	}
}

const s3Key = "strongroom:s3cret"

// startS3 starts a server with the bucket "backups". It checks the signatures of requests.
func startS3() (*httptest.Server, error) {
	disk := s3mem.New()
	id, secret, _ := strings.Cut(s3Key, ":")
	return httptest.NewServer(gofakes3.New(disk, gofakes3.WithV4Auth(map[string]string{id: secret})).Server()), disk.CreateBucket(context.Background(), "backups")
}

func TestStores(t *testing.T) {
	server, err := startS3()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	ctx, c := t.Context(), config.Defaults().Backup
	c.Endpoint, c.Region, c.KeyFile = server.URL, "eu-central-1", filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(c.KeyFile, []byte(s3Key), 0o600); err != nil {
		t.Fatal(err)
	}
	large := bytes.Repeat([]byte("0123456789abcdef"), 10_000)
	for _, address := range []string{t.TempDir(), "s3://backups", "s3://backups/main/"} {
		in, err := openStore(&c, address)
		if err != nil {
			t.Fatal(err)
		}
		has := func(want ...string) {
			t.Helper()
			if names, err := in.list(ctx); err != nil || !slices.Equal(names, want) {
				t.Errorf("%s has %q, %v; want %q", address, names, err, want)
			}
		}
		if err := errors.Join(in.put(ctx, "a", strings.NewReader("old")), in.put(ctx, "a", bytes.NewReader(large))); err != nil {
			t.Fatal(err)
		}
		cut := io.MultiReader(bytes.NewReader(large), iotest.ErrReader(errors.New("the power is gone")))
		if err := in.put(ctx, "b", cut); err == nil || !strings.Contains(err.Error(), "the power is gone") {
			t.Errorf("%s: a part of a file was taken: %v", address, err)
		}
		has("a")
		if err := in.rename(ctx, "a", "c"); err != nil {
			t.Error(err)
		}
		has("c")
		f, err := in.open(ctx, "c")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(f); err != nil || !bytes.Equal(got, large) {
			t.Errorf("%s: %d bytes come back, %v", address, len(got), err)
		}
		f.Close()
		if err := errors.Join(in.remove(ctx, "c"), in.remove(ctx, "c")); err != nil {
			t.Error(err)
		}
		has()
	}
}

// After a node was stolen, operators retire the version of the wrapping key that all backups so far need.
func TestABackupIsDueWhenItsKeyIsRetired(t *testing.T) {
	today := time.Date(2026, 7, 2, 0, 0, 0, 0, time.UTC)
	for _, x := range []struct {
		made           time.Time
		needs, cluster []uint32
		due            bool
	}{
		{today, []uint32{1}, []uint32{1, 2}, false},
		{today.Add(-time.Second), []uint32{1}, []uint32{1}, true},
		{today, []uint32{1, 2}, []uint32{2}, true},
		{today, []uint32{2}, []uint32{2}, false},
		{today, nil, []uint32{1}, false}, // of an earlier release
		{today, nil, []uint32{2}, true},
	} {
		if _, due := newestUsable([]storedBackup{{About: backup.About{Made: x.made, Keys: x.needs}}}, x.cluster, today); due != x.due {
			t.Errorf("%+v: due is %v", x, due)
		}
	}
}
