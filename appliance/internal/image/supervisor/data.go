package supervisor

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/go-tpm/tpm2/transport"
	"golang.org/x/sys/unix"

	"strongroom.internal/api/typed"
	"strongroom.internal/appliance/internal/image/initrd"
	"strongroom.internal/hsm/boot"
	"strongroom.internal/hsm/tpm"
)

const (
	dataName   = "data"
	dataDevice = "/dev/mapper/" + dataName
	dataDir    = "/data"
	nodeDir    = "/var/lib/strongroom"
	pinFile    = dataDir + "/pin"
	tpmDevice  = "/dev/tpmrm0"
	imageKey   = "/run/systemd/tpm2-pcr-public-key.pem"

	// phaseMark exists once this boot has measured its phase, which must happen only once.
	phaseMark = "/run/strongroom-image/phase"

	// A TPM can appear late, and be busy with its self-test. Nobody is there to restart the machine after a power cut.
	tpmTimeout  = time.Minute
	unlockTries = 3
	unlockPause = 3 * time.Second

	// erasedMark takes the place of the LUKS header. Only with it is the partition made anew, so no fault erases a node.
	erasedMark     = "Strongroom: erased"
	luksHeaderSize = 16 << 20
)

const (
	secureBootPCR  = 7
	kernelImagePCR = 11
	additionsPCR   = 12 // options, add-ons and credentials that were given to the kernel image
	extensionsPCR  = 13 // system extensions, which the image ignores
)

func isExtended(register []byte) bool {
	return slices.ContainsFunc(register, func(b byte) bool { return b != 0 })
}

// dataPartition is what this boot has found out while opening the data.
type dataPartition struct {
	triedAt      time.Time
	wasRecovered bool // a recovery key has opened it

	// These failures don't keep the node from serving.
	growthErr, sealingErr error
}

// open unlocks and mounts the data partition. At the first boot, it creates it. It can be called again after a failure.
func (d *dataPartition) open() error {
	if exists(nodeDir) { // this program was started again
		return nil
	}
	for start := time.Now(); d.triedAt.IsZero() && !exists(tpmDevice) && time.Since(start) < tpmTimeout; {
		time.Sleep(time.Second)
	}
	defer func() { d.triedAt = time.Now() }()

	chip, err := dialForUnlocking()
	if err != nil {
		return err
	}
	defer chip.Close()
	if !exists(dataDevice) {
		if err := d.unlock(chip); err != nil {
			return err
		}
	}

	// After this measurement, the TPM opens no slot. So a forged partition can't be used to open the real one.
	if err := boot.Measure(chip, additionsPCR, []byte("strongroom data")); err != nil {
		return passingError{err}
	}
	if err := mountData(); err != nil {
		return err
	}
	d.growthErr = errors.Join(d.growthErr, growFileSystem())
	return nil
}

// dialForUnlocking returns the TPM only with Secure Boot on. For a recovery key, the TPM itself can't require that.
func dialForUnlocking() (transport.TPMCloser, error) {
	if !strings.HasSuffix(readOrEmpty("/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"), "\x01") {
		return nil, errNoSecureBoot
	}
	chip, err := tpm.Dial(tpmDevice)
	if err != nil {
		return nil, passingError{fmt.Errorf("%w. Turn the TPM 2.0 on in the firmware's menu", err)}
	}
	return chip, nil
}

// enterPhase brings the registers to the values that the build has signed.
func enterPhase(chip transport.TPM) error {
	registers, err := boot.Read(chip)
	switch {
	case err != nil:
		return passingError{err}
	case isExtended(registers[additionsPCR]):
		return errAdditions
	case exists(phaseMark):
		return nil
	}

	if err := boot.Measure(chip, kernelImagePCR, []byte("sysinit")); err != nil {
		return passingError{err}
	}
	_, err = writeIfChanged(phaseMark, "")
	return err
}

func (d *dataPartition) unlock(chip transport.TPM) error {
	if err := enterPhase(chip); err != nil {
		return err
	}
	if device := findDataPartition(); device != "" && !isErased(device) {
		d.growthErr = growPartition(device)
	} else if err := createData(chip); err != nil {
		return fmt.Errorf("creating the data partition needs a disk of 8 GiB, and a TPM without an owner password: %w", err)
	}

	for try := 1; ; try++ {
		err := d.unlockWithTPM(chip)
		if !isPassing(err) || try == unlockTries {
			return err
		}
		time.Sleep(unlockPause)
	}
}

// unlockWithTPM tries each slot that needs no recovery key. There are two if a power cut has interrupted sealAgain.
func (d *dataPartition) unlockWithTPM(chip transport.TPM) error {
	v := volume(findDataPartition())
	slots, err := v.listSlots()
	if err != nil {
		return passingError{fmt.Errorf("the partition's header can't be read (%w). Check the disk. %s", err, lastWay)}
	}

	cause := errors.New("the partition's header has lost the TPM's key slot. Type recover. " + lastWay)
	for _, slot := range slots {
		if !slot.isForBoot() {
			continue
		}
		if err := v.open(slot, nil); err != nil {
			if !isPassing(cause) {
				cause = explainRefusal(chip, slot, err)
			}
			continue
		}

		if isFit, err := isFitStorageKey(chip, slot.storageHandle()); err == nil && !isFit { // release 1.8 has adopted any
			d.sealingErr = v.sealAgain(chip, slot)
		} else if slices.ContainsFunc(slots, slot.supersedes) {
			d.sealingErr = v.wipeSlots(slot.supersedes)
		}
		return nil
	}
	return addAdvice(cause, slices.ContainsFunc(slots, keySlot.isForRecovery))
}

