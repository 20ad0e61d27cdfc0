package tpm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

const (
	// neededKeys is how many persistent keys a node needs: the binding, identity, log and transport keys, and two
	// versions of the wrapping key. A safe has no log key, and up to three versions.
	neededKeys = 6
	// neededIndexes is how many NV indexes a node uses at most: the counter, the records of the days that it keeps, and
	// the record of the next day.
	neededIndexes = 1 + daysKept + 1
	// likelyVersions is the number of versions of the wrapping key whose handles are checked for other programs' keys.
	likelyVersions = 100
)

const (
	seeFullTPM = `See "A full TPM" in tpm.md`
	roomCure   = "remove other programs' keys and indexes, or clear the TPM in the firmware's menu. " +
		"Clearing destroys the keys of all programs, including those that unlock encrypted disks. " + seeFullTPM
)

var errDisturbed = errors.New("another Strongroom process wrote to the TPM during the test: try again")

// room counts the persistent keys and NV indexes that Strongroom has in a TPM, or can have there at the same time.
type room struct{ keys, indexes int }

// tryRoomForNode refuses a TPM that can't hold a node's keys during a rotation. Too few NV indexes are only a warning,
// because codes and rotations work without them.
func (s *session) tryRoomForNode() (string, error) {
	indexes := append([]tpm2.TPMSNVPublic{counterIndex(0)},
		slices.Repeat([]tpm2.TPMSNVPublic{recordIndex(0)}, neededIndexes-1)...)

	return s.tryRoom(indexes, func(found int) error {
		return trialWarning(fmt.Sprintf("the TPM has room for only %d of the %d NV indexes that a node uses, "+
			"beginning with a counter. Codes and key rotation will work, but this node won't always be able to keep "+
			"accounts' earlier settings. %s", found, neededIndexes, seeFullTPM))
	})
}

// tryRoomForSafe refuses a TPM that can't hold a safe's keys and one approval.
func (s *session) tryRoomForSafe() (string, error) {
	if _, err := s.tpm.findOwnIndex(approvalIndex); err != nil && !errors.Is(err, hsm.ErrNoKey) {
		return "", err
	}
	return s.tryRoom([]tpm2.TPMSNVPublic{approvalIndex}, func(int) error {
		return errors.New("the TPM has no room for the NV index that a ceremony needs")
	})
}

// tryRoom tests whether neededKeys and these indexes fit. If only indexes are missing, judgeIndexes gives the result.
func (s *session) tryRoom(indexes []tpm2.TPMSNVPublic, judgeIndexes func(found int) error) (string, error) {
	versions, err := s.wrappingVersions()
	if err != nil {
		return "", err
	}
	if len(versions) > 0 {
		return s.estimateRoom()
	}

	found, err := s.measureRoom(indexes)
	switch {
	case isWriteDelayed(err):
		return "", trialWarning(fmt.Sprintf("the TPM's room was not checked, so test it again later: %v", err))
	case err != nil:
		return "", err
	case found.keys < neededKeys-1:
		return "", fmt.Errorf("only %d fit, so the TPM can't join a cluster", found.keys)
	case found.keys < neededKeys:
		return "", fmt.Errorf("only %d fit, so the cluster could never rotate its keys", found.keys)
	case found.indexes < len(indexes):
		return "", judgeIndexes(found.indexes)
	}
	return fmt.Sprintf("they fit, with all NV indexes (%d)", len(indexes)), nil
}

// estimateRoom asks a TPM that is in a cluster for its free room. It writes nothing, and at worst warns.
func (s *session) estimateRoom() (string, error) {
	own, err := s.countOwnObjects()
	if errors.Is(err, errForeign) {
		return "", trialWarning(err.Error())
	}
	if err != nil {
		return "", err
	}
	free, err := s.tpm.readProperty(tpm2.TPMPTHRPersistentAvail)
	if err != nil {
		return "", err
	}

	how := fmt.Sprintf("Strongroom has %d persistent keys, and the TPM reports room for %d more", own.keys, free)
	if own.keys+int(free) < neededKeys {
		return "", trialWarning(how + ", so the next key rotation may not finish. " + seeFullTPM)
	}
	return "not tried, because the TPM is in a cluster: " + how, nil
}

// measureRoom stores placeholders for what the TPM doesn't hold yet, and removes them. The TPM's own figures won't do:
// they are estimates, there is none for ordinary indexes, and keys and indexes may share one memory.
func (s *session) measureRoom(indexes []tpm2.TPMSNVPublic) (room, error) {
	if _, err := s.tpm.removePlaceholders(); err != nil {
		return room{}, err
	}
	own, err := s.countOwnObjects()
	if err != nil {
		return room{}, err
	}

	found, fillErr := s.fillWithPlaceholders(own, indexes)
	removed, removeErr := s.tpm.removePlaceholders()
	if errors.Is(fillErr, tpm2.TPMRCNVDefined) {
		return room{}, errDisturbed
	}
	if err := cmp.Or(fillErr, removeErr); err != nil {
		return room{}, err
	}

	ownAfter, err := s.countOwnObjects()
	stored := found.keys - own.keys + found.indexes - own.indexes
	if err == nil && (ownAfter != own || removed != stored) {
		err = errDisturbed
	}
	return found, err
}

// fillWithPlaceholders adds to what is stored in the order of a node's life: its first keys, as many indexes as fit,
// and then the key of a rotation. So it notices if the indexes take the memory that the last key needs.
func (s *session) fillWithPlaceholders(stored room, indexes []tpm2.TPMSNVPublic) (room, error) {
	key, err := s.loadTrialKey(storageKeyTemplate(placeholderMark[:], tpm2.TPMSECCPoint{}))
	if err != nil {
		return stored, err
	}
	defer s.tpm.flush(key.handle)

	storeKey := func() error {
		_, err := s.tpm.storePlaceholderKey(key)
		return err
	}
	storeIndex := func() error { return s.tpm.storePlaceholderIndex(indexes[stored.indexes]) }

	if err := storeUntilFull(&stored.keys, neededKeys-1, storeKey); err != nil || stored.keys < neededKeys-1 {
		return stored, err
	}
	if err := storeUntilFull(&stored.indexes, len(indexes), storeIndex); err != nil {
		return stored, err
	}
	err = storeUntilFull(&stored.keys, neededKeys, storeKey)
	return stored, err
}

// storeUntilFull calls store and raises count, until that reaches the goal or the TPM is full.
func storeUntilFull(count *int, goal int, store func() error) error {
	for ; *count < goal; *count++ {
		err := store()
		if errors.Is(err, tpm2.TPMRCNVSpace) {
			break
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// countOwnObjects counts what Strongroom has stored, for example in a pairing that isn't finished. It returns
// errForeign if another program's key has a handle that a node will need.
func (s *session) countOwnObjects() (own room, _ error) {
	handles, err := s.tpm.listHandles(bindingHandle)
	if err != nil {
		return own, err
	}
	for _, handle := range handles {
		if handle > transportHandle {
			break
		}
		isNeeded := handle <= bindingHandle+likelyVersions || handle >= identityHandle
		switch _, err := s.tpm.findOwnKey(handle); {
		case err == nil:
			own.keys++
		case isNeeded || !errors.Is(err, errForeign):
			return own, err
		}
	}

	entries, err := s.readCalendar()
	for _, entry := range entries {
		if entry.kind != foreignEntry {
			own.indexes++
		}
	}
	return own, err
}
