//go:build e2e

package provision_test

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/rclone/gofakes3"
	"github.com/rclone/gofakes3/s3mem"

	"strongroom.internal/tests/rig"
)

const bucketSecret = "the-secret-of-the-bucket"

// startBucket returns the section [backup] for a new bucket. Its address has credentials, which must never be shown.
func startBucket(t *testing.T) string {
	disk := s3mem.New()
	rig.Check(t, disk.CreateBucket(t.Context(), "backups"))
	keys := gofakes3.WithV4Auth(map[string]string{"strongroom": bucketSecret})
	store := httptest.NewServer(gofakes3.New(disk, keys).Server())
	t.Cleanup(store.Close)

	endpoint := strings.Replace(store.URL, "://", "://id:"+bucketSecret+"@", 1)
	return fmt.Sprintf("[backup]\nto = \"s3://backups/main\"\nendpoint = %q\nregion = \"here\"\nkey_file = %q",
		endpoint, rig.Write(t, t.TempDir()+"/key", "strongroom:"+bucketSecret+"\n"))
}

// configure gives a server a section [backup], and a name in api.names.
func (s *server) configure(backup, name string) {
	s.writeConfig(backup)
	config, err := os.ReadFile(s.home + "/node.toml")
	rig.Check(s.t, err)
	names := fmt.Sprintf("[api]\nnames = [%q]\n", name)
	rig.Write(s.t, s.home+"/node.toml", strings.Replace(string(config), "[api]\n", names, 1))
}

func (s *server) backUpToOwnDisk() string { return fmt.Sprintf("[backup]\nto = %q", s.home) }

// awaitStatusText returns alice's status as soon as it matches a pattern.
func (x *team) awaitStatusText(pattern string) (said string) {
	x.t.Helper()
	rig.Eventually(x.t, func(context.Context) error {
		status := x.alice.run("", "cluster", "status")
		status.exitCode()
		if said = status.said(); !regexp.MustCompile(pattern).MatchString(said) {
			return errors.New(said)
		}
		return nil
	})
	return said
}

func (x *team) backUpAndDrill(file string) {
	x.alice.run("", "backup", "make", file).succeeds()
	x.alice.run(x.safeAnswers(), "backup", "verify", file, "--safe", "safe").succeeds()
}

func TestAdmissionAndStatusMentionOtherSettings(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tokens)
	x.buyServers("n1")
	x.servers[0].configure(startBucket(t), "api.example")
	x.pairServers()
	x.createCluster()

	next := newServer(t, tokens, "n2")
	next.configure(next.backUpToOwnDisk(), "n2.example")
	admit := x.alice.run("", "node", "admit", next.pair(), "--yes")
	said := admit.succeeds()
	wantMatch(t, said, `node n2 writes backups to .* on its own disk, but node n1 writes backups to "s3://backups/main"`)
	wantMatch(t, said, `api.names of node n2 lacks \["api.example"\]`)

	id := regexp.MustCompile(`proposal approve (\w+)`).FindStringSubmatch(said)[1]
	x.bob.run("", "proposal", "approve", "--yes", id).succeeds()
	x.holdCeremony()
	said += x.awaitStatusText(`warning: node n2: it writes backups to .* on its own disk, but node n1`)
	if strings.Contains(said, bucketSecret) {
		t.Errorf("the bucket's secret is shown:\n%s", said)
	}
}

func TestProofEndsWhenTheLastNodeWithABucketIsRemoved(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tokens)
	x.buyServers("n1", "n2", "n3")
	for _, s := range x.servers {
		s.writeConfig(s.backUpToOwnDisk())
	}
	withBucket := x.servers[2]
	withBucket.writeConfig(startBucket(t))
	x.pairServers()
	x.createCluster()
	x.awaitStatusText(`recovery: if all nodes were lost now, the changes since`)
	x.alice.run(x.safeAnswers(), "backup", "verify", "--safe", "safe", "--nodes", withBucket.api).succeeds()
	x.awaitStatusText("recovery: proved")

	withBucket.halt()
	x.awaitStatusText(`(?s)warning: node n3: .*recovery: proved`)

	x.approve(x.bob, "node", "remove", withBucket.id)
	x.awaitStatusText("recovery: not proved, because a node wrote its backups off the nodes at the last drill")

	rig.Shell(t, x.alice.home, "mkdir copy; cp "+x.servers[0].home+"/*.backup copy")
	x.alice.run(x.safeAnswers(), "backup", "verify", "copy", "--safe", "safe").succeeds()
	x.awaitStatusText("recovery: proved")
}

func TestRecoveryIsProvedOnlyByTheBackupPlace(t *testing.T) {
	t.Parallel()
	x := newTeam(t, tokens)
	x.buyServers("n1")
	n1 := x.servers[0]
	n1.writeConfig(n1.backUpToOwnDisk())
	x.pairServers()
	x.createCluster()
	drillBackupPlace := func() { x.alice.run(x.safeAnswers(), "backup", "verify", "--safe", "safe").succeeds() }

	x.backUpAndDrill("monday.backup")
	x.wantVerdict("not proved", "made by hand")
	drillBackupPlace()
	x.wantVerdict("not proved", "is on a node")

	n1.halt()
	n1.writeConfig(startBucket(t))
	powerOn(n1)
	x.awaitStatusText("recovery: not proved.*reads the backup place")
	drillBackupPlace()
	x.wantVerdict("proved", "")
	x.backUpAndDrill("tuesday.backup")
	x.wantVerdict("proved", "")
}