// unlockWithKey opens the volume with its recovery key, and seals it to this boot.
func (d *dataPartition) unlockWithKey(slot keySlot, key typed.RecoveryKey) error {
	if exists(dataDevice) {
		return errNeedsNoKey
	}
	chip, err := dialForUnlocking()
	if err != nil {
		return err
	}
	defer chip.Close()

	v := volume(findDataPartition())
	slots, err := v.listSlots()
	if err := errors.Join(err, enterPhase(chip)); err != nil {
		return err
	}
	if err := v.open(slot, key.Reveal()); err != nil {
		return fmt.Errorf("the recovery key is right, but the data stays locked: %w", explainRefusal(chip, slot, err))
	}

	log.Print("the data partition was opened with its recovery key")
	d.wasRecovered, d.sealingErr = true, v.sealAgain(chip, findSlot(slots, keySlot.isForBoot))
	return nil
}

// sealAgain replaces the slot that opens the volume at each boot. The old one goes only after the new one has worked.
func (v volume) sealAgain(chip transport.TPM, old keySlot) error {
	var slot keySlot
	storageKey, err := provideStorageKey(chip)
	if err == nil {
		slot, err = v.addSlot(sealing{storageKey: storageKey, replaces: old})
	}
	if err == nil {
		err = v.trySlot(slot)
	}
	if err != nil {
		return fmt.Errorf("the data isn't sealed again to the TPM, so a restart may lock it: %w", err)
	}

	log.Print("the data partition is sealed again")
	return v.wipeSlots(slot.supersedes)
}

// findDataPartition goes by the number, because the kernel learns the label of a new partition only at the next boot.
func findDataPartition() string { return initrd.FindPartition(initrd.BootDisk, "PARTN=4") }

func createData(chip transport.TPM) error {
	storageKey, err := provideStorageKey(chip)
	if err := errors.Join(err, run("modprobe", "-a", "loop", "dm-crypt")); err != nil {
		return err
	}
	return runRepart(append(sealing{storageKey: storageKey}.listFlags(), "--factory-reset=yes")...)
}

// runRepart brings the booted disk to the layout in the image's repart.d.
func runRepart(flags ...string) error {
	disk, err := os.Readlink(initrd.BootDisk)
	if err != nil {
		return err
	}
	args := []string{"--dry-run=no", "--discard=no", "--seed=random", "/dev/" + filepath.Base(disk)}
	return run("systemd-repart", append(args, flags...)...)
}

func mountData() error {
	key, err := readVolumeKey() // for its check of the cipher
	if clear(key); err != nil {
		return err
	}

	const corrected = 1
	var exit *exec.ExitError
	if err := run("e2fsck", "-p", dataDevice); err != nil && (!errors.As(err, &exit) || exit.ExitCode() != corrected) {
		return fmt.Errorf("its file system is damaged. Check the disk, and restart. %s. (%w)", lastWay, err)
	}
	if err := mountForData(dataDevice, dataDir, "ext4"); err != nil {
		return err
	}
	if _, err := os.Lstat(pinFile); errors.Is(err, os.ErrNotExist) {
		if err := writeSecret(pinFile, moduleUID, rand.Text()); err != nil {
			return err
		}
	}
	return errors.Join(
		os.Chown(pinFile, moduleUID, -1), // a power cut may have come before the first time
		bindStateDirectory("/var/lib/strongroom-module", moduleUID),
		bindStateDirectory(nodeDir, nodeUID),
	)
}

func bindStateDirectory(path string, owner int) error {
	stored := filepath.Join(dataDir, filepath.Base(path))
	if err := errors.Join(os.MkdirAll(stored, 0o700), os.Chown(stored, owner, nodeUID), os.MkdirAll(path, 0o755)); err != nil {
		return err
	}
	return unix.Mount(stored, path, "", unix.MS_BIND, "")
}

func isErased(device string) bool {
	f, err := os.Open(device)
	if err != nil {
		return false
	}
	defer f.Close()
	start := make([]byte, len(erasedMark))
	_, err = io.ReadFull(f, start)
	return err == nil && string(start) == erasedMark
}

// describeErasure says what eraseData would destroy on a machine with these disks.
func describeErasure(disks []initrd.Disk) string {
	text := "This destroys, for good:\n" +
		"- the node's data and settings on this disk. No recovery key brings them back.\n" +
		"- all that this TPM has at 0x81530000-0x81540003 and 0x01530000-0x015300FF,\n" +
		"  whoever made it: the keys of any node or safe that has used this TPM.\n"
	for _, disk := range disks {
		if disk.HasData && !disk.IsBooted() {
			text += fmt.Sprintf("- so also the keys of a node that has booted here from ANOTHER DISK:\n  %s\n", disk)
		}
	}
	return text + "If most nodes of a cluster are erased, only a restore from a backup is left."
}

// eraseData destroys the node's keys in the TPM, and the key of the data partition. It does each, also if the other fails.
func eraseData() error {
	err := tpm.Erase(tpmDevice)
	if err != nil {
		err = fmt.Errorf("%w. Clear the TPM in the firmware's menu, which also destroys other systems' disk keys", err)
	}
	if device := findDataPartition(); device != "" {
		err = errors.Join(err, overwriteHeader(device))
	}
	return err
}

func overwriteHeader(device string) error {
	f, err := os.OpenFile(device, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	header := make([]byte, luksHeaderSize)
	copy(header, erasedMark)
	_, err = f.Write(header)
	return errors.Join(err, f.Sync(), f.Close())
}
