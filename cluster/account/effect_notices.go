package account

import (
	"crypto/sha256"
	"encoding/hex"

	"strongroom.internal/hsm/message"
)

// addNotices adds notices to a decision. Their ids are derived from the command's random bytes. A decision without an entry
// has no notices.
func (d *Decision) addNotices(cmd *Command, notices ...Notice) {
	if d.Entry == nil {
		return
	}
	for _, notice := range notices {
		notice.Account, notice.Time = cmd.Account, Time(d.Entry.Time)
		parts := []string{
			"strongroom/notice/v1", string(cmd.Salt), cmd.Account, notice.Kind.String(),
			message.Uint64(uint64(notice.Time)),
		}
		if count := d.countNotices(notice.Kind); count > 0 { // several notices of one kind
			parts = append(parts, message.Uint64(count))
		}
		sum := sha256.Sum256(message.Append(nil, parts...))
		notice.ID = hex.EncodeToString(sum[:12])
		d.Notices = append(d.Notices, notice)
	}
}

func (d *Decision) countNotices(kind NoticeKind) (count uint64) {
	for i := range d.Notices {
		if d.Notices[i].Kind == kind {
			count++
		}
	}
	return count
}

// devicesToNotify lists the devices that may decide a sign-in. For the zero SignIn it lists all devices, the suspended ones
// too.
func (s *State) devicesToNotify(signIn *SignIn) (ids []string) {
	for i := range s.Credentials {
		if credential := &s.Credentials[i]; credential.Kind == Device && credential.ID != signIn.Own &&
			(signIn.ID == "" || !s.isBarredByAccount(credential.ID)) {
			ids = append(ids, credential.ID)
		}
	}
	return ids
}

// notifyPhones sends a text message to each verified phone of a state, also to those of two-step verification.
func (d *Decision) notifyPhones(cmd *Command, state *State, notice Notice) {
	notice.Kind = NoticeTell
	for i := range state.Phones {
		if phone := &state.Phones[i]; phone.Verified != 0 {
			notice.Phone, notice.Number = phone.ID, phone.Number
			d.addNotices(cmd, notice)
		}
	}
	for i := range state.TwoStep.Phones {
		if phone := &state.TwoStep.Phones[i]; phone.Verified != 0 {
			notice.Phone, notice.Number = phone.ID, phone.Number
			d.addNotices(cmd, notice)
		}
	}
}

// notifyDevicesAndPhones sends the notice to the front-end, for the devices of state, and as a text message to
// the phones of state. A text message that can't be sent by the time until is dropped.
func (d *Decision) notifyDevicesAndPhones(cmd *Command, state *State, notice Notice, until Time) {
	notice.Devices = state.devicesToNotify(&SignIn{})
	d.addNotices(cmd, notice)
	d.notifyPhones(cmd, state, Notice{About: notice.Kind, Link: notice.Link, Ready: notice.Ready, Expires: until})
}

// stateToWarn is the state whose devices and phones are told of a command that may have removed some of them. It is the
// former one: otherwise a false reset would keep the news from the owner. d.Next must be set.
func (d *Decision) stateToWarn(policy Policy, prev *State) *State {
	if policy.Level < levelResetWarnsFormerOwner {
		return d.Next
	}
	return prev
}

// phoneRemovedTexts returns the text messages that announce a phone's removal. They go to all verified phones,
// including the removed one: removing the owner's number must not keep the news from the owner. It returns none if the
// policy doesn't ask for them, or if so many messages are queued that these would delay sign-in codes. The phone is
// removed in any case.
func (s *State) phoneRemovedTexts(policy Policy, removed *Phone, now Time) (list []Notice) {
	if !policy.TellPhones || !policy.Gateway || policy.NoticesFull {
		return nil
	}
	for i := range s.Phones {
		if phone := &s.Phones[i]; phone.Verified != 0 {
			notice := Notice{
				Kind: NoticeTell, About: NoticePhoneRemoved, Phone: phone.ID, Number: phone.Number,
				Expires: now + TellFor,
			}
			if phone.ID != removed.ID {
				notice.Masked = removed.Masked()
			}
			list = append(list, notice)
		}
	}
	return list
}

// notifyOfRecovery tells all devices through the front-end, and all phones through the gateway. state has the phones.
func (d *Decision) notifyOfRecovery(policy Policy, cmd *Command, state *State, kind NoticeKind, devices []string) {
	if state.Phantom {
		return
	}

	recovery := &state.Access.Recovery
	if d.Next != nil {
		recovery = &d.Next.Access.Recovery
	}
	d.addNotices(cmd, recoveryNotice(kind, state, recovery, devices))
	tell := func(phone, number string) {
		d.addNotices(cmd, Notice{
			Kind: NoticeTell, About: kind, Phone: phone, Number: number, Link: recovery.Nonce,
			Recovery: recovery.ID, Ready: recovery.ReadyAt(), Expires: recovery.Until(),
		})
	}
	for i := range state.Phones {
		if phone := &state.Phones[i]; phone.Verified != 0 {
			tell(phone.ID, phone.Number)
		}
	}

	for i := range state.TwoStep.Phones {
		if phone := &state.TwoStep.Phones[i]; phone.Verified != 0 && policy.Level >= levelRecoveryWarnsStepPhones {
			tell(phone.ID, phone.Number)
		}
	}
}

