package account

import "slices"

// endProofsOfClosedCredentials ends the proofs of each credential that a command has suspended or removed. Apply calls it after
// every command, so that no kind of command can forget it. s is the new state.
func (s *State) endProofsOfClosedCredentials(policy Policy, prev *State, cmd *Command) {
	spared := ""
	// the owner needs the sign-in at hand to add a device in the place of those that are removed
	if cmd.ChangePassword != nil {
		spared = cmd.ChangePassword.SignIn
	} else if stepUp := prev.findStepUpOfRemoval(policy, cmd); stepUp != nil {
		spared = stepUp.ID
		if i := s.signInIndex(spared); i >= 0 && !s.hasCredential(stepUp.Prover()) {
			s.cloneSignIn(i).HasOutlivedFactor = true
		}
	}

	for _, credential := range s.credentialsClosedSince(prev) {
		s.endProofsOf(credential, spared)
	}
	// Ids are random, so only the backup codes and the pass come back under theirs.
	s.EndedProofs.Credentials = copyWithout(s.EndedProofs.Credentials, func(ended EndedCredentialProofs) bool {
		return ended.Credential != BackupCodesID && ended.Credential != PassID && !s.hasCredential(ended.Credential)
	})
}

// credentialsClosedSince lists the credentials that were suspended since the former state, those that share a seed with them, and
// the removed ones that a sign-in or a grant names as its proof.
func (s *State) credentialsClosedSince(prev *State) (closed []string) {
	for _, suspension := range s.Suspensions {
		if prev.SuspendedAt(suspension.Credential) != 0 {
			continue
		}
		closed = append(closed, suspension.Credential)
		for i := range s.Credentials {
			if credential := &s.Credentials[i]; hasSameSeed(credential, s.Find(suspension.Credential)) {
				closed = append(closed, credential.ID)
			}
		}
	}

	noteIfRemoved := func(credential string) {
		if !s.hasCredential(credential) && prev.hasCredential(credential) {
			closed = append(closed, credential)
		}
	}
	for i := range s.SignIns {
		if signIn := &s.SignIns[i]; signIn.End == Verified {
			noteIfRemoved(signIn.Prover())
		}
	}
	if grant := s.Access.findGrant(GrantReset); grant != nil {
		noteIfRemoved(credentialOfChannel(grant.By))
	}
	slices.Sort(closed)
	return slices.Compact(closed)
}
