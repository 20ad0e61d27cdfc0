package tpm

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm"
)

// nvIndex is an NV index that exists.
type nvIndex struct {
	tpm2.NamedHandle
	public  tpm2.TPMSNVPublic // as it was defined
	written bool
}

func (x nvIndex) matchesTemplate(template tpm2.TPMSNVPublic) bool {
	return bytes.Equal(tpm2.Marshal(x.public), tpm2.Marshal(template))
}

// findAnyIndex finds an NV index of any program: hsm.ErrNoKey when there is none.
func (l link) findAnyIndex(handle tpm2.TPMHandle) (nvIndex, error) {
	r, err := tpm2.NVReadPublic{NVIndex: handle}.Execute(l)
	if errors.Is(err, tpm2.TPMRCHandle) {
		err = hsm.ErrNoKey
	}
	var public *tpm2.TPMSNVPublic
	if err == nil {
		public, err = r.NVPublic.Contents()
	}
	if err != nil {
		return nvIndex{}, fmt.Errorf("finding NV index %#x: %w", uint32(handle), err)
	}
	x := nvIndex{tpm2.NamedHandle{Handle: handle, Name: r.NVName}, *public, public.Attributes.Written}
	x.public.Attributes.Written = false
	return x, nil
}

// findOwnIndex finds the NV index of a template: hsm.ErrNoKey when there is none, and errForeign when another is in its place.
func (l link) findOwnIndex(template tpm2.TPMSNVPublic) (nvIndex, error) {
	x, err := l.findAnyIndex(template.NVIndex)
	if err == nil && !x.matchesTemplate(template) {
		return nvIndex{}, fmt.Errorf("NV index %#x %w. Have that program use another index", uint32(template.NVIndex), errForeign)
	}
	return x, err
}

func (l link) defineSpace(template tpm2.TPMSNVPublic) error {
	_, err := tpm2.NVDefineSpace{AuthHandle: l.OwnerAuth(), PublicInfo: tpm2.New2B(template)}.Execute(l)
	return err
}

func (l link) defineIndex(template tpm2.TPMSNVPublic) (nvIndex, error) {
	err := l.displacePlaceholders(func() error { return l.defineSpace(template) })
	if errors.Is(err, tpm2.TPMRCNVSpace) {
		what := "index"
		if template.Attributes.NT == tpm2.TPMNTCounter {
			what = "counter"
		}
		return nvIndex{}, fmt.Errorf("the TPM has no room for another NV %s. %s", what, seeFullTPM)
	}
	if err != nil {
		return nvIndex{}, fmt.Errorf("defining NV index %#x: %w", uint32(template.NVIndex), err)
	}
	return l.findOwnIndex(template)
}

// deleteIndex deletes an NV index, if it is there.
func (l link) deleteIndex(template tpm2.TPMSNVPublic) error {
	x, err := l.findOwnIndex(template)
	if errors.Is(err, hsm.ErrNoKey) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := (tpm2.NVUndefineSpace{AuthHandle: l.OwnerAuth(), NVIndex: x.NamedHandle}).Execute(l); err != nil {
		return fmt.Errorf("deleting NV index %#x: %w", uint32(x.Handle), err)
	}
	return nil
}

func (l link) defineAndWriteIndex(template tpm2.TPMSNVPublic, content []byte) error {
	x, err := l.defineIndex(template)
	if err != nil {
		return err
	}
	_, err = tpm2.NVWrite{AuthHandle: l.OwnerAuth(), NVIndex: x.NamedHandle, Data: tpm2.TPM2BMaxNVBuffer{Buffer: content}}.Execute(l)
	if err != nil {
		return fmt.Errorf("writing NV index %#x: %w", uint32(x.Handle), err)
	}
	return nil
}

// readIndex reads all of an NV index: hsm.ErrNoKey when it is not there, or was never written.
func (l link) readIndex(template tpm2.TPMSNVPublic) (nvIndex, []byte, error) {
	x, err := l.findOwnIndex(template)
	if err != nil {
		return x, nil, err
	}
	if !x.written {
		return x, nil, fmt.Errorf("reading NV index %#x: it is empty: %w", uint32(x.Handle), hsm.ErrNoKey)
	}
	r, err := tpm2.NVRead{AuthHandle: l.OwnerAuth(), NVIndex: x.NamedHandle, Size: template.DataSize}.Execute(l)
	if err == nil && len(r.Data.Buffer) != int(template.DataSize) {
		err = fmt.Errorf("the TPM returned %d bytes, which is not the size of the NV index", len(r.Data.Buffer))
	}
	if err != nil {
		return x, nil, fmt.Errorf("reading NV index %#x: %w", uint32(x.Handle), err)
	}
	return x, r.Data.Buffer, nil
}

// incrementCounter adds one to a counter, or gives a new one its first value.
func (l link) incrementCounter(counter tpm2.TPMSNVPublic) error {
	x, err := l.findOwnIndex(counter)
	if err != nil {
		return err
	}
	if _, err := (tpm2.NVIncrement{AuthHandle: l.OwnerAuth(), NVIndex: x.NamedHandle}).Execute(l); err != nil {
		return fmt.Errorf("incrementing NV index %#x: %w", uint32(x.Handle), err)
	}
	return nil
}