func recoveryNotice(kind NoticeKind, state *State, recovery *Recovery, devices []string) Notice {
	notice := Notice{
		Kind: kind, Recovery: recovery.ID, Nonce: recovery.Nonce, Link: recovery.Nonce, Ready: recovery.ReadyAt(),
		Credential: recovery.By, Devices: devices,
	}
	for i := range state.Phones {
		if state.Phones[i].Verified != 0 {
			notice.Phones = append(notice.Phones, state.Phones[i].ID)
		}
	}
	return notice
}

// notifyOfRemovalWait tells the devices and phones of the former state that the waiting period for a removal has begun.
func (d *Decision) notifyOfRemovalWait(cmd *Command, prev *State) {
	ready, link := d.Next.Removable, d.Next.removalVetoLink()
	d.addNotices(cmd, Notice{
		Kind: NoticeRemovalStarted, Ready: ready, Link: link, Devices: prev.devicesToNotify(&SignIn{}),
	})
	d.notifyPhones(cmd, prev, Notice{About: NoticeRemovalStarted, Link: link, Ready: ready, Expires: ready})
}

// notifyOfSuspension tells all devices and phones, the suspended ones too. Otherwise a thief with a front-end's key
// could keep the news from the owner. d.Next must be set.
func (d *Decision) notifyOfSuspension(cmd *Command, kind NoticeKind, credential string) {
	next := d.Next
	d.addNotices(cmd, next.suspensionNotice(kind, credential))
	d.notifyPhones(cmd, next, Notice{About: kind, Credential: credential, Expires: next.Time + TellFor})
}

func (s *State) suspensionNotice(kind NoticeKind, credentialID string) Notice {
	notice := Notice{Kind: kind, Credential: credentialID, Devices: s.devicesToNotify(&SignIn{})}
	if credential := s.Find(credentialID); credential != nil {
		notice.Name, notice.Device = credential.Name, credential.noticeDescription()
	} else if passkey := s.Passkey(credentialID); passkey != nil {
		return s.passkeyNotice(kind, passkey)
	}
	return notice
}

// notifyOfRevokedAppPasswords tells the owner which app passwords have ended. A Wi-Fi or mail client doesn't say why it
// can no longer connect. d.Next must be set.
func (d *Decision) notifyOfRevokedAppPasswords(policy Policy, cmd *Command, revoked []AppPassword) {
	if policy.Level < LevelContainment {
		return
	}

	for i := range revoked {
		d.addNotices(cmd, Notice{
			Kind: NoticeDeviceRemoved, Credential: revoked[i].ID, Name: revoked[i].Label,
			Device: NewDevice{Kind: "app_password"}, Devices: d.Next.devicesToNotify(&SignIn{}),
		})
	}
}

// signInNotice returns a notice that is filled in with the details of a sign-in.
func signInNotice(kind NoticeKind, signIn *SignIn) Notice {
	return Notice{
		Kind: kind, SignIn: signIn.ID, Nonce: signIn.Nonce, Purpose: signIn.Purpose, Expires: signIn.Expires,
		Device: signIn.Device, Place: signIn.Place,
		Reason: signIn.Reason, Service: signIn.Service,
	}
}

func credentialRemovedNotice(state *State, credential *Credential) Notice {
	return Notice{
		Kind: NoticeDeviceRemoved, Credential: credential.ID, Name: credential.Name,
		Device: credential.noticeDescription(), Devices: state.devicesToNotify(&SignIn{}),
	}
}

func (c *Credential) noticeDescription() NewDevice {
	return NewDevice{
		Kind: c.Kind.String(), Name: c.Name, Model: c.Model, Platform: c.Platform, SystemVersion: c.SystemVersion,
	}
}

func (s *State) passkeyNotice(kind NoticeKind, passkey *Passkey) Notice {
	return Notice{
		Kind: kind, Credential: passkey.ID, Name: passkey.Name, Device: NewDevice{Kind: "passkey"},
		Devices: s.devicesToNotify(&SignIn{}),
	}
}

func (s *State) backupCodesNotice(kind NoticeKind) Notice {
	return Notice{
		Kind: kind, Credential: BackupCodesID, Device: NewDevice{Kind: "backup_codes"},
		Devices: s.devicesToNotify(&SignIn{}),
	}
}

// twoStepNotice is a notice for the front-end and the account's devices. s is the new state.
func (s *State) twoStepNotice(kind NoticeKind) Notice {
	return Notice{Kind: kind, Devices: s.devicesToNotify(&SignIn{})}
}

// listPhoneRemovedNotices returns the notice that a confirmed phone was removed, and the text messages about it.
func (s *State) listPhoneRemovedNotices(policy Policy, phone *Phone, now Time) []Notice {
	removed := Notice{
		Kind: NoticePhoneRemoved, Phone: phone.ID, Masked: phone.Masked(), Devices: s.devicesToNotify(&SignIn{}),
	}
	return append([]Notice{removed}, s.phoneRemovedTexts(policy, phone, now)...)
}
