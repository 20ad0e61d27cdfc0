package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/safe"
	"strongroom.internal/cluster/machine"
)

// custodyFlags say who gets a safe that is made, copied or given new secrets.
type custodyFlags struct {
	named    machine.Custodians
	isSingle bool
}

func (f *custodyFlags) addTo(c *cobra.Command) {
	c.Flags().StringVar(&f.named.Keeper, "keeper", "", "Operator who keeps the safe's folder (default: as before, or you)")
	c.Flags().StringVar(&f.named.Holder, "secret-holder", "",
		"Operator who alone knows the safe's secrets, and types them here (default: as before, or ask)")
	c.Flags().BoolVar(&f.isSingle, "single-custodian", false,
		"Let one person or job have both the safe and its secrets; the status names them")
	c.MarkFlagsMutuallyExclusive("secret-holder", "single-custodian")
}

func (f *custodyFlags) isSet() bool { return *f != custodyFlags{} }

// choose returns two operators, or one if somebody has said so. usual has the defaults, which needn't be operators.
func (f *custodyFlags) choose(t *term.Terminal, roster *machine.Roster, usual machine.Custodians) (c machine.Custodians, err error) {
	var names []string
	for _, operator := range roster.Operators {
		names = append(names, operator.Name)
	}
	for _, name := range []string{f.named.Keeper, f.named.Holder} {
		if name != "" && !slices.Contains(names, name) {
			return c, term.WithExit(term.ExitUsage, fmt.Errorf("%q is not one of the operators %s", name, strings.Join(names, ", ")))
		}
	}
	if len(names) == 1 { // a lab
		return machine.Custodians{Keeper: names[0], Holder: names[0]}, nil
	}

	// Whoever feeds the secrets to a command without a terminal has them, and the folder too.
	isAttended := term.IsTerminal(t.In) && t.SecretsDir == ""
	if !isAttended && !f.isSingle {
		return c, term.WithExit(term.ExitUsage, errors.New("a safe takes two people at a terminal: one keeps its folder, and the "+
			"other types its secrets. Nothing was done. To let one person or job have both, add --single-custodian"))
	}

	pick := func(name string, candidates []string, question string) (string, error) {
		if slices.Contains(candidates, name) {
			return name, nil
		}
		if !term.IsTerminal(t.In) {
			return "", term.WithExit(term.ExitUsage, errors.New("name the operator who keeps the safe with --keeper"))
		}
		return t.Choose(question, candidates...)
	}
	if c.Keeper, err = pick(cmp.Or(f.named.Keeper, usual.Keeper), names, "Who keeps the safe's folder"); err != nil {
		return c, err
	}
	if f.isSingle {
		c.Holder = c.Keeper
		return c, nil
	}

	if f.named.Holder == c.Keeper {
		return c, term.WithExit(term.ExitUsage, fmt.Errorf("%s keeps the folder, so name another --secret-holder, "+
			"or give --single-custodian", c.Keeper))
	}
	others := slices.DeleteFunc(names, func(name string) bool { return name == c.Keeper })
	c.Holder, err = pick(cmp.Or(f.named.Holder, usual.Holder), others, "Who holds the safe's secrets, and is here to type them")
	return c, err
}

// chooseAgain is choose for a safe whose folder has the operators. A keeper who has left is followed by whoever runs the command.
func (o *connection) chooseAgain(f *custodyFlags, s *safe.Safe, usual machine.Custodians) (machine.Custodians, error) {
	known, err := s.ReadRoster()
	if err != nil || known == nil { // then there are no operators to name
		return machine.Custodians{}, err
	}
	roster, err := known.Present()
	if err != nil {
		return machine.Custodians{}, err
	}

	if roster.Operator(usual.Keeper) == nil {
		file, _ := o.readClientConfigFile() // a safe's machine needs none
		usual.Keeper = filepath.Base(cmp.Or(o.credentials, file.Credentials))
		if usual.Keeper == usual.Holder && !f.isSingle { // they know the present secrets
			usual.Keeper = ""
		}
	}
	return f.choose(o.Terminal, roster, usual)
}

