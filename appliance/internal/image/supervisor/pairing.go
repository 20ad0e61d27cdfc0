package supervisor

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/pairing"
	"strongroom.internal/hsm"
)

// pairingRun is a run of `strongroom pair`.
type pairingRun struct {
	*job
	withNewCode bool
	certificate string // the URL of the TPM's; empty: none
	retries     int    // how many runs in a row have failed before this one

	mu   sync.Mutex
	seen pairingView
}

// maxPairingRetries is small, because each run can cost a try of the TPM's PIN.
const maxPairingRetries = 2

// isDueForRetry lets a run heal that has met a slow TPM, without somebody at the console.
func (p *pairingRun) isDueForRetry(now time.Time) bool {
	canHeal := p.hasEnded() && p.err != nil && !errors.Is(p.err, errKeysOfOtherDisk) &&
		!errors.Is(p.err, hsm.ErrUnfit)
	return canHeal && p.retries < maxPairingRetries && now.Sub(p.endedAt) >= retryAfter
}

// showsExpiredCode reports whether nobody can use the code any more, as after a late step of the clock. A code that an
// operator has used in time keeps working.
func (p *pairingRun) showsExpiredCode(dir string, now time.Time) bool {
	shown := p.view()
	return shown.code != "" && !now.Before(shown.expires) && bootstrap.HasExpiredCode(dir, now)
}

// pairingView is what the command has printed.
type pairingView struct {
	code     string
	expires  time.Time
	keys     string // the hash that operators compare before they sign
	progress string
	warning  string // the latest, such as one about a TPM with little room
}

func isPaired() bool {
	return exists(filepath.Join(nodeDir, datadir.IdentityFile)) && !bootstrap.IsPairing(nodeDir)
}

func startPairing(withNewCode bool, certificate string) *pairingRun {
	p := &pairingRun{withNewCode: withNewCode, certificate: certificate}
	p.job = startJob(func(ctx context.Context) error {
		if !bootstrap.IsPairing(nodeDir) {
			p.takeLine("testing the TPM, which can take two minutes")
			if err := bootstrap.ProvideApprovalKey(config.Module{Kind: config.TPM, ApprovalKey: approvalKeyFile}); err != nil {
				return err
			}
			if err := p.runCommand(ctx, "config", "check"); err != nil {
				return err
			}
		}

		args := []string{"pair", fmt.Sprint("--new-code=", withNewCode)}
		if certificate != "" {
			if err := fetchSmallFile(ctx, certificate, tpmCertificateFile); err != nil {
				return fmt.Errorf("fetching the TPM's certificate: %w. Type code to try again, or tpm to change it", err)
			}
			args = append(args, "--tpm-certificate="+tpmCertificateFile)
		}
		return p.runCommand(ctx, args...)
	})
	return p
}

// retry keeps a code that was shown, because an operator may have it.
func (p *pairingRun) retry() *pairingRun {
	next := startPairing(p.withNewCode && p.view().code == "", p.certificate)
	next.retries = p.retries + 1
	return next
}

func (p *pairingRun) runCommand(ctx context.Context, args ...string) error {
	c := exec.CommandContext(ctx, "strongroom", args...)
	c.Cancel, c.WaitDelay = func() error { return c.Process.Signal(syscall.SIGTERM) }, 30*time.Second
	exit.AskForPINCodes(c)
	output, err := c.StdoutPipe()
	if err != nil {
		return err
	}
	c.Stderr = c.Stdout
	if err := c.Start(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		p.takeLine(lines.Text())
	}
	err = exit.FromChild(c.Wait())
	isBackupUnchecked := c.ProcessState.ExitCode() == exit.NotChecked // of config check; a node pairs without backups
	if err != nil && !isBackupUnchecked {
		return explainPairingFailure(err, p.view().progress)
	}
	return nil
}

var errKeysOfOtherDisk = errors.New("this TPM has the keys of a node on another disk. If that disk still works, boot it. " +
	"If it is lost, and operators have removed its node, type erase: that destroys those keys for good")

// explainPairingFailure says what to do, by the command's error and the last line that it has printed.
func explainPairingFailure(err error, lastLine string) error {
	if _, why, found := strings.Cut(lastLine, "--tpm-certificate: "); found {
		return fmt.Errorf("the TPM's certificate is refused: %s. To change it, type tpm", why)
	}
	if errors.Is(err, hsm.ErrAnotherPIN) { // each data partition has a PIN of its own
		return errKeysOfOtherDisk
	}
	if _, why, found := strings.Cut(lastLine, hsm.ErrUnfit.Error()+": "); found { // erase wouldn't help
		return fmt.Errorf("%w: %s. Type code to test it again", hsm.ErrUnfit, why)
	}

	return fmt.Errorf("pairing has stopped (%w): %s. Type code to try again. If this TPM has a node's keys, "+
		"boot that node's disk. As a last resort, which destroys those keys for good, type erase",
		err, strings.TrimSuffix(lastLine, "."))
}

// takeLine logs all but the code, which is a secret.
func (p *pairingRun) takeLine(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if codes, err := pairing.ParseCodes(line); err == nil && len(codes.Nodes) == 1 {
		p.seen.code, p.seen.expires = line, time.Unix(codes.Nodes[0].Expires, 0)
		return
	}
	line = strings.TrimPrefix(line, "strongroom: ")
	log.Print(line)
	if _, keys, found := strings.Cut(line, "has the keys SHA-256 "); found {
		p.seen.keys = keys
	}
	if warning, found := strings.CutPrefix(line, "warning: "); found {
		p.seen.warning = warning
		return
	}
	if strings.HasPrefix(line, " ") { // advice below an error, for a machine with a shell
		return
	}
	p.seen.progress = consoleWording.Replace(line)
}

// consoleWording replaces advice that needs a shell.
var consoleWording = strings.NewReplacer(". If this command stops, run it again", "", "Stop this command, and run it again", "Type code",
	"waiting for their", "waiting for")

func (p *pairingRun) view() pairingView {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seen
}
