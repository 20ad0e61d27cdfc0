// Package modulecheck tries whether a hardware module keeps the promises that a cluster rests on.
package modulecheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/module"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/hsm/tpm"
)

// Check tries what the promises rest on, and leaves nothing on the module. It confines this process for good, as that
// of a node's module is. A leak is only the report's warning, because a node starts with one, and may join or restore.
func Check(ctx context.Context, c *config.Config, progress func(string, ...any)) (*pkcs11.Report, error) {
	module.LimitWaits()
	if err := module.ConfineProcess(c); err != nil {
		return nil, err
	}
	if c.Module.Kind == config.TPM {
		return checkTPM(ctx, c, progress)
	}
	if err := module.SetSoftHSMEnv(c); err != nil {
		return nil, err
	}
	report, err := pkcs11.Check(ctx, module.PKCS11Config(c))
	if report != nil && !slices.ContainsFunc(report.Trials, keepsNodeFromStarting) {
		return report, nil
	}
	return report, module.AddNetworkHint(c, err)
}

func keepsNodeFromStarting(t pkcs11.Trial) bool { return !t.OK && t.Leak == "" }

// Verdict says whether a module can create and run a cluster. It has no secrets or serial numbers, so that people
// can send it in.
type Verdict struct {
	pkcs11.Report
	Release string         `json:"release"`
	Safe    *pkcs11.Report `json:"safe,omitzero"`
	// RunsACluster is "yes" or "no". It is "unknown" if the node's module has passed, but no safe was tried,
	// or a module has mechanisms that weren't checked.
	RunsACluster string `json:"runs_a_cluster"`

	Kind     machine.ModuleKind `json:"module_kind"`
	SafeKind machine.ModuleKind `json:"safe_kind,omitzero"`

	// Estimate is nil if the node's module has failed a trial.
	Estimate *Estimate `json:"estimate,omitzero"`
	// TPM is nil too if the module is no TPM.
	TPM *TPMReport `json:"tpm,omitzero"`
}

// Warnings name what the trials don't show: modules in software, unchecked mechanisms, stored keys that leak, and the
// lesser problems of a TPM.
func (v *Verdict) Warnings() (all []string) {
	const software = ` is software or virtual, so whoever controls its host can copy all seeds. See "Software and virtual modules" in hardware.md`
	if v.Kind == machine.KindSoftware {
		all = append(all, "the node's module"+software)
	}
	if v.SafeKind == machine.KindSoftware {
		all = append(all, "the safe"+software)
	}
	if v.TPM != nil && v.TPM.DirectDeviceProblem != "" {
		all = append(all, "the estimate is for a node that can't borrow the TPM's direct device, which this check couldn't open: "+
			v.TPM.DirectDeviceProblem+`. See "Share the TPM" in tpm.md`)
	}
	return slices.Concat(all, listWarnings("the node's module", &v.Report), listWarnings("the safe", v.Safe))
}

// listWarnings returns the warnings about one module. Its report may be nil.
func listWarnings(whose string, r *pkcs11.Report) (all []string) {
	if r == nil {
		return nil
	}

	if len(r.NotChecked) > 0 {
		all = append(all, fmt.Sprintf("%s has mechanisms that could not be checked for leaks: %s. Switch them off, "+
			"or ask the vendor whether they can move keys", whose, strings.Join(r.NotChecked, "; ")))
	}
	if r.Warning != "" && formatFailedTrials("", r) == "" {
		all = append(all, whose+" has passed, but note: "+r.Warning)
	}
	return all
}

// kindOfReported recognises the module of a report. A node and its safe have the same module.kind.
func kindOfReported(c *config.Config, r *pkcs11.Report) machine.ModuleKind {
	return machine.RecogniseModuleKind(c.Module.Kind + " " + r.Module)
}

