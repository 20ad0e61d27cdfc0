package account

// EnterRotation returns the state as adjusted for the key rotation. As with Enter, each read does this, until the
// next write stores the result.
//
// All trusted browsers are revoked. Codes that were already sent, and the owner's veto links, go on working with the
// old keys. Grants and the link that turns two-factor protection off go on working too, unless the old keys were
// stolen: the thief could compute their tokens.
func (s *State) EnterRotation(rotation Rotation) *State {
	if s == nil || s.KeyVersions.Present >= rotation.Version {
		return s
	}

	next := *s
	next.KeyVersions = KeyVersions{
		Present: rotation.Version, Former: s.KeyVersions.Present, LastCode: s.Channels.Made,
		LastStepCode: s.TwoStep.Made,
	}
	next.Browsers = Browsers{}
	next.liftSuspensions(func(id string) bool { return s.Browser(id) != nil })
	kept := s.VetoLinks(s.Time)
	if rotation.AfterTheft <= s.KeyVersions.Present {
		kept = append(kept, s.Enrolment.Link)
		for _, grant := range s.Access.Grants {
			kept = append(kept, grant.Random)
		}
	}

	for _, nonce := range kept {
		if len(nonce) > 0 {
			next.KeyVersions.Tokens = append(next.KeyVersions.Tokens, FormerToken{nonce, s.KeyVersions.OfToken(nonce)})
		}
	}
	return &next
}

// ApplyRotation completes a decision about prev in a cluster whose keys have been rotated. A new record gets the
// present version, and each log entry names the version that was used.
func (d *Decision) ApplyRotation(rotation Rotation, prev *State, cmd *Command) {
	if rotation.Version == 0 {
		return
	}
	// the node evaluated an attempt before it knew of the rotation
	if cmd.FingerprintKey != 0 && cmd.FingerprintKey < rotation.Version {
		*d = staleDecision
		return
	}

	if d.Next != nil {
		d.Next.KeyVersions.Present = rotation.Version
	}
	for _, entry := range d.Entries() {
		if entry.Key != CodeKey && entry.Key != PepperKey && entry.Key != deviceTrustKey {
			continue
		}
		entry.KeyVersion = rotation.Version
		if prev != nil && (entry == d.Entry || cmd.Fetch != nil) {
			entry.KeyVersion = max(prev.findUsedKeyVersion(cmd), 1)
		}
	}
}

// findUsedKeyVersion returns the version of the key with which a command's secret was made or compared.
func (s *State) findUsedKeyVersion(cmd *Command) uint32 {
	versions := &s.KeyVersions
	switch {
	case cmd.MakeBackupCodes != nil:
		return cmd.MakeBackupCodes.Pepper
	case cmd.VerifyBackupCode != nil:
		return cmd.VerifyBackupCode.Pepper
	case cmd.CreateAppPassword != nil && len(cmd.CreateAppPassword.Password.MAC) > 0:
		return cmd.CreateAppPassword.Password.Pepper
	case cmd.VerifyAppPassword != nil && s.HasAppPassword(cmd.VerifyAppPassword.MAC):
		return s.AppPasswords.List[s.AppPasswords.indexOfMAC(cmd.VerifyAppPassword.MAC)].Pepper
	case cmd.VerifyTwoStep != nil && cmd.VerifyTwoStep.Recovery:
		return cmd.VerifyTwoStep.Pepper
	case cmd.VerifyTwoStep != nil:
		return versions.OfStepCode(cmd.VerifyTwoStep.Code)
	case cmd.Enter != nil && len(cmd.Enter.Codes) > 0:
		return versions.OfCode(cmd.Enter.Codes[0].N)
	case cmd.Fetch != nil && s.SignIn(cmd.Fetch.SignIn) != nil:
		return versions.OfCode(s.SignIn(cmd.Fetch.SignIn).Code(DeviceChannel(cmd.Fetch.Device)))
	case cmd.VerifyPhone != nil:
		return versions.OfCode(cmd.VerifyPhone.Code)
	case cmd.RecoveryAct != nil && cmd.RecoveryAct.Attempt != nil:
		return versions.OfCode(cmd.RecoveryAct.Attempt.Code)
	case cmd.Veto != nil:
		return versions.OfToken(cmd.Veto.Link)
	case cmd.Unprotect != nil:
		return versions.OfToken(cmd.Unprotect.Link)
	case cmd.RedeemGrant != nil:
		return versions.OfToken(cmd.RedeemGrant.Random)
	}
	return versions.Present
}
