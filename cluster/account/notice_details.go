package account

// The details of a notice let a front-end tell an enrolment from a change that deserves a warning. No notice is left out for them.

// enrolmentPeriod is how long, in milliseconds, the first use of an account's only passkey or device still counts as a
// part of enrolling it.
const enrolmentPeriod Time = 60 * 60 * 1000

// addNoticeDetails adds a notice if a seed has had its first right code, and fills in the details of all notices.
// d.Next must be set.
func (d *Decision) addNoticeDetails(policy Policy, prev *State, cmd *Command) {
	if policy.Level < levelNoticeDetails || prev == nil {
		return
	}

	isFirstProof := d.Result.Outcome == Accepted && prev.hasOnlyUntriedFactor(d.Next.Time)
	for i := range prev.Credentials {
		if credential := d.Next.Find(prev.Credentials[i].ID); prev.Credentials[i].Unused &&
			credential != nil && !credential.Unused {
			d.addNotices(cmd, Notice{
				Kind: NoticeSeedConfirmed, Credential: credential.ID, Name: credential.Name,
				Device: credential.noticeDescription(),
			})
			isFirstProof = isFirstProof || !prev.hasFactor()
		}
	}

	for i := range d.Notices {
		notice := &d.Notices[i]
		if at := d.Next.signInIndex(notice.SignIn); notice.Kind == NoticeVerified && isFirstProof && at >= 0 {
			d.Next.cloneSignIn(at).Enrols = true
		}
		notice.addDetails(prev, d.Next, cmd)
	}
}

func (n *Notice) addDetails(prev, next *State, cmd *Command) {
	switch n.Kind {
	case NoticeDeviceAdded:
		seed := next.Find(n.Credential)
		isOwnFactor := cmd.AddPasskey != nil || seed != nil && seed.Kind == Device // the staff imports tokens
		n.Unused = seed != nil && seed.Unused
		n.First = isOwnFactor && !prev.hasFactor()
		n.WithFirst = prev.isEnrolmentSignIn(cmd)
	case NoticeSeedConfirmed:
		n.First = !prev.hasFactor()
	case NoticeDeviceRemoved:
		seed := prev.Find(n.Credential)
		n.Unused = seed != nil && seed.Unused
	case NoticeBackupCodeUsed:
		n.Last = len(next.BackupCodes.Left) == 0
	case NoticePasskeyCopied:
		key := next.Passkey(n.Credential)
		n.Synced = key != nil && key.Synced
	}
}

// hasOnlyUntriedFactor reports that the account's one factor is a new passkey or device that has proved nothing yet.
func (s *State) hasOnlyUntriedFactor(at Time) bool {
	rest := *s
	isUntried := func(added, lastUsed Time) bool { return lastUsed == 0 && at-added < enrolmentPeriod }
	switch keys, seeds := s.Passkeys.List, s.Credentials; {
	case len(keys) == 1 && isUntried(keys[0].Added, keys[0].LastUsed):
		rest.Passkeys.List = nil
	case len(seeds) == 1 && seeds[0].Kind == Device && isUntried(seeds[0].Added, seeds[0].LastUsed):
		rest.Credentials = nil
	default:
		return false
	}
	return !rest.hasFactor()
}

// isEnrolmentSignIn reports whether a command adds the account's first backup codes or first passkey, within the
// sign-in in which the person has just enrolled.
func (s *State) isEnrolmentSignIn(cmd *Command) bool {
	var signIn *SignIn
	switch {
	case cmd.MakeBackupCodes != nil && s.BackupCodes.Added == 0:
		signIn = s.SignIn(cmd.MakeBackupCodes.SignIn)
	case cmd.AddPasskey != nil && cmd.AddPasskey.Invitation == "" && len(s.Passkeys.List) == 0:
		signIn = s.SignIn(cmd.AddPasskey.SignIn)
	}
	return signIn != nil && signIn.Enrols
}
