package safe

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/tpm"
)

// softwareTPM is a running swtpm that holds a safe. swtpm encrypts the state with AES-256, and authenticates it.
type softwareTPM struct {
	stateDir  string
	socketDir string      // only this user can enter it
	key       *hsm.Secret // the normalised state key
	process   *exec.Cmd
	ended     chan struct{}
	said      bytes.Buffer // may be read when it has ended
}

// socketEnv gives the socket of a running softwareTPM to the other processes of one command.
const socketEnv = "STRONGROOM_SAFE_SOCKET"

// errStateKey says that swtpm can't decrypt the state. It leaves the state as it is.
var errStateKey = errors.New("the state key doesn't open this safe. Type the key that was shown last, when this safe was made " +
	"or got new secrets. If it is right, the state is damaged: use a second safe, or a copy of the safe's folder")

// newStateKey returns 130 random bits, in groups that can be written down.
func newStateKey() string {
	var groups []string
	for text := rand.Text(); text != ""; text = text[min(5, len(text)):] {
		groups = append(groups, text[:min(5, len(text))])
	}
	return strings.Join(groups, "-")
}

// normaliseStateKey forgives separators, small letters, and digits for the letters that look like them.
func normaliseStateKey(typed []byte) *hsm.Secret {
	return hsm.NewSecret(bytes.Map(func(r rune) rune {
		if i := strings.IndexRune("018", r); i >= 0 {
			return rune("OIB"[i])
		}
		if r >= 'a' && r <= 'z' {
			return r - 'a' + 'A'
		}
		if r >= 'A' && r <= 'Z' || r >= '2' && r <= '9' {
			return r
		}
		return -1
	}, typed))
}

// startSoftwareTPM returns when the TPM answers, and its state is durable. In an empty folder, it makes a new state.
func startSoftwareTPM(ctx context.Context, stateDir string, typedKey []byte) (_ *softwareTPM, err error) {
	t, err := launchSoftwareTPM(stateDir, typedKey, false)
	if err != nil {
		return nil, err
	}
	if err := t.awaitAnswer(ctx); err != nil {
		t.endProcess()
		return nil, errors.Join(err, os.RemoveAll(t.socketDir))
	}
	if err := t.sync(); err != nil { // each start rewrites the state, and the command may now wait long for a person
		return nil, errors.Join(err, t.stop())
	}
	return t, nil
}

// launchSoftwareTPM starts the process. withControl has the TPM stay off, and the socket take swtpm's control commands.
func launchSoftwareTPM(stateDir string, typedKey []byte, withControl bool) (_ *softwareTPM, err error) {
	t := &softwareTPM{stateDir: stateDir, key: normaliseStateKey(typedKey), ended: make(chan struct{})}
	if len(t.key.Reveal()) == 0 {
		return nil, errStateKey
	}
	if t.socketDir, err = os.MkdirTemp("", "strongroom-safe-"); err != nil {
		return nil, err
	}

	mode := []string{"--server", "type=unixio,path=" + t.socket(), "--flags", "not-need-init,startup-clear"}
	if withControl {
		mode = []string{"--ctrl", "type=unixio,path=" + t.socket()}
	}
	if err := t.startProcess(mode); err != nil {
		t.key.Destroy()
		return nil, errors.Join(err, os.RemoveAll(t.socketDir))
	}
	return t, nil
}

func (t *softwareTPM) socket() string { return filepath.Join(t.socketDir, "tpm") }

