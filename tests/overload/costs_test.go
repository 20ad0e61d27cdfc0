//go:build e2e

package overload

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// expectCommands repeats a request until the chips get exactly so many commands during it. A node's own work can add
// some, so the lowest count is the request's. Signatures aren't counted, because the log is signed after each request.
func (s *site) expectCommands(t *testing.T, want []tpm2.TPMCC, prepare func() (request func())) {
	t.Helper()
	var count atomic.Int64
	isCounted := func(command tpm2.TPMCC) bool { return command != tpm2.TPMCCSign }
	for _, chip := range s.chips {
		chip.BeforeEachCommand(func(command tpm2.TPMCC) {
			if isCounted(command) {
				count.Add(1)
			}
		})
	}

	wanted := int64(0)
	for _, command := range want {
		if isCounted(command) {
			wanted++
		}
	}
	rig.Eventually(t, func(context.Context) error {
		request := prepare()
		count.Store(0)
		request()
		if got := count.Load(); got < wanted {
			t.Fatalf("it takes %d commands, and the manual counts %d", got, wanted)
		} else if got > wanted {
			return fmt.Errorf("it takes %d commands, want %d", got, wanted)
		}
		return nil
	})
}

func expectOutcome(t *testing.T, want string, answer *wire.Answer) {
	t.Helper()
	if answer.Outcome != want {
		t.Fatalf("the outcome is %s, want %s", answer.Outcome, want)
	}
}

// TestSignInsCostWhatTheManualCounts has the sign-ins that begin at a portal or send notices.
func TestVerificationsCostWhatTheEstimatesCount(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	newOwner := func() (rig.Person, *user) {
		p := s.tenant.Person()
		u := newUser(p.Account)
		p.Add(0, u.describeToken())
		return p, u
	}

	for kind, prepare := range map[string]func() func(){
		"password_and_code": func() func() {
			p, u := newOwner()
			proof := wire.Verification{PasswordAndCode: wire.NewSecret("secret" + u.readCode())}
			return func() { expectOutcome(t, wire.Done, p.Verify(0, proof)) }
		},
		"app_password": func() func() {
			p, u := newOwner()
			p = p.ProvedWithCode(u.readCode())
			proof := wire.Verification{AppPassword: p.Add(0, wire.NewCredential{AppPassword: &wire.AppPassword{}}).Issued.Password}
			return func() { expectOutcome(t, wire.Accepted, p.Verify(0, proof)) }
		},
	} {
		t.Run(kind, func(t *testing.T) { s.expectCommands(t, swtpm.SignInCommands[kind], prepare) })
	}

	t.Run("new backup codes", func(t *testing.T) {
		const loadTenMACsTestAndUnload = 13
		s.expectCommands(t, make([]tpm2.TPMCC, loadTenMACsTestAndUnload), func() func() {
			p := s.tenant.Person()
			p = p.Proved(p.Device())
			return func() { p.Add(0, wire.NewCredential{BackupCodes: true}) }
		})
	})
}

// The check takes longer than one try. The client has its default limits, and the user's front-end repeats the request.
func TestLastOfManyAuthenticatorsIsAccepted(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.tenant.Policy(func(p *wire.Policy) { p.MaxCredentials = 25 })
	frontend := s.newClient(s.tenant.Frontend, s.Chassis)

	for chip, count := range map[string]int{"Infineon": 20, "Infineon-slow": 5} {
		t.Run(chip, func(t *testing.T) {
			s.setSpeed(swtpm.Speed{})
			p := s.tenant.Person()
			var seeds []string
			for range count {
				seeds = append(seeds, p.Import())
			}
			s.setSpeed(rig.FindSpeed(t, chip))

			// Whichever end the node begins at, one of these is compared last.
			for _, seed := range []string{seeds[0], seeds[count-1]} {
				code, key := wire.NewSecret(rig.Oathtool(t, seed, "--totp")), rand.Text()
				tries := 0
				rig.Eventually(t, func(context.Context) error {
					tries++
					ctx := client.WithIdempotencyKey(t.Context(), key)
					answer, err := frontend.Verify(ctx, p.Account, wire.Verification{Code: code})
					if err == nil {
						expectOutcome(t, wire.Accepted, answer)
					}
					return err
				})
				t.Logf("accepted in call %d", tries)
			}
		})
	}
}

func TestBackupCodesAreMadeOnASlowTPM(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	frontend, p := s.newClient(s.tenant.Frontend, s.Chassis), s.tenant.Person()
	p = p.Proved(p.Device())
	s.setSpeed(rig.FindSpeed(t, "STMicro-slow"))

	rig.Eventually(t, func(context.Context) error {
		answer, err := frontend.AddCredential(p.Context(), p.Account, wire.NewCredential{BackupCodes: true})
		if err == nil && answer.Issued.BackupCodes.IsZero() {
			return errors.New("the answer with the codes was lost")
		}
		return err
	})
}
