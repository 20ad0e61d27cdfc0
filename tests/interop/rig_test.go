//go:build interop

// Package interop has other vendors' programs judge the key-usage log and RADIUS. Tessera's fsck checks the whole log,
// and litewitness is a C2SP tlog-witness: both are built from source with the tools' module. FreeRADIUS comes from
// Debian, as do the PKCS#11 modules that are tried.
package interop

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// judges is the rack that the tests share, and the programs that judge its log.
type judges struct {
	*rig.Rack
	fsck string
}

func TestMain(m *testing.M) {
	os.Exit(rig.Main(m, func() error {
		dir, _ := programs()
		return os.RemoveAll(dir)
	}))
}

// programs builds them once, in a folder of their own.
var programs = sync.OnceValues(func() (dir string, err error) {
	if dir, err = os.MkdirTemp("", "strongroom-interop-"); err != nil {
		return dir, err
	}
	build := exec.Command("go", "build", "-modfile=tests/tools/go.mod", "-o", dir+"/",
		"github.com/transparency-dev/tessera/cmd/fsck", "filippo.io/torchwood/cmd/litewitness")
	build.Dir = "../.."
	if out, err := build.CombinedOutput(); err != nil {
		return dir, fmt.Errorf("building the judges: %w: %s", err, out)
	}
	return dir, nil
})

func power(t *testing.T) *judges {
	t.Helper()
	dir, err := programs()
	rig.Check(t, err)
	return &judges{rig.Power(t), filepath.Join(dir, "fsck")}
}

// load makes accounts and sends n verifications for them, a few of them right. It calls at after each answer with the
// number of answers so far.
func (r *judges) load(t *testing.T, n int, at func(done int)) {
	t.Helper()
	const each = 20 // below an account's budget
	frontend := r.Tenant(t).Client(t)
	accounts := (n + each - 1) / each
	seeds := make([][]byte, accounts)
	name := func(i int) string { return fmt.Sprintf("%s-%d", t.Name(), i) }
	var group errgroup.Group
	group.SetLimit(32)
	for i := range accounts {
		group.Go(func() error {
			seeds[i] = make([]byte, 20)
			_, _ = rand.Read(seeds[i])
			if _, err := frontend.PutAccount(t.Context(), name(i), wire.NewAccount{}); err != nil {
				return err
			}
			uri := "otpauth://totp/i:a?issuer=i&secret=" + base32.StdEncoding.EncodeToString(seeds[i])
			_, err := frontend.AddCredential(t.Context(), name(i), wire.NewCredential{
				Authenticator: &wire.Authenticator{URI: wire.NewSecret(uri)},
			})
			return err
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	outcomes := map[string]int{}
	done := 0
	for k := range n {
		group.Go(func() error {
			i := k % accounts
			code := fmt.Sprintf("%06d", k%1_000_000)
			if k/accounts == each/2 {
				code = codeAt(seeds[i], time.Now())
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // elections under way
			defer cancel()
			v, err := frontend.Verify(ctx, name(i), wire.Verification{Code: wire.NewSecret(code)})
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			outcomes[v.Outcome]++
			done++
			at(done)
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d verifications: %v", n, outcomes)
	if outcomes["accepted"] == 0 || outcomes["wrong"] == 0 {
		t.Fatalf("outcomes %v: want right and wrong ones", outcomes)
	}
}

func codeAt(seed []byte, at time.Time) string {
	mac := hmac.New(sha1.New, seed)
	_ = binary.Write(mac, binary.BigEndian, at.Unix()/30)
	sum := mac.Sum(nil)
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[sum[19]&15:])&0x7fffffff%1_000_000)
}

// signed waits until the newest checkpoint has the whole log, and returns its tree.
func (r *judges) signed(t *testing.T) (tree wire.LogTree) {
	t.Helper()
	rig.Eventually(t, func(context.Context) error {
		log, err := r.Operator.GetLog(t.Context())
		if err != nil {
			return err
		}
		tree = log.Trees[len(log.Trees)-1]
		if tree.Size == 0 || tree.Signed != tree.Size {
			return fmt.Errorf("%d of %d entries", tree.Signed, tree.Size)
		}
		return nil
	})
	return tree
}

// verifications is how many there are to be; STRONGROOM_INTEROP says so.
func verifications(t *testing.T) int {
	t.Helper()
	text := os.Getenv("STRONGROOM_INTEROP")
	if text == "" {
		return 3000
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1000 {
		t.Fatalf("STRONGROOM_INTEROP=%s: want a number of at least 1000", text)
	}
	return n
}
