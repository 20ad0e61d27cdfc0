package node

import (
	"context"
	"strings"

	"strongroom.internal/cluster/account"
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

// decryptPhoneNumber returns a number in E.164 format. Notices of an earlier release have it in clear.
func (n *Node) decryptPhoneNumber(ctx context.Context, tenant, name, number string) (opened string, err error) {
	if strings.HasPrefix(number, "+") {
		return number, nil
	}
	keysByVersion, err := n.derivePhoneNumberKeys(ctx, tenant, name)
	for _, keys := range keysByVersion {
		if opened, err = account.OpenNumber(keys, number); err == nil {
			break
		}
	}
	return opened, err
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
