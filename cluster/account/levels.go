package account

// The feature levels from which rules hold. Compare them with Policy.Level: older commands are decided by the rules of their time.
const (
	levelProofsEndForGood      = 5 // proofs.go
	levelPendingWaysEnd        = 5 // pending.go
	levelUnusedSeedsExpire     = 5
	levelResetWarnsFormerOwner = 5 // the phones and devices that a reset removes are told of it
	levelSignInsMakeRoom       = 5 // a new sign-in replaces an open one, whatever their purposes
	levelNoCodesInVain         = 5 // no device is asked and no code is sent for a sign-in that takes none
	levelRemembersCalls        = 5 // SignIn.Called

	// LevelProofGenerations is the level from which State.ProofGeneration means something.
	LevelProofGenerations = levelProofsEndForGood
	// LevelPasskeyTransports is the level from which a node may set AddPasskey.Transports.
	LevelPasskeyTransports = 5
)
