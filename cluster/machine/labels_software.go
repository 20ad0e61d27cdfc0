package machine

import (
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/hsm"
)

// softwareModules are the beginnings of the descriptions of software and virtual modules, in lower case. The makers of TPMs are
// the ids of the TCG's Vendor ID Registry.
var softwareModules = []string{
	"tpm ibm sw",  // swtpm and libtpms, which QEMU, Proxmox and VirtualBox use; IBM's simulator
	"tpm msft",    // Hyper-V, Azure and Microsoft's simulator
	"tpm vmw",     // VMware
	"tpm goog",    // Google Cloud. The chip of a Chromebook says CROS
	"tpm amzn",    // AWS NitroTPM
	"tpm xyz xcg", // the TCG's reference code, unchanged
	"pkcs11 softhsm",
	"pkcs11 mozilla foundation nss",
	"pkcs11 ibm soft", "pkcs11 ibm corp. ibm softtok", // openCryptoki's soft token
	"pkcs11 ibm sw tpm", // tpm2-pkcs11 on swtpm
	"pkcs11 wolfpkcs11", // also if it uses a TPM: its description doesn't tell
	"pkcs11 kryoptic",
}

// plutonModule is the beginning of the description of Pluton, a chip that has the same maker as Hyper-V's TPM.
const plutonModule = "tpm msft pluton"

// leaksMarker precedes, in a module's description, the list of known ways to extract keys from that module.
const leaksMarker = "; LEAKS KEYS TO WHOEVER HAS ITS PIN: "

// LeaksOfModule returns the known ways to extract keys from a module. It parses them from the module's description,
// such as Member.Module, where DescribeModule has put them.
func LeaksOfModule(description string) []string {
	_, names, _ := strings.Cut(description, leaksMarker)
	return strings.Fields(strings.ReplaceAll(names, ",", " "))
}

// DescribeModule returns a module's description, for Member.Module. It ends with any known ways to extract keys from
// the module. So the signed text of each join and restore names them, and so does the log, at every feature level.
func DescribeModule(info hsm.Info) string {
	description := fmt.Sprintf("%s %s %s, firmware %s", info.Kind, info.Manufacturer, info.Model, info.Firmware)
	if info.Leaks != "" {
		description += leaksMarker + info.Leaks
	}
	return description
}

// RecogniseModuleKind tells software from hardware by the maker and the model in a description, such as Member.Module. A module
// that it doesn't know counts as hardware. The list grows with releases, so no command may decide by it: commands carry labels.
func RecogniseModuleKind(description string) ModuleKind {
	// A TPM pads each four letters of its model with spaces or zeros.
	words := strings.Fields(strings.ReplaceAll(strings.ToLower(description), "\x00", " "))
	text := strings.Join(words, " ")
	isListed := slices.ContainsFunc(softwareModules, func(start string) bool { return strings.HasPrefix(text, start) })
	if isListed && !strings.HasPrefix(text, plutonModule) {
		return KindSoftware
	}
	return KindHardware
}

// KindOfModule classifies an open module as hardware or software, as RecogniseModuleKind does for a description.
func KindOfModule(info hsm.Info) ModuleKind { return RecogniseModuleKind(DescribeModule(info)) }
