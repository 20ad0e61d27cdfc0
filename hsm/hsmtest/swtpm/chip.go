package swtpm

import (
	"bytes"
	"crypto/sha1"
	"encoding/binary"
	"net"
	"testing"
	"time"

	"github.com/google/go-tpm/tpm2"
)

// Chip has the limits and habits of a real TPM, which swtpm lacks.
type Chip struct {
	Manufacturer string
	Firmware     [4]uint16
	// Counters and Handles say for how many NV counters and persistent keys it has room.
	Counters, Handles uint32
	// Indexes, unless it is 0, limits the number of NV indexes, including counters. Some chips have such a limit, and
	// don't report it: https://github.com/tpm2-software/tpm2-tools/issues/3382.
	Indexes uint32
	// SharedSlots, unless it is 0, limits persistent keys and NV indexes together. They share one memory in the TPM's
	// reference code.
	SharedSlots uint32
	// RSA is how long it takes to make an RSA-2048 primary key.
	RSA         time.Duration
	Certificate Certificate
	// NoSHA1 refuses HMAC keys for SHA-1.
	NoSHA1 bool
	// NoSHA1HMAC makes and loads such keys, and refuses to use them, as libtpms does with the attribute no-sha1-hmac.
	NoSHA1HMAC bool
	// ParametersFirst checks the parameters of TPM2_Load before its authorization. The order of the checks isn't
	// normative (TPM 2.0, Part 3, Section 5.1).
	ParametersFirst bool
	// ParentFirst also checks before the authorization that the parent of TPM2_Load is a storage key.
	ParentFirst bool
	// NoNullSigner refuses TPM2_Certify without a signing key, whatever the authorization is. Real chips give this answer
	// to TPM2_CertifyCreation: https://github.com/google/go-tpm-tools/pull/72.
	NoNullSigner bool
	// IsInFailureMode answers each command with TPM_RC_FAILURE.
	IsInFailureMode bool
}

// Chips are one firmware of each maker, by the names in Speeds. The limits are what these report in
// https://github.com/crocs-muni/tpmscan-dataset, and the times are the medians of each maker there. Nuvoton has the limits of
// 7.2.1.0, and the first version that gets no warning.
var Chips = map[string]Chip{
	"AMD":      {Manufacturer: "AMD", Firmware: [4]uint16{3, 87, 0, 5}, Counters: 26, Handles: 7, RSA: 1600 * time.Millisecond, Certificate: OnTheWeb},
	"Intel":    {Manufacturer: "INTC", Firmware: [4]uint16{600, 18, 25, 2027}, Counters: 4, Handles: 21, RSA: 3300 * time.Millisecond, Certificate: WithChain},
	"Nuvoton":  {Manufacturer: "NTC", Firmware: [4]uint16{7, 2, 4, 0}, Counters: 12, Handles: 11, RSA: 11 * time.Second, Certificate: PaddedSerial},
	"STMicro":  {Manufacturer: "STM ", Firmware: [4]uint16{73, 64, 17568, 6659}, Counters: 8, Handles: 8, RSA: 8500 * time.Millisecond, Certificate: InChip},
	"Infineon": {Manufacturer: "IFX", Firmware: [4]uint16{7, 85, 17, 51968}, Counters: 8, Handles: 15, RSA: 9 * time.Second, Certificate: InChip},
}

// As returns a proxy for the TPM that imitates a real chip's limits. Endorse gives it the certificate.
func (k *TPM) As(t testing.TB, c Chip) *TPM {
	t.Helper()
	return k.newProxy(t, "-chip", func(command []byte) ([]byte, error) { return c.handleCommand(socket(k.Path), command) })
}

// Serve runs the proxy of TPM.As on a listener, for the swtpm at a path. It returns when the listener is closed.
func (c Chip) Serve(l net.Listener, path string) {
	serve(l, func(command []byte) ([]byte, error) { return c.handleCommand(socket(path), command) })
}

// inHandle1 and inParameter2 are bits of a TPM response code. They blame the command's first handle or its second
// parameter.
const inHandle1, inParameter2 = 0x100, 0x240

