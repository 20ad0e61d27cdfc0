package account

// The details of a notice let a front-end tell an enrolment from a change that deserves a warning. No notice is left out for them.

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

// notifyOfKeysOnlyChange tells the owner if keys-only mode, which accepts nothing but passkeys, was turned on or off. A
// reset or a recovery ends it too. d.Next must be set.
func (d *Decision) notifyOfKeysOnlyChange(policy Policy, cmd *Command, prev *State) {
	switch isOn := d.Next.Passkeys.Only; {
	case prev == nil || prev.Passkeys.Only == isOn:
	case isOn:
		d.notifyDevicesAndPhones(cmd, d.Next, Notice{Kind: NoticeKeysOnlyOn}, d.Next.Time+TellFor)
	default:
		d.notifyDevicesAndPhones(cmd, d.stateToWarn(policy, prev), Notice{Kind: NoticeKeysOnlyOff}, d.Next.Time+TellFor)
	}
}

// setLanguageOfCodes tells the gateway in which language to send the decision's codes.
func (d *Decision) setLanguageOfCodes(language string) {
	for i := range d.Notices {
		if d.Notices[i].Kind == NoticeSend {
			d.Notices[i].Language = language
		}
	}
}
