package firmware

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/hsm/boot"
)

// Board is a chassis that has just got power.
type Board struct {
	TPM    transport.TPM
	Slots  []Image
	Vendor *rsa.PublicKey
	// Unchecked: the owner has turned off the check of signatures. Then any image boots, and the boot registers show that.
	Unchecked bool
}

// Boot takes the newest image that may boot, and measures it. From then on, no older image boots. log is what was
// measured, as the TCG specifies it. refused says why newer images were not taken.
func (b Board) Boot() (i Image, log []byte, refused, err error) {
	i, number, refused, err := b.chooseImage()
	if err != nil {
		return "", nil, nil, err
	}
	events, err := i.bootEvents(!b.Unchecked)
	for _, e := range events {
		if err == nil {
			err = boot.Measure(b.TPM, e.register, e.what)
		}
	}
	if err == nil && !b.Unchecked {
		err = b.raiseMinimumVersion(number)
	}
	return i, encodeEventLog(events), refused, errors.Join(err, b.lockPlatformHierarchy())
}

// chooseImage returns the newest image that may boot, and why newer ones were refused.
func (b Board) chooseImage() (i Image, number uint64, refused, err error) {
	oldest, err := b.readMinimumVersion()
	if err != nil {
		return "", 0, nil, err
	}
	slices.SortStableFunc(b.Slots, func(one, other Image) int {
		v, _ := one.Version()
		w, _ := other.Version()
		return cmp.Compare(w, v)
	})
	for _, i := range b.Slots {
		number, err := i.Version()
		if err == nil && !b.Unchecked {
			err = i.verifySignature(number, b.Vendor)
		}
		if err == nil && !b.Unchecked && number < oldest {
			err = fmt.Errorf("it has version %d, and version %d has run here", number, oldest)
		}
		if err == nil {
			return i, number, refused, nil
		}
		refused = errors.Join(refused, fmt.Errorf("the image in %s is refused: %w", i, err))
	}
	return "", 0, nil, fmt.Errorf("no image boots: %w", refused)
}

// versionCounterIndex is an NV index that counts up to the newest version that has run. It survives TPM2_Clear, and can't go
// back: a new counter begins above all that were ever in this TPM.
const versionCounterIndex tpm2.TPMHandle = 0x01400000

var platform = tpm2.AuthHandle{Handle: tpm2.TPMRHPlatform, Auth: tpm2.PasswordAuth(nil)}

// readMinimumVersion returns the oldest version that may boot.
func (b Board) readMinimumVersion() (uint64, error) {
	index, err := tpm2.NVReadPublic{NVIndex: versionCounterIndex}.Execute(b.TPM)
	if errors.Is(err, tpm2.TPMRCHandle) { // nothing has run here yet
		return 0, nil
	}
	var read *tpm2.NVReadResponse
	if err == nil {
		read, err = tpm2.NVRead{
			AuthHandle: platform, NVIndex: tpm2.NamedHandle{Handle: versionCounterIndex, Name: index.NVName}, Size: 8,
		}.Execute(b.TPM)
	}
	if errors.Is(err, tpm2.TPMRCNVUninitialized) { // the power was cut while it was made
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("reading the counter of versions: %w", err)
	}
	return binary.BigEndian.Uint64(read.Data.Buffer), nil
}

// raiseMinimumVersion counts up to a version.
func (b Board) raiseMinimumVersion(version uint64) error {
	now, err := b.readMinimumVersion()
	if err == nil && now == 0 {
		_, err = tpm2.NVDefineSpace{AuthHandle: platform, PublicInfo: tpm2.New2B(tpm2.TPMSNVPublic{
			NVIndex: versionCounterIndex, NameAlg: tpm2.TPMAlgSHA256, DataSize: 8,
			Attributes: tpm2.TPMANV{
				NT: tpm2.TPMNTCounter, PPWrite: true, PPRead: true, PlatformCreate: true, NoDA: true,
			},
		})}.Execute(b.TPM)
		if errors.Is(err, tpm2.TPMRCNVDefined) {
			err = nil
		}
	}
	for ; err == nil && now < version; now++ {
		var index *tpm2.NVReadPublicResponse // its name changes when it is written
		if index, err = (tpm2.NVReadPublic{NVIndex: versionCounterIndex}).Execute(b.TPM); err == nil {
			_, err = tpm2.NVIncrement{
				AuthHandle: platform, NVIndex: tpm2.NamedHandle{Handle: versionCounterIndex, Name: index.NVName},
			}.Execute(b.TPM)
		}
	}
	if err != nil {
		return fmt.Errorf("raising the counter of versions: %w", err)
	}
	return nil
}

// lockPlatformHierarchy keeps what runs next from using the firmware's rights. They are back after the next power-up.
func (b Board) lockPlatformHierarchy() error {
	secret := make([]byte, sha256.Size)
	_, _ = rand.Read(secret)
	_, err := tpm2.HierarchyChangeAuth{AuthHandle: platform, NewAuth: tpm2.TPM2BAuth{Buffer: secret}}.Execute(b.TPM)
	if err != nil {
		return fmt.Errorf("locking the TPM's platform hierarchy: %w", err)
	}
	return nil
}

// Clear destroys all keys in a TPM that has just been started, as a switch does when somebody opens the chassis.
func Clear(t transport.TPM) error {
	if _, err := (tpm2.Clear{AuthHandle: platform}).Execute(t); err != nil {
		return fmt.Errorf("clearing a TPM: %w", err)
	}
	return nil
}