func (t *softwareTPM) startProcess(mode []string) error {
	keyIn, keyOut, err := os.Pipe()
	if err != nil {
		return err
	}
	defer keyIn.Close()
	_, err = keyOut.Write(t.key.Reveal())
	if err = errors.Join(err, keyOut.Close()); err != nil {
		return err
	}
	// The state is in the working folder, because swtpm's options can't have a path with a comma.
	args := []string{"socket", "--tpm2", "--tpmstate", "dir=.,mode=0600", "--key", "pwdfd=3,mode=aes-256-cbc,kdf=pbkdf2"}
	t.process = exec.Command("swtpm", append(args, mode...)...)
	t.process.Dir, t.process.ExtraFiles, t.process.Stderr = t.stateDir, []*os.File{keyIn}, &t.said
	// Ctrl-C must not reach it before this process has finished with it.
	t.process.SysProcAttr = platform.EndWithParentOnly(syscall.SIGTERM)
	if err := t.process.Start(); errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("starting the safe: %w; a safe in software needs `apt-get install swtpm` or `dnf install swtpm`", err)
	} else if err != nil {
		return fmt.Errorf("starting the safe in %s: %w", t.stateDir, err)
	}
	go func() {
		defer close(t.ended)
		_ = t.process.Wait() // said has the reason
	}()
	return nil
}

// softwareStartTimeout bounds the start of swtpm, which reads its state from a slow stick.
const softwareStartTimeout = time.Minute

func (t *softwareTPM) awaitAnswer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, softwareStartTimeout)
	defer cancel()
	for tick := time.Tick(20 * time.Millisecond); ; {
		select {
		case <-t.ended:
			return t.explainEnd()
		case <-ctx.Done():
			return fmt.Errorf("starting the safe: %w", ctx.Err())
		case <-tick:
		}
		if probe, err := net.Dial("unix", t.socket()); err == nil { // it listens before it has read the state
			_ = probe.Close()
			if sendCommand(t.socket(), tpm2.GetRandom{BytesRequested: 1}) == nil {
				return nil
			}
		}
	}
}

func (t *softwareTPM) explainEnd() error {
	switch said := strings.TrimSpace(t.said.String()); {
	case strings.Contains(said, "HMAC failed") || strings.Contains(said, "GetDecryptedData"):
		return errStateKey
	case strings.Contains(said, "lock access"):
		return fmt.Errorf("the safe in %s is in use: end the other command first", filepath.Dir(t.stateDir))
	case strings.Contains(said, "Read-only file system"):
		return fmt.Errorf("the safe in %s is read-only. It writes to its folder whenever it runs: mount it for writing",
			filepath.Dir(t.stateDir))
	case strings.Contains(said, "Permission denied"):
		return fmt.Errorf("starting the safe: this user must be able to write to %s, and swtpm was denied that (%s). %s",
			t.stateDir, said, t.adviseOnAppArmor())
	default:
		return fmt.Errorf("starting the safe: swtpm has ended: %s. This user must be able to write to %s", said, t.stateDir)
	}
}

// adviseOnAppArmor gives the folder as AppArmor sees it: absolute, and without links.
func (t *softwareTPM) adviseOnAppArmor() string {
	dir := t.stateDir
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	return fmt.Sprintf("On Ubuntu, AppArmor also keeps swtpm out of /media and most other folders: add the line `\"%s/**\" rwk,` to "+
		"/etc/apparmor.d/local/usr.bin.swtpm, and run `sudo apparmor_parser -r /etc/apparmor.d/usr.bin.swtpm`", dir)
}

func sendCommand[Answer any](socket string, command tpm2.Command[Answer, *Answer]) error {
	link, err := tpm.Dial(socket)
	if err != nil {
		return err
	}
	_, err = command.Execute(link)
	return errors.Join(err, link.Close())
}

// sync makes the state durable, which swtpm doesn't. Call it before a new key leaves the safe. A nil TPM has nothing to do.
func (t *softwareTPM) sync() error {
	if t == nil {
		return nil
	}
	return durable.SyncTree(t.stateDir)
}

// stop shuts the TPM down in order. A nil TPM has nothing to do.
func (t *softwareTPM) stop() error {
	if t == nil {
		return nil
	}
	err := sendCommand(t.socket(), tpm2.Shutdown{ShutdownType: tpm2.TPMSUClear})
	t.endProcess()
	return errors.Join(err, t.sync(), os.RemoveAll(t.socketDir))
}

func (t *softwareTPM) endProcess() {
	_ = t.process.Process.Signal(syscall.SIGTERM) // it may have ended by itself
	<-t.ended
	t.key.Destroy()
}
