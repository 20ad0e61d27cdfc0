package machine

import (
	"crypto/sha256"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm/message"
)

// PasswordPermitScope returns what a permit from the password alone is bound to, besides the account's own record. Such
// a permit needs no account, so it must end for good with whatever an empty record wouldn't show: a restore, a policy
// that has demanded more for a while, and the erasure of an account of that name.
func (s State) PasswordPermitScope(tenant, name string) ([]byte, error) {
	epoch, err := s.Epoch()
	if err != nil {
		return nil, err
	}
	tightenings, err := s.readTightenings(tenant)
	if err != nil {
		return nil, err
	}
	erasures, err := readOrZero[uint64](s, erasuresKey(tenant, name))
	if err != nil {
		return nil, err
	}

	return message.New(message.Uint32(epoch.Number), message.Uint32(tightenings.Passwords),
		message.Uint32(tightenings.Waivers), message.Uint64(erasures)), nil
}

// erasuresKey names the counter of erased accounts that a name shares with one in 65,536 others. A record for each name
// would keep what the erasure is to remove.
func erasuresKey(tenant, name string) string {
	sum := sha256.Sum256(message.New("strongroom/erasures/v1", name))
	return erasuresPrefix + tenant + "\x00" + string(sum[:2])
}

// prepareErasureCount returns a function that counts the erasure of an account.
func prepareErasureCount(tx Tx, tenant, name string) (write func(), err error) {
	isCounted, err := State{tx}.AtLeast(account.LevelPermits)
	if err != nil || !isCounted {
		return func() {}, err
	}

	key := erasuresKey(tenant, name)
	count, err := readOrZero[uint64](State{tx}, key)
	return func() { tx.Set([]byte(key), Encode(count+1)) }, err
}
