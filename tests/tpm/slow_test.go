//go:build e2e

package tpm

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/api/client"
	"strongroom.internal/api/device"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/long"
	"strongroom.internal/tests/rig"
)

// slowCluster is a cluster on slow TPMs, with a front-end that has the client's default timeouts.
type slowCluster struct {
	*rig.Rack
	chips    []*rig.SlowTPM
	tenant   *rig.Tenant
	frontend *client.Client
}

type user struct {
	account string
	phone   rig.Device
}

// TestSlowTPMs runs a cluster's life on the slower timings of one maker. A long run takes all makers, and more users.
func TestSlowTPMs(t *testing.T) {
	t.Parallel()
	for _, speed := range swtpm.SlowSpeeds {
		if !long.Run() && speed.Chip != "AMD-slow" {
			continue
		}
		t.Run(speed.Chip, func(t *testing.T) {
			t.Parallel()
			c := newSlowCluster(t, speed)
			stopWatching := c.watchReadiness(t)

			var users []user
			for range long.Times(2, 10) {
				users = append(users, c.enrolTwoAtOnce(t)...)
			}
			for _, u := range users {
				verifyCode(t, c.frontend, u, 0)
			}

			c.rotateWithPausingSafe(t, speed)
			for _, u := range users[1:] {
				verifyCode(t, c.frontend, u, 1)
			}
			stopWatching()

			c.verifyWhileATPMHangs(t, users[0])
		})
	}
}

func newSlowCluster(t *testing.T, speed swtpm.Speed) *slowCluster {
	began, c := time.Now(), &slowCluster{}
	c.Rack, c.chips = rig.CreateOnSlowTPMs(t, speed)
	t.Logf("the creation took %v", time.Since(began).Round(time.Second))

	c.Heal(t)
	c.tenant = c.Tenant(t)
	c.frontend = c.newFrontend(t)
	return c
}

func (c *slowCluster) newFrontend(t *testing.T) *client.Client {
	tls, err := c.tenant.Frontend.TLS()
	rig.Check(t, err)
	config := client.Config{TLS: tls}
	for _, chassis := range c.Chassis {
		config.Nodes = append(config.Nodes, chassis.APIAddr())
	}

	frontend, err := client.New(config)
	rig.Check(t, err)
	t.Cleanup(frontend.Close)
	return frontend
}

// watchReadiness fails the test if a node is unready, or has ever given up its TPM, before stop is called.
func (c *slowCluster) watchReadiness(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var watchers sync.WaitGroup
	t.Cleanup(watchers.Wait)
	for _, chassis := range c.Chassis {
		watchers.Go(func() {
			for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
				if err := chassis.Ready(ctx); err != nil && ctx.Err() == nil {
					t.Errorf("%s is not ready: %v", chassis.ID(), err)
				}
			}
		})
	}

	return func() {
		cancel()
		watchers.Wait()
		for _, chassis := range c.Chassis {
			log, err := chassis.Logs()
			rig.Check(t, err)
			if line := regexp.MustCompile(`.*the module can't be used.*`).FindString(log); line != "" {
				t.Errorf("%s has logged: %s", chassis.ID(), line)
			}
		}
	}
}

func (c *slowCluster) enrolTwoAtOnce(t *testing.T) (users []user) {
	people := []rig.Person{c.tenant.Person(), c.tenant.Person()}
	var keys [2]*device.Key
	var answers [2]*wire.Answer
	var errs [2]error

	began := time.Now()
	var enrolments sync.WaitGroup
	for i, person := range people {
		keys[i], errs[i] = device.NewKey()
		rig.Check(t, errs[i])
		request := wire.NewCredential{Device: &wire.Device{
			PublicKey: keys[i].Public(), Name: "iPhone", Platform: "iOS", SystemVersion: "26.1",
		}}
		enrolments.Go(func() { answers[i], errs[i] = c.frontend.AddCredential(t.Context(), person.Account, request) })
	}
	enrolments.Wait()
	rig.Check(t, errors.Join(errs[:]...))
	t.Logf("two enrolments took %v", time.Since(began).Round(time.Millisecond))

	for i, person := range people {
		users = append(users, user{person.Account, person.Hold(keys[i], answers[i].Issued)})
	}
	return users
}

func verifyCode(t *testing.T, frontend *client.Client, u user, stepsAhead int) {
	t.Helper()
	code := wire.NewSecret(u.phone.Code(stepsAhead))
	answer, err := frontend.Verify(t.Context(), u.account, wire.Verification{Code: code})
	if err != nil || answer.Outcome != wire.Accepted {
		t.Fatalf("a correct code gives %+v, %v", answer, err)
	}
}

// rotateWithPausingSafe rotates the wrapping key with a slow safe, which also stalls for ten seconds at a signature.
func (c *slowCluster) rotateWithPausingSafe(t *testing.T, speed swtpm.Speed) {
	ctx, began := rig.Deadline(t, 15*rig.Patience), time.Now()
	rig.Check(t, c.RotateKey(ctx))

	var stall sync.Once
	rig.SlowDownTPM(t, c.Safe.ConfigFile(), speed).BeforeEachCommand(func(command tpm2.TPMCC) {
		if command == tpm2.TPMCCSign {
			stall.Do(func() { <-time.After(10 * time.Second) })
		}
	})
	said := c.holdCeremony(ctx, t)
	if !strings.Contains(said, "waiting for the TPM or HSM: no answer for 5s") {
		t.Errorf("the ceremony shows no progress while the safe stalls:\n%s", said)
	}

	status, err := c.Operator.GetCluster(ctx)
	rig.Check(t, err)
	if key := status.WrappingKey; key.Active != 2 || key.Next != 0 {
		t.Errorf("the wrapping key is %+v, after:\n%s", key, said)
	}
	t.Logf("the rotation took %v", time.Since(began).Round(time.Second))
}

// holdCeremony returns what the ceremony has printed.
func (c *slowCluster) holdCeremony(ctx context.Context, t *testing.T) string {
	passphrase, err := os.Open(c.Safe.SOPINFile())
	rig.Check(t, err)
	defer passphrase.Close()

	credentials := c.Rack.Rack.Operator().Dir
	ceremony := exec.CommandContext(ctx, rig.Binary(t), "ceremony", "--safe", c.Safe.ConfigFile(), "--yes",
		"--credentials", credentials, "--client-config", filepath.Join(credentials, "client.toml"))
	ceremony.Stdin = passphrase
	said, err := ceremony.CombinedOutput()
	if err != nil {
		t.Fatalf("the ceremony fails: %v\n%s", err, said)
	}
	return string(said)
}

// verifyWhileATPMHangs stops the TPM of the node that a front-end is connected to.
func (c *slowCluster) verifyWhileATPMHangs(t *testing.T, u user) {
	frontend := c.newFrontend(t)
	_, err := frontend.GetAccount(t.Context(), u.account)
	rig.Check(t, err)

	hang, endHang := context.WithCancel(t.Context())
	defer endHang()
	c.chips[0].BeforeEachCommand(func(tpm2.TPMCC) { <-hang.Done() })

	began := time.Now()
	verifyCode(t, frontend, u, 1)
	t.Logf("with a TPM that hangs, a code took %v", time.Since(began).Round(time.Millisecond))

	rig.Eventually(t, func(context.Context) error {
		if log, err := c.Chassis[0].Logs(); !strings.Contains(log, "it has not answered for") {
			return errors.Join(errors.New("the node hasn't given up its TPM"), err)
		}
		return nil
	})
	endHang()
	c.Heal(t)
}
