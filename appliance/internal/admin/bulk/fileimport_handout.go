package bulk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/admin/tokenfile/tokenrecord"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/hsm/otp"
)

// isHandingOut reports that key fobs are given to people, and that no whole system moves. Then a token must be nobody else's.
func (i *FileImport) isHandingOut() bool { return i.Serial != "" || i.SkipStock || !i.Proofs.isEmpty() }

// chooseRecords keeps the tokens that --serial or --skip-stock ask for, and wipes the others.
func (i *FileImport) chooseRecords(records []tokenrecord.Record, mapping *Mapping) ([]tokenrecord.Record, error) {
	var chosen []tokenrecord.Record
	for n := range records {
		r := &records[n]
		if i.Serial != "" && !strings.EqualFold(r.Serial, i.Serial) || i.SkipStock && mapping.isInStock(r) {
			r.Destroy()
			continue
		}
		chosen = append(chosen, *r)
	}
	switch {
	case len(chosen) == 0 && i.Serial != "":
		return nil, fmt.Errorf("none of the file's %d tokens has the serial number %+q", len(records), hideIfSecret(i.Serial))
	case len(chosen) == 0 && i.SkipStock:
		return nil, fmt.Errorf("%s gives none of the file's %d tokens to an account", i.AccountsFile, len(records))
	case i.SkipStock:
		i.Say("tokens that stay in stock: %d", len(records)-len(chosen))
	}
	return chosen, nil
}

// prepareHandout applies what holds only for key fobs that are given out.
func (i *FileImport) prepareHandout(rows []*Row) error {
	_, isBareToken := i.Proofs.Invitations[""]
	if accounts := len(groupUnsettledByAccount(rows)); accounts > 1 && (i.Proofs.StepUp != "" || isBareToken) {
		return term.WithExit(term.ExitUsage, fmt.Errorf("a sign-in or an invitation is for one account, "+
			"but these tokens go to %d accounts: choose one with --serial, "+
			"or give --invitations a file with each person's link", accounts))
	}
	for _, r := range rows {
		if r.sharesSeed && !r.isSettled() {
			r.settle(Bad, "an earlier row gives the same secret to another account")
		}
		r.labelWithSerial()
	}
	if !i.AskCodes {
		return nil
	}
	if len(rows) > 1 || !rows[0].isSettled() && rows[0].record.URI.Params.Mode != otp.HOTP {
		return term.WithExit(term.ExitUsage, errors.New("--codes is for one HOTP token; a TOTP token has no counter, and needs none"))
	}
	if rows[0].isSettled() {
		return nil
	}
	codes, err := i.readTwoCodes()
	if err == nil {
		rows[0].advanceCounter(codes)
	}
	return err
}

// labelWithSerial makes sure that the cluster keeps the token's serial number, by which findOtherOwners finds it.
func (r *Row) labelWithSerial() {
	if r.isSettled() || r.Serial != r.record.Serial || strings.Contains(r.record.URI.Account, r.Serial) {
		return
	}
	labelled := r.record.URI
	if labelled.Account = r.Serial; labelled.Validate() == nil {
		r.record.URI, r.Label = labelled, r.Serial
	}
}

func (i *FileImport) readTwoCodes() (codes [2]otp.Code, err error) {
	for n, prompt := range []string{"Code of the token", "Next code of the token"} {
		typed, err := i.WireSecret(prompt)
		if err != nil {
			return codes, err
		}
		if codes[n], err = otp.ParseCode(strings.Join(strings.Fields(typed.Reveal()), ""), 6, 7, 8); err != nil {
			return codes, errors.New("--codes reads two codes of 6 to 8 digits, each on a line of its own")
		}
	}
	return codes, nil
}

// checkOtherOwners looks for tokens whose serial number another account has. It refuses a key fob that is handed out,
// and only warns when a whole system moves, where two systems may have numbered their tokens alike.
func (i *FileImport) checkOtherOwners(ctx context.Context, im *Import, rows []*Row) error {
	if i.SameSerial {
		return nil
	}
	progress := time.NewTicker(2 * time.Second)
	defer progress.Stop()
	err := im.findOtherOwners(ctx, rows, func(accounts int) {
		select {
		case <-progress.C:
			i.Say("looking for other owners: %d accounts so far", accounts)
		default:
		}
	})
	switch {
	case err != nil && (i.isHandingOut() || ctx.Err() != nil):
		return err
	case err != nil:
		i.Say("note: the serial numbers were not compared with those of other accounts: %v", err)
	}

	shared := 0
	for _, r := range rows {
		if r.otherOwner == "" {
			continue
		}
		finding := fmt.Sprintf("account %s has a token with this serial number", r.otherOwner)
		if i.isHandingOut() {
			r.settle(Refused, finding+": first remove it there, or have officers reset it")
		} else {
			r.Notes = append(r.Notes, "it may belong to somebody else: "+finding)
			shared++
		}
	}
	if shared > 0 {
		i.Say("warning: tokens whose serial number another account has: %d. The report names them. If it is the same "+
			"token, its codes open both accounts, so remove it from one. Otherwise, give --same-serial", shared)
	}
	return nil
}

// sayWhatToDoWithFile is the last word of an import that has succeeded.
func (i *FileImport) sayWhatToDoWithFile(rows []*Row) {
	switch {
	case i.Path == "-", i.FileFormat == PhonesFormat:
	case i.isHandingOut():
		i.Say("%s still has the secrets: keep it encrypted and unchanged while you have key fobs to give out, and then destroy it", i.Path)
	case slices.ContainsFunc(rows, func(r *Row) bool { return len(r.Notes) > 0 }):
		i.Say("%s still has the secrets: destroy it after you have read the report's notes and tried a code", i.Path)
	default:
		i.Say("%s still has the secrets: destroy it", i.Path)
	}
}