// Judge rehearses a node on its module, and measures it. safe is the report of the safe's rehearsal, or nil. It
// confines this process for good. If a trial has failed, it returns both the verdict and hsm.ErrUnfit. If it
// can't judge a mechanism, it returns both the verdict and an error with the exit code for that.
func Judge(ctx context.Context, c *config.Config, safe *pkcs11.Report) (*Verdict, error) {
	if err := module.ConfineProcess(c); err != nil {
		return nil, err
	}
	v := &Verdict{Safe: safe, RunsACluster: "unknown"}
	var part pkcs11.Rehearsal
	if safe != nil {
		v.RunsACluster, v.SafeKind, part.OAEPHash = "yes", kindOfReported(c, safe), safe.OAEPHash
	}
	node, err := Rehearse(ctx, c, part)
	if err != nil {
		return nil, module.AddNetworkHint(c, err)
	}
	v.Report, v.Kind = *node, kindOfReported(c, node)
	if formatFailedTrials("", node) == "" {
		if err := v.measureModule(ctx, c); err != nil {
			return nil, fmt.Errorf("measuring the module: %w", err)
		}
	}

	withholdSerial(&v.Report)
	failed := formatFailedTrials("", &v.Report)
	if safe != nil {
		withholdSerial(safe)
		failed += formatFailedTrials("the safe: ", safe)
	}
	if failed != "" {
		v.RunsACluster = "no"
		return v, fmt.Errorf("%w: it fails these requirements:%s", hsm.ErrUnfit, failed)
	}

	if len(node.NotChecked) > 0 || safe != nil && len(safe.NotChecked) > 0 {
		v.RunsACluster = "unknown"
		return v, errUncheckedMechanisms
	}
	return v, nil
}

var errUncheckedMechanisms = term.WithExit(term.ExitNotChecked,
	errors.New("the module has passed its trials, but some of its mechanisms couldn't be checked for leaks"))

// measureModule adds the estimate. For a token, that is also a trial, because nothing else uses many sessions at once.
func (v *Verdict) measureModule(ctx context.Context, c *config.Config) (err error) {
	if c.Module.Kind == config.TPM {
		return v.measureTPM(ctx, c)
	}

	if v.Speeds, err = pkcs11.Measure(ctx, module.PKCS11Config(c)); err != nil {
		v.Trials = append(v.Trials, pkcs11.Trial{What: "work in many sessions", For: "serving", How: err.Error()})
		return nil
	}
	v.Estimate = estimateForToken(v.Speeds)
	return nil
}

// withholdSerial removes the serial number from a report, and from a token's label that repeats it.
func withholdSerial(r *pkcs11.Report) {
	const withheld = "(withheld)"
	if r.Serial != "" {
		r.Token = strings.ReplaceAll(r.Token, r.Serial, withheld)
	}
	r.Serial = withheld
}

// formatFailedTrials lists the trials that have failed, and their cures.
func formatFailedTrials(whose string, r *pkcs11.Report) string {
	var lines strings.Builder
	for _, t := range r.Trials {
		if !t.OK {
			fmt.Fprintf(&lines, "\n  %s%s (for %s): %s", whose, t.What, t.For, t.How)
		}
		if t.Cure != "" {
			fmt.Fprintf(&lines, "\n    %s", t.Cure)
		}
	}
	return lines.String()
}

// Rehearse runs all trials of a module, and leaves nothing on it. A failed trial is in the report, and is no error.
func Rehearse(ctx context.Context, c *config.Config, part pkcs11.Rehearsal) (*pkcs11.Report, error) {
	module.LimitWaits()
	if c.Module.Kind == config.TPM {
		return rehearseTPM(ctx, c, tpm.Check)
	}
	if err := module.SetSoftHSMEnv(c); err != nil {
		return nil, err
	}
	report, err := pkcs11.Rehearse(ctx, module.PKCS11Config(c), part)
	if errors.Is(err, hsm.ErrUnfit) {
		return report, nil
	}
	return report, err
}
