package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/setup"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/safe"
)

// copyFlags describe a second safe.
type copyFlags struct {
	newSafe setup.NewSafe
	custody custodyFlags
}

// copySafe gives a second safe the keys of the first. It makes the second one if that has no folder yet.
func (o *connection) copySafe(ctx context.Context, s, second *safe.Safe, how copyFlags) (err error) {
	filled, _ := second.ReadRoster() // a file that can't be read is replaced
	isNew := filled == nil && !second.HasReported()
	if second.Custodians, err = o.chooseCopysCustodians(how.custody, s, second, isNew); err != nil {
		return err
	}

	newSafe := how.newSafe
	if err := s.Open(ctx); err != nil {
		return err
	}
	if _, missing := os.Stat(second.Path); missing != nil { // a wrong passphrase must not leave half a safe
		if err := s.AskOfficer(); err != nil {
			return err
		}
	}

	newSafe.ModuleKind, newSafe.ApprovalKey = s.Info().Kind, s.PrivateApprovalKeyPath()
	if err := setup.WithSafe(ctx, second, newSafe, func() error { return s.CheckApartFromSafe(ctx, second) }); err != nil {
		return err
	}
	if err := s.CopyKeysAndRoster(ctx, second); err != nil {
		return err
	}
	if err := s.PassCustodyOn(ctx, second, isNew); err != nil {
		return err
	}

	if s.Info().Kind != config.TPM {
		s.Say("not checked: the PIN of the second safe's security officer. A drill with that safe tries it")
	}
	return nil
}

// offerSecondSafe ends the creation of a cluster. It returns nil, or a second safe that the caller closes. Whatever happens
// here, the cluster runs.
func (o *connection) offerSecondSafe(ctx context.Context, s *safe.Safe, device string) *safe.Safe {
	o.Say("without a second safe, no backup can be restored once this one is lost. `strongroom key copy` makes one")
	if !o.askToGoOn("Make a second safe now") {
		return nil
	}

	path, err := o.askForPath("New folder for the second safe, on another drive")
	if err == nil && path == "" {
		return nil
	}
	second := &safe.Safe{Terminal: o.Terminal, Path: safe.FindConfig(path)}
	if err == nil {
		err = o.copySafe(ctx, s, second, copyFlags{newSafe: setup.NewSafe{NewTPM: safe.NewTPM{Device: device}}})
	}
	if err != nil {
		o.Warn(fmt.Sprintf("no second safe was made: %v. Run `strongroom key copy`", errors.Join(err, second.Close())))
		return nil
	}
	return second
}

// reportSafes tells the cluster what the safes have signed. The commands that call it don't need a cluster.
func (o *connection) reportSafes(ctx context.Context, s *safe.Safe) {
	cluster, _, err := o.connect()
	if err == nil {
		defer cluster.Close()
		var seen *wire.Cluster
		if seen, err = cluster.GetCluster(ctx); err == nil {
			err = s.Report(ctx, cluster, seen)
		}
	}

	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), "\n")
		o.Say("the cluster's status learns of this in the next ceremony or drill. It can't be told now: %s", reason)
	}
}

// askToGoOn offers a person a further step. A script isn't asked, and neither is somebody who has given --yes.
func (o *connection) askToGoOn(question string) bool {
	if o.Yes || !term.IsTerminal(o.In) {
		return false
	}

	answer, err := o.ChooseWithAliases(question, map[string]string{"y": "yes", "n": "no"}, "yes", "no")
	return err == nil && answer == "yes"
}

// askForPath reads a path, which may begin with ~/ as in a shell. It is empty if the person has typed none.
func (o *connection) askForPath(prompt string) (string, error) {
	fmt.Fprintf(o.Err, "%s (Enter skips this): ", prompt)
	line, err := o.Answer()
	path := strings.TrimSpace(string(line))

	if rest, isInHome := strings.CutPrefix(path, "~/"); err == nil && isInHome {
		home, err := os.UserHomeDir()
		return filepath.Join(home, rest), err
	}
	return path, err
}
