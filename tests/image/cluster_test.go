//go:build image

package image

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rclone/gofakes3"
	"github.com/rclone/gofakes3/s3mem"

	"strongroom.internal/tests/rig"
)

func TestThreeMachinesBecomeAClusterAndUpdateInTurn(t *testing.T) {
	s := newSite(t)
	s.buildImage(s.programs)
	machines := s.bootThreeMachines(s.serveBucket()...)
	var codes []string
	for _, m := range machines {
		codes = append(codes, m.awaitCode())
	}
	s.createCluster(codes, machines...)
	s.enrolKeyFob(machines[0].address(leasedHost) + ":7300")
	for _, m := range machines {
		s.expectCodeAccepted(m, leasedHost)
	}

	// The bucket comes late, so all three nodes sign its first backup.
	machines[0].typeLines("")
	machines[0].serial.await(`(?s)backups: .*does not exist`)
	rig.Check(t, s.bucket.CreateBucket(t.Context(), "backups"))
	maker := s.awaitBackup()
	other := machines[slices.IndexFunc(machines, func(m *machine) bool { return !strings.Contains(maker, m.name()) })]
	other.typeLines("verify")
	other.serial.await(`(?s)the backup is good.*state ([0-9a-f]{64}).*Press Enter`)
	other.typeLines("")

	s.updateInTurn(machines)
	for _, m := range machines {
		s.expectCodeAccepted(m, leasedHost)
		m.serial.expectNever(bucketSecret)
	}
	s.syslog.expectNever(bucketSecret)
	t.Log(s.do("alice", "strongroom cluster status"+patiently+" || test $? = 6"))
}

const bucketSecret = "secret-of-the-bucket"

// serveBucket starts an S3 server that checks signatures, and returns the credentials that name a bucket there. It creates none.
func (s *site) serveBucket() []string {
	s.bucket = s3mem.New()
	s3 := gofakes3.New(s.bucket, gofakes3.WithV4Auth(map[string]string{"strongroom": bucketSecret}))
	listener := s.listen("9000")
	go func() { _ = http.Serve(listener, s3.Server()) }()
	return []string{
		credential("strongroom.backup", "s3://backups/main"),
		credential("strongroom.backup-endpoint", "http://"+listener.Addr().String()),
		credential("strongroom.backup-region", "eu-central-1"),
		credential("strongroom.backup-key", "strongroom:"+bucketSecret),
	}
}

// awaitBackup returns the name of a backup, which ends with the node that has made it.
func (s *site) awaitBackup() (name string) {
	await(s.t, func() error {
		list, err := s.bucket.ListBucket(s.t.Context(), "backups", nil, gofakes3.ListBucketPage{})
		rig.Check(s.t, err)
		for _, object := range list.Contents {
			if strings.HasSuffix(object.Key, ".backup") {
				s.t.Logf("the bucket has %s, with %d bytes", object.Key, object.Size)
				name = object.Key
				return nil
			}
		}
		return fmt.Errorf("none of the bucket's %d objects is a backup", len(list.Contents))
	})
	return name
}

func (s *site) updateInTurn(machines []*machine) {
	version := s.buildImage(s.programs)
	s.shell("cp image/update/* web")
	s.doApproved(updateCommand(s.t, builtChecksums))
	updated := regexp.MustCompile(`Strongroom\s+\S+\s+image\s+` + version)
	for turn := range machines {
		await(s.t, func() error {
			booting, finished := 0, 0
			for _, m := range machines {
				if m.isBooting() {
					booting++
				} else if updated.MatchString(m.serial.all()) {
					finished++
				}
			}
			if booting > 1 {
				s.t.Fatalf("%d machines restart at once", booting)
			}
			if finished <= turn {
				return fmt.Errorf("%d machines are ready with image %s", finished, version)
			}
			return nil
		})
		s.t.Logf("%d of %d machines are ready with image %s", turn+1, len(machines), version)
	}
}
