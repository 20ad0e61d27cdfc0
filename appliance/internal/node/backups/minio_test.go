//go:build interop

package backups

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/cluster/engine"
	"strongroom.internal/cluster/node/nodetest"
	"strongroom.internal/hsm"
	"strongroom.internal/tests/rig"
	"strongroom.internal/tests/s3test"
)

func startMinIO(t *testing.T, hasObjectLock bool) *config.Backup {
	c := configureBucket(t, s3test.StartMinIO(t, hasObjectLock), s3test.KeyID+":"+s3test.Secret)
	c.To, c.Region = c.To+"/main", ""
	return c
}

func TestInteropMinIOMakesExpiresAndVerifiesBackups(t *testing.T) {
	for name, hasLock := range map[string]bool{"plain": false, "with Object Lock": true} {
		t.Run(name, func(t *testing.T) {
			c := startMinIO(t, hasLock)
			_, err := TryBucket(t.Context(), c)
			rig.Check(t, err)
			s := newSteppedSchedule(t, c)
			s.plantPartOfEarlierRelease(s.Node.NodeID)

			for range 3 {
				name := s.backUpNow()
				s.wantObjects(name)
				s.wantRestorable(name)

				if stamp, err := readStamp(t.Context(), s.bucket, name); err != nil || stamp != s.verified[name] {
					t.Errorf("the stamp has changed from %v to %v: %v", s.verified[name], stamp, err)
				}
			}
		})
	}
}

func TestInteropMinIOTakesSeveralParts(t *testing.T) {
	c := startMinIO(t, false)
	b, err := openStore(c, c.To)
	rig.Check(t, err)

	stamp, err := b.put(t.Context(), nameOfDay(1), io.MultiReader(
		bytes.NewReader(make([]byte, partSize)), strings.NewReader("the second part")))
	if err != nil || !strings.HasSuffix(stamp.etag, "-2") {
		t.Errorf("the stamp is %v: %v", stamp, err)
	}
}

// startSlowLink forwards connections to a server, whose answers share 10 Mbit/s. It cuts a connection at each of some byte counts.
func startSlowLink(t *testing.T, server string, cutAt ...int) (address string) {
	const chunk, bytesPerSecond = 12_500, 1_250_000
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Check(t, err)
	t.Cleanup(func() {
		if listener.Close(); len(cutAt) > 0 {
			t.Errorf("no connection was cut at the bytes %v", cutAt)
		}
	})

	var mu sync.Mutex
	sent, turns := 0, time.Tick(time.Second*chunk/bytesPerSecond)
	survives := func(size int) bool {
		mu.Lock()
		defer mu.Unlock()
		if sent += size; len(cutAt) > 0 && sent >= cutAt[0] {
			cutAt = cutAt[1:]
			return false
		}
		return true
	}
	forward := func(client net.Conn) {
		defer client.Close()
		upstream, err := net.Dial("tcp", server)
		if err != nil {
			return
		}
		defer upstream.Close()
		go func() { _, _ = io.Copy(upstream, client) }()

		for buffer := make([]byte, chunk); ; <-turns {
			n, err := upstream.Read(buffer)
			if _, gone := client.Write(buffer[:n]); err != nil || gone != nil || !survives(n) {
				return
			}
		}
	}

	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go forward(client)
		}
	}()
	return listener.Addr().String()
}

func TestInteropMinIORestoresAChainOverASlowLinkThatBreaks(t *testing.T) {
	c := startMinIO(t, false)
	n := nodetest.New(t)
	n.FillAccounts(t, "acme", 25_000)
	c.Every = time.Nanosecond
	s := steppedSchedule{Schedule: NewSchedule(*c, n.Node, hclog.NewNullLogger()), t: t}
	for i := range 4 {
		n.FillAccounts(t, fmt.Sprint("more", i), 300) // a backup without a new tile of the log is left out of the chain
		s.backUpNow()
	}

	c.Endpoint = "http://" + startSlowLink(t, strings.TrimPrefix(c.Endpoint, "http://"), 12<<20, 30<<20)
	chain, err := Find(t.Context(), c, []string{c.To})
	if err != nil || len(chain.Paths) != 4 {
		t.Fatalf("the chain is %+v: %v", chain, err)
	}
	restore := func(config engine.Config, files []engine.BackupFile) error {
		config.SnapshotMAC = nil // as in the engine of package nodetest
		return engine.RehearseRestore(config, files, func(_, _ []byte) bool { return false }, func(engine.Reader) error { return nil })
	}
	rig.Check(t, chain.Read(t.Context(), n.Node.Pool.(*hsm.Pool), engine.Config{}, t.Logf, restore))
}