func (c Chip) handleCommand(s socket, command []byte) ([]byte, error) {
	if c.IsInFailureMode {
		return errorResponse(tpm2.TPMRCFailure), nil
	}
	switch commandCode(command) {
	case tpm2.TPMCCNVDefineSpace:
		const typeAt = 9 // in TPMS_NV_PUBLIC
		if !c.hasRoomForIndex(s, tpm2.TPMNT(secondParameter(command)[typeAt]>>4)) {
			return errorResponse(tpm2.TPMRCNVSpace), nil
		}
	case tpm2.TPMCCEvictControl:
		if tpm2.TPMHT(command[headerSize+4]) == tpm2.TPMHTTransient && !c.hasRoomForKey(s) {
			return errorResponse(tpm2.TPMRCNVSpace), nil
		}
	case tpm2.TPMCCCreatePrimary:
		if tpm2.TPMAlgID(binary.BigEndian.Uint16(secondParameter(command))) == tpm2.TPMAlgRSA {
			time.Sleep(c.RSA)
		}
	case tpm2.TPMCCCreate:
		hmacSHA1 := []byte{0, byte(tpm2.TPMAlgHMAC), 0, byte(tpm2.TPMAlgSHA1), 0, 0} // the scheme, and an empty unique field
		if c.NoSHA1 && bytes.HasSuffix(secondParameter(command), hmacSHA1) {
			return errorResponse(tpm2.TPMRCHash + inParameter2), nil
		}
	case tpm2.TPMCCLoad:
		if c.ParametersFirst && len(secondParameter(command)) == 0 {
			return errorResponse(tpm2.TPMRCSize + inParameter2), nil
		}
		if c.ParentFirst && !s.isParent(commandHandle(command, 0)) {
			return errorResponse(tpm2.TPMRCType + inHandle1), nil
		}
	case tpm2.TPMCCCertify:
		if c.NoNullSigner && commandHandle(command, 1) == tpm2.TPMRHNull {
			return errorResponse(tpm2.TPMRCInsufficient), nil
		}
	}

	answer, err := s.Send(command)
	if err == nil && isSuccess(answer) && commandCode(command) == tpm2.TPMCCHMAC && c.NoSHA1HMAC {
		const macSizeAt = headerSize + 4
		if binary.BigEndian.Uint16(answer[macSizeAt:]) == sha1.Size {
			return errorResponse(tpm2.TPMRCHash), nil
		}
	}
	if err == nil && isSuccess(answer) && commandCode(command) == tpm2.TPMCCGetCapability &&
		tpm2.TPMCap(binary.BigEndian.Uint32(command[headerSize:])) == tpm2.TPMCapTPMProperties {
		c.overrideProperties(s, answer[propertiesAt:])
	}
	return answer, err
}

func (c Chip) hasRoomForIndex(s socket, kind tpm2.TPMNT) bool {
	if kind == tpm2.TPMNTCounter && s.freeCapacity(c.Counters, tpm2.TPMPTNVCounters) == 0 {
		return false
	}
	return (c.Indexes == 0 || s.freeCapacity(c.Indexes, tpm2.TPMPTHRNVIndex) > 0) && c.hasSharedSlot(s)
}

func (c Chip) hasRoomForKey(s socket) bool {
	return s.freeCapacity(c.Handles, tpm2.TPMPTHRPersistent) > 0 && c.hasSharedSlot(s)
}

func (c Chip) hasSharedSlot(s socket) bool {
	if c.SharedSlots == 0 {
		return true
	}
	besideKeys := s.freeCapacity(c.SharedSlots, tpm2.TPMPTHRPersistent)
	return s.freeCapacity(besideKeys, tpm2.TPMPTHRNVIndex) > 0
}

// propertiesAt is the byte offset of the list of properties in a response to TPM2_GetCapability.
const propertiesAt = headerSize + 9

// overrideProperties replaces the properties in which the chip differs from swtpm.
func (c Chip) overrideProperties(s socket, pairs []byte) {
	for ; len(pairs) >= 8; pairs = pairs[8:] {
		value := pairs[4:8]
		switch tpm2.TPMPT(binary.BigEndian.Uint32(pairs)) {
		case tpm2.TPMPTManufacturer:
			copy(value, c.Manufacturer+"\x00")
		case tpm2.TPMPTFirmwareVersion1:
			binary.BigEndian.PutUint32(value, uint32(c.Firmware[0])<<16|uint32(c.Firmware[1]))
		case tpm2.TPMPTFirmwareVersion2:
			binary.BigEndian.PutUint32(value, uint32(c.Firmware[2])<<16|uint32(c.Firmware[3]))
		case tpm2.TPMPTNVCountersAvail:
			binary.BigEndian.PutUint32(value, s.freeCapacity(c.Counters, tpm2.TPMPTNVCounters))
		case tpm2.TPMPTHRPersistentAvail:
			binary.BigEndian.PutUint32(value, s.freeCapacity(c.Handles, tpm2.TPMPTHRPersistent))
		}
	}
}

// freeCapacity returns how much of a TPM resource is free: limit minus the value of the property used.
func (s socket) freeCapacity(limit uint32, used tpm2.TPMPT) uint32 {
	r, err := tpm2.GetCapability{Capability: tpm2.TPMCapTPMProperties, Property: uint32(used), PropertyCount: 1}.Execute(s)
	if err != nil {
		return 0
	}
	list, err := r.CapabilityData.Data.TPMProperties()
	if err != nil {
		return 0
	}
	return limit - min(limit, list.TPMProperty[0].Value)
}

func (s socket) isParent(h tpm2.TPMHandle) bool {
	r, err := tpm2.ReadPublic{ObjectHandle: h}.Execute(s)
	if err != nil {
		return false
	}
	public, err := r.OutPublic.Contents()
	return err == nil && public.ObjectAttributes.Restricted && public.ObjectAttributes.Decrypt
}

func commandHandle(command []byte, i int) tpm2.TPMHandle {
	return tpm2.TPMHandle(binary.BigEndian.Uint32(command[headerSize+4*i:]))
}

// secondParameter extracts a command's second parameter. The command must have one handle, and its first two parameters
// must begin with their size.
func secondParameter(command []byte) []byte {
	b := command[headerSize+4:]
	b = b[4+binary.BigEndian.Uint32(b):] // the sessions
	b = b[2+binary.BigEndian.Uint16(b):]
	return b[2 : 2+binary.BigEndian.Uint16(b)]
}

func errorResponse(code tpm2.TPMRC) []byte {
	return binary.BigEndian.AppendUint32([]byte{0x80, 0x01, 0, 0, 0, headerSize}, uint32(code))
}
