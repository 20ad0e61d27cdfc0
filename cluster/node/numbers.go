package node

import (
	"context"
	"strings"

	"strongroom.internal/cluster/account"
)

// SealNumber seals a phone number in E.164 format, as accounts keep it.
func (n *Node) SealNumber(ctx context.Context, tenant, name, number string) (string, error) {
	keys, err := n.derivePhoneNumberKeys(ctx, tenant, name)
	if err != nil {
		return "", err
	}
	state, err := n.Account(tenant, name)
	if err == nil {
		err = n.sealClearPhoneNumbers(ctx, tenant, name, state) // otherwise the account wouldn't know that it has the number
	}
	return account.SealNumber(keys, number), err
}

// decryptPhoneNumber returns a number in E.164 format. Notices of an earlier release have it in clear.
func (n *Node) decryptPhoneNumber(ctx context.Context, tenant, name, number string) (string, error) {
	if strings.HasPrefix(number, "+") {
		return number, nil
	}
	keys, err := n.derivePhoneNumberKeys(ctx, tenant, name)
	if err != nil {
		return "", err
	}
	return account.OpenNumber(keys, number)
}

func (n *Node) derivePhoneNumberKeys(ctx context.Context, tenant, name string) ([][]byte, error) {
	keys, err := n.Pool.Pepper(ctx, account.NumberMessages(tenant, name))
	if err != nil {
		return nil, ModuleError("making the keys of phone numbers", err)
	}
	return keys, nil
}
