package machine

import "strongroom.internal/cluster/account"

// Some safe defaults would lock users of an existing tenant out. So the cluster records which tenants it had when it
// reached account.LevelSafeDefaults, and connectors name the step that makes those safe.

// UpgradeTime returns when a tenant that is older than account.LevelSafeDefaults has reached that level, or now if the
// cluster is still below it. It returns 0 for a newer tenant.
func (s State) UpgradeTime(tenant string, now account.Time) (account.Time, error) {
	if isUpgraded, err := s.AtLeast(account.LevelSafeDefaults); err != nil || !isUpgraded {
		return now, err
	}
	return readOrZero[account.Time](s, upgradedPrefix+tenant)
}

// addUpgradeTimes has the decision to reach account.LevelSafeDefaults record the tenants that exist.
func (d *decision) addUpgradeTimes(tx Tx, now account.Time) error {
	tenants, err := State{tx}.Tenants()

	writeLevel := d.write
	d.write = func() {
		writeLevel()
		for _, tenant := range tenants {
			tx.Set([]byte(upgradedPrefix+tenant), Encode(now))
		}
	}
	return err
}
