package account

import "crypto/sha256"

func init() {
	hash := sha256.Sum256([]byte("token"))
	goldenStates["state-managed"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436, Suspended: start,
		Management: Management{From: start, HadFactor: true, Erase: start + 7*day},
		Invitation: Invitation{Hash: hash, From: start, Expires: start + 7*day, Reset: true, Credential: "app"},
	}
	goldenCommands["command-invite"] = goldenCommand(func(c *Command) { c.Invite = &Invite{Hash: hash, Expires: start + 7*day} })
	goldenStates["state-pass"] = &State{
		Version: 1, Salt: []byte("0123456789abcdef"), Created: start, Time: start, Keys: 0x303132333436,
		Invitation: Invitation{Hash: hash, From: start, Expires: start + 7*day, Reset: true, Additional: true},
		Pass:       Pass{Left: [][sha256.Size]byte{hash}, Added: start, From: start + hour, Expires: start + day, LastUsed: start + hour},
	}
	goldenCommands["command-verify-pass"] = goldenCommand(func(c *Command) {
		c.VerifyBackupCode, c.Claims.Service = &VerifyBackupCode{MAC: hash[:], PassAdded: start, PassProof: hash[:]}, "vpn"
	})
	goldenCommands["command-suspend-several"] = goldenCommand(func(c *Command) {
		c.Suspend, c.Claims.OnBehalfOf = &Suspend{Credentials: []string{"app", "key"}}, "9f86d081884c7d659a2feaa0c55ad015"
	})
	goldenCommands["command-manage"] = goldenCommand(func(c *Command) { c.Manage = &Manage{} })
	goldenCommands["command-erase-leaver"] = goldenCommand(func(c *Command) { c.Delete = &Delete{Leaver: true} })
}
