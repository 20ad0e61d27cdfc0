package node

import (
	"context"
	"strings"

	"strongroom.internal/cluster/account"
)

// SealNumber seals a phone number in E.164 format, as accounts keep it.
func (n *Node) SealNumber(ctx context.Context, tenant, name, number string) (string, error) {
	keys, err := n.numberKeys(ctx, tenant, name)
	if err != nil {
		return "", err
	}
	state, err := n.Account(tenant, name)
	if err == nil {
		err = n.sealNumbers(ctx, tenant, name, state) // otherwise the account wouldn't know that it has the number
	}
	return account.SealNumber(keys, number), err
}

// openNumber is a number in E.164 format. Notices of an earlier release have it in clear.
func (n *Node) openNumber(ctx context.Context, tenant, name, number string) (string, error) {
	if strings.HasPrefix(number, "+") {
		return number, nil
	}
	keys, err := n.numberKeys(ctx, tenant, name)
	if err != nil {
		return "", err
	}
	return account.OpenNumber(keys, number)
}

func (n *Node) numberKeys(ctx context.Context, tenant, name string) ([][]byte, error) {
	keys, err := n.Pool.Pepper(ctx, account.NumberMessages(tenant, name))
	if err != nil {
		return nil, ModuleError("making the keys of phone numbers", err)
	}
	return keys, nil
}