// chooseCopysCustodians keeps those of an existing second safe, unless the first one's secrets or the operators have changed.
func (o *connection) chooseCopysCustodians(f custodyFlags, s, second *safe.Safe, isNew bool) (machine.Custodians, error) {
	ours, errOurs := s.OwnCustody()
	theirs, errTheirs := second.OwnCustody()
	known, errKnown := s.ReadRoster()
	if err := errors.Join(errOurs, errTheirs, errKnown); err != nil || known == nil {
		return machine.Custodians{}, err
	}
	roster, err := known.Present()
	if err != nil {
		return machine.Custodians{}, err
	}

	isUnchanged := theirs.Renewals >= ours.Renewals && len(theirs.Custodians.ListLeavers(roster)) == 0
	if !isNew && isUnchanged && !f.isSet() {
		return theirs.Custodians, nil
	}

	// The copy gets the first safe's passphrase, so its holder is the same. That person must not get the folder.
	usual := ours.Custodians
	if keeper := theirs.Custodians.Keeper; roster.Operator(keeper) != nil && keeper != usual.Holder && !usual.IsSingle() {
		usual.Keeper = keeper
	}
	if !usual.IsSingle() && usual.Holder != "" && !f.isSingle && cmp.Or(f.named.Holder, usual.Holder) != usual.Holder {
		return usual, term.WithExit(term.ExitUsage, fmt.Errorf("%s holds the secrets of the first safe, and so of its copies. "+
			"`strongroom ceremony --renew-secrets` changes that", usual.Holder))
	}
	if !usual.IsSingle() && usual.Holder != "" && !f.isSingle {
		f.named.Holder = usual.Holder
	}
	f.isSingle = f.isSingle || ours.Custodians.IsSingle() && f.named.Holder == ""
	return o.chooseAgain(&f, s, usual)
}

// renewSecrets ends a ceremony, after which the safe knows the present operators.
func (o *connection) renewSecrets(ctx context.Context, f *custodyFlags, s *safe.Safe, cluster *client.Client) error {
	own, err := s.OwnCustody()
	if err != nil {
		return err
	}
	next, err := o.chooseAgain(f, s, own.Custodians)
	if err != nil {
		return err
	}
	if err := s.RenewSecrets(ctx, next); err != nil {
		return err
	}

	seen, err := cluster.GetCluster(ctx)
	if err != nil {
		return err
	}
	o.Say("run `strongroom key copy` for each second safe. Then destroy the old secrets, and all old copies of the folders")
	return s.Report(ctx, cluster, seen)
}

// warnOfLeavingCustodians says what a proposal to change the operators leaves to renew.
func (o *connection) warnOfLeavingCustodians(q request, p *wire.Proposal) {
	seen, err := q.GetCluster(q.ctx)
	if err != nil || seen.Recovery == nil {
		return // the status asks for it in any case
	}

	for _, s := range seen.Recovery.Safes {
		for _, name := range slices.Compact([]string{s.Keeper, s.SecretHolder}) {
			isRemoved := strings.Contains(p.Text, fmt.Sprintf("\nremove: %q,", name))
			if !isRemoved || strings.Contains(p.Text, fmt.Sprintf("\nadd: %q,", name)) {
				continue
			}

			advice := "`strongroom ceremony --renew-secrets`, and `strongroom key copy` for each second safe"
			if s.Keeper == s.SecretHolder {
				advice += ". Then rotate the wrapping key, because they may have a copy that works"
			}
			o.Warn(fmt.Sprintf("%s is a custodian of the safe %q. Have them hand over what they have. After this change, run %s",
				name, s.Name, advice))
		}
	}
}

// listCustodyNotes names the safes that one person has, and those whose custodians aren't known.
func (s *clusterStatus) listCustodyNotes() (notes []string) {
	if s.Recovery == nil || s.Approvals < 2 {
		return nil
	}

	const handOver = "`strongroom ceremony --renew-secrets` gives it to two people"
	for _, known := range s.Recovery.Safes {
		switch {
		case known.Keeper != "" && known.Keeper == known.SecretHolder:
			notes = append(notes, fmt.Sprintf("%s alone has the safe %q and its secrets, and so can read every seed. %s",
				known.Keeper, known.Name, handOver))
		case known.Keeper == "" && known.Approved:
			notes = append(notes, fmt.Sprintf("not checked: who has the safe %q and its secrets. %s", known.Name, handOver))
		}
	}
	return notes
}
