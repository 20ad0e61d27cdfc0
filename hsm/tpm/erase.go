package tpm

import (
	"errors"
	"fmt"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"
)

// Erase destroys all keys and NV indexes in the places that a node uses, so that the TPM can join a cluster again. It needs no PIN.
// The owner hierarchy must have no password.
func Erase(path string) error {
	t, err := dialShared(path)
	if err != nil {
		return err
	}
	const lastIndex = approvalHandle + 0xff
	_, err = t.removePlaceholders()
	err = errors.Join(err, eraseHandles(t, bindingHandle, transportHandle, evictKey),
		eraseHandles(t, approvalHandle, lastIndex, undefineIndex), t.Close())
	if err != nil {
		return fmt.Errorf("erasing the node's keys: %w", err)
	}
	return nil
}

func eraseHandles(t transport.TPM, first, last tpm2.TPMHandle, erase func(transport.TPM, tpm2.TPMHandle) error) error {
	for {
		answer, err := tpm2.GetCapability{Capability: tpm2.TPMCapHandles, Property: uint32(first), PropertyCount: 1}.Execute(t)
		if err != nil {
			return err
		}
		found, err := answer.CapabilityData.Data.Handles()
		if err != nil || len(found.Handle) == 0 || found.Handle[0] < first || found.Handle[0] > last {
			return err
		}
		if err := erase(t, found.Handle[0]); err != nil {
			return err
		}
		first = found.Handle[0] + 1
	}
}

func evictKey(t transport.TPM, at tpm2.TPMHandle) error {
	key, err := tpm2.ReadPublic{ObjectHandle: at}.Execute(t)
	if err != nil {
		return err
	}
	_, err = tpm2.EvictControl{Auth: tpm2.TPMRHOwner, ObjectHandle: tpm2.NamedHandle{Handle: at, Name: key.Name}, PersistentHandle: at}.Execute(t)
	return err
}

func undefineIndex(t transport.TPM, at tpm2.TPMHandle) error {
	index, err := tpm2.NVReadPublic{NVIndex: at}.Execute(t)
	if err != nil {
		return err
	}
	_, err = tpm2.NVUndefineSpace{AuthHandle: tpm2.TPMRHOwner, NVIndex: tpm2.NamedHandle{Handle: at, Name: index.NVName}}.Execute(t)
	return err
}
