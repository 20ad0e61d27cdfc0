package modulecheck

import (
	"compress/gzip"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"strongroom.internal/hsm/tpm"
)

// TPMReport describes a TPM and the kernel that drives it, so that results from different machines can be compared.
// Nothing in it identifies the machine.
type TPMReport struct {
	Device string `json:"device"`
	Kernel string `json:"kernel"`
	// KernelUsesSessions says whether the kernel was built with CONFIG_TCG_TPM2_HMAC: "yes", "no" or "unknown".
	KernelUsesSessions string `json:"kernel_tcg_tpm2_hmac"`
	tpm.Limits

	// DirectDeviceProblem says why /dev/tpm0 couldn't be timed. Then the commands include the kernel's swapping.
	DirectDeviceProblem string        `json:"direct_device_problem,omitzero"`
	Codes               []CodeTime    `json:"codes"`
	Commands            []CommandTime `json:"commands"`
}

// CodeTime is how long a correct code takes through one of the TPM's devices.
type CodeTime struct {
	Device   string  `json:"device"`
	MedianMS float64 `json:"median_ms"`
}

// CommandTime is how long the TPM takes for one kind of command.
type CommandTime struct {
	Command  string  `json:"command"`
	Device   string  `json:"device"`
	MedianMS float64 `json:"median_ms"`
	MaxMS    float64 `json:"max_ms"`
}

func newTPMReport(device string, m *tpm.Measurement) *TPMReport {
	release, _ := os.ReadFile("/proc/sys/kernel/osrelease") // the report is of use without it
	r := &TPMReport{Device: device, Kernel: strings.TrimSpace(string(release)), Limits: m.Limits}
	r.KernelUsesSessions = findKernelOption(readKernelConfig(r.Kernel), "CONFIG_TCG_TPM2_HMAC")
	if m.DirectDeviceError != nil {
		r.DirectDeviceProblem = m.DirectDeviceError.Error()
	}

	for _, path := range slices.Sorted(maps.Keys(m.Codes)) {
		r.Codes = append(r.Codes, CodeTime{Device: path, MedianMS: toMilliseconds(m.Codes[path])})
	}
	for _, c := range m.Commands {
		r.Commands = append(r.Commands, CommandTime{
			Command: c.Command, Device: m.CommandDevice, MedianMS: toMilliseconds(c.Median), MaxMS: toMilliseconds(c.Longest),
		})
	}
	return r
}

// readKernelConfig returns the options with which the running kernel was built, or nothing if they can't be found.
func readKernelConfig(release string) string {
	if text, err := os.ReadFile("/boot/config-" + release); err == nil {
		return string(text)
	}

	file, err := os.Open("/proc/config.gz")
	if err != nil {
		return ""
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		return ""
	}
	text, err := io.ReadAll(unpacked)
	if err != nil {
		return ""
	}
	return string(text)
}

func findKernelOption(config, option string) string {
	switch {
	case config == "":
		return "unknown"
	case strings.Contains(config, "\n"+option+"=y\n"):
		return "yes"
	}
	return "no"
}
