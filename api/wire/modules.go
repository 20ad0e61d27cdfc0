package wire

// The kinds of modules.
const (
	ModuleHardware = "hardware"
	ModuleSoftware = "software" // also a virtual machine's TPM
	ModuleUnknown  = "unknown"
)

// Modules sums up the modules that hold the cluster's keys, or have held them.
type Modules struct {
	// Whether the safe is hardware or software. A cluster that was created before release 1.8 learns it in its next
	// ceremony.
	SafeKind string `json:"safe_kind" enum:"hardware,software,unknown"`
	// Whether the keys are or were in a safe in software.
	SafeEverInSoftware bool `json:"safe_ever_in_software,omitzero"`
	// The kind of the weakest module that ever held the keys. Removed nodes and former safes count.
	Weakest string `json:"weakest" enum:"hardware,software,unknown"`
	// Whether an operator has acknowledged each module in software. Absent if there is none.
	SoftwareAcknowledged bool `json:"software_acknowledged,omitzero"`
}

// SafeLabel is what a safe says about itself.
type SafeLabel struct {
	// A safe that was software once stays software.
	Kind string `json:"kind" enum:"hardware,software"`
	// Whether the keys were copied to or from a safe in software.
	EverInSoftware bool `json:"ever_in_software,omitzero"`
	// The safe's serial, if it is a TPM.
	TPMSerial string `json:"tpm_serial,omitzero" maxLength:"64"`
	// By the key of the safe. The cluster ignores the label of a safe that operators haven't approved.
	Signature []byte `json:"signature" maxLength:"256"`
}
