package firmware

import (
	"crypto/sha256"
	"encoding/binary"
	"unicode/utf16"

	"github.com/google/go-tpm/tpm2"
)

// event is something that is measured.
type event struct {
	register    uint
	kind        uint32
	description string
	what        []byte
}

// Kinds of events.
const (
	noAction       = 0x3
	ipl            = 0xD // something that is started
	variableDriver = 0x80000001
)

// encodeEventLog writes the log of the "TCG PC Client Platform Firmware Profile", Section 10, with SHA-256 only. Programs
// such as tpm2_eventlog compute from it what the registers must be.
func encodeEventLog(events []event) []byte {
	little := binary.LittleEndian
	header := append([]byte("Spec ID Event03\x00"),
		0, 0, 0, 0, // for PCs
		0, 2, 0, 2, // version 2.0, 64 bits
		1, 0, 0, 0, byte(tpm2.TPMAlgSHA256), 0, sha256.Size, 0, // one algorithm
		0) // nothing of the vendor's
	log := little.AppendUint32(nil, 0)
	log = little.AppendUint32(log, noAction)
	log = append(log, make([]byte, 20)...)
	log = little.AppendUint32(log, uint32(len(header)))
	log = append(log, header...)
	for _, e := range events {
		for _, n := range []uint32{uint32(e.register), e.kind, 1} {
			log = little.AppendUint32(log, n)
		}
		log = little.AppendUint16(log, uint16(tpm2.TPMAlgSHA256))
		sum := sha256.Sum256(e.what)
		log = append(log, sum[:]...)
		log = little.AppendUint32(log, uint32(len(e.description)))
		log = append(log, e.description...)
	}
	return log
}

// secureBootEvent returns the UEFI variable SecureBoot, which says whether signatures are checked.
func secureBootEvent(on bool) event {
	little := binary.LittleEndian
	name := utf16.Encode([]rune("SecureBoot"))
	// EFI_GLOBAL_VARIABLE
	data := []byte{0x61, 0xdf, 0xe4, 0x8b, 0xca, 0x93, 0xd2, 0x11, 0xaa, 0x0d, 0x00, 0xe0, 0x98, 0x03, 0x2b, 0x8c}
	data = little.AppendUint64(data, uint64(len(name)))
	data = little.AppendUint64(data, 1)
	for _, c := range name {
		data = little.AppendUint16(data, c)
	}
	value := byte(0)
	if on {
		value = 1
	}
	data = append(data, value)
	return event{7, variableDriver, string(data), data}
}
