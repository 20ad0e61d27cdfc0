package node

import (
	"context"
	"slices"
	"strings"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
)

// SealNumber seals a phone number in E.164 format, as accounts keep it. A number that the account has under an earlier pepper keeps
// that text, because accounts compare sealed numbers.
func (n *Node) SealNumber(ctx context.Context, tenant, name, number string) (string, error) {
	keysByVersion, err := n.derivePhoneNumberKeys(ctx, tenant, name)
	if err != nil {
		return "", err
	}
	state, err := n.Account(tenant, name)
	if err == nil {
		err = n.sealClearPhoneNumbers(ctx, tenant, name, state) // otherwise the account wouldn't know that it has the number
	}
	for _, keys := range keysByVersion[1:] {
		if sealed := account.SealNumber(keys, number); state.HasNumber(sealed) {
			return sealed, err
		}
	}
	return account.SealNumber(keysByVersion[0], number), err
}

// decryptPhoneNumber returns a notice's number in E.164 format. Notices of an earlier release have it in clear.
// phone is the account's record of that number, or nil if it has none any more.
func (n *Node) decryptPhoneNumber(ctx context.Context, tenant string, notice *account.Notice, phone *account.Phone) (string, error) {
	if strings.HasPrefix(notice.Number, "+") {
		return notice.Number, nil
	}

	sets, err := View(n, machine.State.KeySets)
	if err != nil {
		return "", err
	}
	added := notice.Time
	if phone != nil {
		added = phone.Added
	}

	var errOpen error
	for _, version := range orderPepperVersions(sets, added) {
		keys, err := n.computePepperMACs(ctx, version, account.NumberMessages(tenant, notice.Account))
		if err != nil {
			return "", err
		}

		var opened string
		if opened, errOpen = account.OpenNumber(keys, notice.Number); errOpen == nil {
			return opened, nil
		}
	}
	return "", errOpen
}

// orderPepperVersions returns all versions, in the order in which they are tried for a number that was added at a time.
// Each try costs a TPM five commands. The version of that time comes first, because a number is never sealed again. Later
// ones follow, for a number that an earlier release stored in clear.
func orderPepperVersions(sets machine.KeySets, added account.Time) []uint32 {
	var earlier, later []uint32
	for i, set := range sets {
		if wasReplaced := i+1 < len(sets) && sets[i+1].Activated <= added; wasReplaced {
			earlier = append(earlier, set.Version)
		} else {
			later = append(later, set.Version)
		}
	}

	slices.Reverse(earlier)
	return append(later, earlier...)
}

// derivePhoneNumberKeys returns an account's pair of keys under each version of the pepper, the present one first.
func (n *Node) derivePhoneNumberKeys(ctx context.Context, tenant, name string) (keysByVersion [][][]byte, err error) {
	versions, err := n.listPepperVersions()
	if err != nil {
		return nil, err
	}
	for _, version := range versions {
		keys, err := n.computePepperMACs(ctx, version, account.NumberMessages(tenant, name))
		if err != nil {
			return nil, err
		}
		keysByVersion = append(keysByVersion, keys)
	}
	return keysByVersion, nil
}
