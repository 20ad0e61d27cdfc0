package account

import "strongroom.internal/hsm/otp"

// All bounds of the package, with their reasons. Lengths are in bytes. A later release may widen a bound, but never
// narrow it: the log holds commands that were within it.
const (
	// MaxCredentials is the maximum that policy can set. It also limits the work of one attempt: 30 authenticators with
	// 3 steps each are 90 MACs.
	MaxCredentials = 30
	// DefaultCredentials applies if policy says nothing: a person's devices, and some of the family's.
	DefaultCredentials = 25

	// Budget is the highest probability of a successful guess that is allowed between two successes, before delays
	// begin. The unit is 1e-8, so 10,000 units are 1 in 10,000.
	Budget = 10_000
	// MaxFailures is how many failures in a row lock an account for good: NIST SP 800-63B, Section 5.2.2.
	MaxFailures = 100
	// FirstDelay and MaxDelay are the shortest and the longest delay, in milliseconds. People can wait for a minute.
	// Nobody should be locked out for more than a day by somebody else's guesses.
	FirstDelay Time = 60 * 1000
	MaxDelay   Time = 24 * 60 * 60 * 1000

	// CoalesceFor is for how long refused attempts are counted under one log entry, in milliseconds. So guessing at one
	// account makes at most 144 entries a day.
	CoalesceFor Time = 10 * 60 * 1000

	// MaxDrift is the largest clock error of a credential that is remembered, in steps. Ten steps of 30 s are five
	// minutes. A token that is off by more is broken.
	MaxDrift = 10
	// DriftCodes is how many accepted codes in a row must show the same clock drift before the window moves. Two
	// wouldn't do, because anybody may type two codes late.
	DriftCodes = 3
	// skewSteps is how many steps before and after the expected one are accepted. RFC 6238, Section 5.2, recommends at most
	// one for the delay of the network; the other is for clocks.
	skewSteps = 1
	// LookAhead is how many counters after the expected one are accepted (RFC 4226, Section 7.4), for codes that were
	// made and not used.
	LookAhead = 5
	// ResyncSteps and ResyncCounters limit the search for two consecutive codes: steps in both directions, counters
	// ahead.
	ResyncSteps    = MaxDrift
	ResyncCounters = 100

	// MaxLag is how far an attempt's time may be behind the account's, in milliseconds. Nodes' clocks differ by at most
	// a second; the rest is for queues. An attempt that is older is evaluated again.
	MaxLag Time = 5 * 1000

	// MaxRequests and RequestLife limit how many answers an account remembers for retries, and for how long. A retry
	// comes within seconds, and no person makes sixteen requests within ten minutes.
	MaxRequests      = 16
	RequestLife Time = 10 * 60 * 1000

	// MaxSignIns is how many sign-ins an account remembers, open and ended. Nobody signs in on nine devices at once.
	MaxSignIns = 8
	// maxKeptProofs is how many recently verified sign-ins are protected from eviction: a sign-in, and a step-up after
	// it.
	maxKeptProofs = 2
	// MaxResets is how many sign-ins for a password reset an account remembers. They are counted apart from MaxSignIns,
	// because anybody can begin one without a password.
	MaxResets = 2
	// DefaultSignInMinutes and MaxSignInMinutes are for how long a sign-in and its codes live.
	DefaultSignInMinutes = 10
	MaxSignInMinutes     = 60
	// KeepSignIns is for how long an expired sign-in is remembered if there is room, in milliseconds.
	KeepSignIns Time = 60 * 60 * 1000
	// MaxLive is the maximum number of live codes in all sign-ins of an account. With it, an attempt on the default 25
	// devices stays within the budget: 25 x 300 + 16 x 100 units.
	MaxLive = 16
	// QuietAfter is the number of denied sign-ins within QuietFor milliseconds after which devices get no more prompts,
	// until the first denial is that old. In a known attack, prompts come until somebody allows one by mistake.
	QuietAfter      = 3
	QuietFor   Time = 60 * 60 * 1000

	// MaxPrompts is the number of unanswered sign-ins within PromptsWithin milliseconds after which devices get no more
	// prompts, until the first of them is that old. People who are interrupted abandon two or three.
	MaxPrompts         = 5
	PromptsWithin Time = 10 * 60 * 1000
	// DefaultWebResetDays is how old a web app must be to reset a password, if policy says nothing. Within a week, nearly
	// everybody reads the mail about a new device. At most MaxRecoveryDays.
	DefaultWebResetDays = 7

	// MaxPhones is the maximum number of an account's phones. It is enough for a person's own phones and those of
	// people who help.
	MaxPhones = 10
	// SendsWithin is the time over which sent codes are counted, in milliseconds. Each message costs money; the
	// maximums are for people with bad reception.
	SendsWithin            Time = 60 * 60 * 1000
	DefaultSendsPerSignIn       = 5
	DefaultSendsPerPhone        = 5
	DefaultSendsPerAccount      = 10
	MaxSendsPerSignIn           = 20
	MaxSendsPerPhone            = 20
	MaxSendsPerAccount          = 40
	// DefaultSendCooldown and MaxSendCooldown are the time between two codes to one number, in seconds: the first may
	// still be on its way.
	DefaultSendCooldown = 30
	MaxSendCooldown     = 600
	// RepeatFor is for how long the last refused text (a password with a code after it) is refused again for free, in
	// milliseconds. Programs that saved it try it every few seconds.
	RepeatFor Time = 10 * 60 * 1000

	// MaxWrongTexts is how many refused codes are remembered: more than a person has programs that save one.
	MaxWrongTexts = 8
	// BackupCodesInSet is the number of backup codes in a set. That many fit on a card.
	BackupCodesInSet = 10

	// MaxTickets is how many single-use tickets an account remembers. It is enough for a browser that opens 30
	// protected pages at once. TicketSize is the length of a ticket's digests.
	MaxTickets = 64
	TicketSize = 16
	// TicketLife is for how long after it was issued a ticket can be spent, in milliseconds: it outlasts the longest sign-in.
	// TicketAhead is how far its issuer's clock may be ahead.
	TicketLife  Time = (MaxSignInMinutes + 10) * 60 * 1000
	TicketAhead Time = 2 * 60 * 1000
	// MaxLongTickets is how many of MaxTickets can be long-lived.
	MaxLongTickets = 32
	// LongTicketLife is the lifetime of a long-lived ticket. It outlasts a session of a day, so that the cluster
	// remembers its logout.
	LongTicketLife Time = 25 * 60 * 60 * 1000
	// maxDroppedTickets and keepDroppedTickets bound the used tickets that stay used after a clock correction, by their
	// number and their age in milliseconds.
	maxDroppedTickets       = 2 * MaxTickets
	keepDroppedTickets Time = 7 * 24 * 60 * 60 * 1000

	// TellFor is for how long a text message about a change, such as a removed phone, is worth delivering, in
	// milliseconds: a gateway may be down for a night.
	TellFor Time = 24 * 60 * 60 * 1000
	// SeenEvery is how often a device's sign of life is recorded, in milliseconds. Front-ends may report it with every
	// request.
	SeenEvery Time = 60 * 60 * 1000

	// WayBack is for how long after protection was turned on its owner's link can turn it off again, in milliseconds.
	WayBack Time = 14 * 24 * 60 * 60 * 1000
	// LinkSize is the length of a link's random part, and LinkTokenSize that of its token. Nobody can guess 160 bits,
	// so a wrong token costs nothing.
	LinkSize      = 16
	LinkTokenSize = 20
	// MaxSettings is the length of a front-end's earlier settings, and MaxPrior that of the same settings sealed to
	// seven nodes.
	MaxSettings = 16 << 10
	MaxPrior    = 20 << 10
	// maxSuspensions is the maximum number of suspended credentials. It is more than an account can have of all kinds
	// together.
	maxSuspensions = 128
	// UnusedSeedLife is for how long a seed that was shown without an invitation waits for its first code, in milliseconds. It outlasts
	// a holiday.
	UnusedSeedLife = MaxInvitationLife
	// ShownSeedLife replaces UnusedSeedLife for a QR code that a step-up has authorised. It is on its user's screen.
	ShownSeedLife = 60 * 60 * 1000
	// MaxLost is how many lost and erased devices are remembered.
	MaxLost = 10
	// Limits on a policy's platforms and classes. They keep a whole policy short enough for a log entry's detail.
	MaxPlatforms = 12
	MaxPlatform  = 24
	MaxVersion   = 16
	MaxClasses   = 8
	MaxClass     = 24

	// DefaultRecoveryWait, DefaultRecoveryFloor and DefaultRecoveryPause are the defaults of RecoveryPolicy, in days.
	// The wait covers a holiday, and the floor a weekend on which nobody looks at a phone. The pause is half of the
	// wait.
	DefaultRecoveryWait  = 14
	DefaultRecoveryFloor = 3
	DefaultRecoveryPause = 7
	// MaxRecoveryDays is the maximum wait, floor or pause of a recovery. MaxRecovery is the same in milliseconds.
	MaxRecoveryDays      = 90
	MaxRecovery     Time = MaxRecoveryDays * 24 * 60 * 60 * 1000
	// DefaultRemovalDays is how long the removal of an account waits if policy says nothing. Within a week, nearly
	// everybody signs in somewhere. At most MaxRecoveryDays.
	DefaultRemovalDays = 7
	// RemovalOpen is for how long after its waiting period a removal can be carried out, in milliseconds.
	RemovalOpen = RecoveryOpen
	// MinRecoveryFloor is the shortest wait that policy can set, in milliseconds. It gives an owner who sleeps and then
	// works time to react.
	MinRecoveryFloor Time = 24 * 60 * 60 * 1000
	// RecoveryOpen is for how long a recovery that is ready can be completed, in milliseconds.
	RecoveryOpen Time = 14 * 24 * 60 * 60 * 1000
	// RecoveryGap is the time between the starts of two recoveries, in milliseconds. Each start tells all devices and
	// phones.
	RecoveryGap Time = 24 * 60 * 60 * 1000
	// RecoveryTries is how many wrong attempts to cancel a recovery a code survives. These attempts work on a locked
	// account too: otherwise somebody could lock it and keep the owner from cancelling. A right guess does no more than
	// cancel the recovery.
	RecoveryTries = 5
	// GrantLife is for how long a grant can be redeemed, in milliseconds: long enough to think of a new password.
	GrantLife Time = 15 * 60 * 1000
	// GrantSize is the length of a grant's random part, and GrantTokenSize that of its token, as for a link.
	GrantSize      = 16
	GrantTokenSize = 20

	// MaxTime is the end of the year 9999, in milliseconds. Sums with it don't overflow.
	MaxTime Time = 253402300799999
	// MaxCounter is the highest initial HOTP counter, which keeps windows from overflowing. It is for new credentials:
	// a stored counter moves on from there, and has room for more codes than a cluster can ever accept.
	MaxCounter = otp.MaxCounter

	SaltSize       = 16   // 128 bits can't be guessed
	MaxTenant      = 64   // a DNS label and a little
	MaxAccount     = 128  // an e-mail address or an opaque id
	MaxActor       = 512  // audit.MaxField; a SPIFFE ID may have 2048, ours are much shorter
	MaxNode        = 64   // a node's id
	MaxModule      = 64   // a token's serial number has 16, a TPM's name is cut
	MaxID          = 64   // a credential's id has 16
	MaxText        = 128  // each description that comes from a device, each name that a person chose
	MaxSeed        = 1024 // hsm.SealedSeed: 136-byte blob and tag on PKCS#11, a private area on a TPM
	MaxEnvelope    = 512  // hsm.Envelope: a point and a wrapped block
	MaxCertificate = 4096 // DER, P-256
	MaxPush        = 4096 // a sealed push subscription, whose URL can have more than a thousand bytes
	MaxPublicKey   = 256  // PKIX DER, P-256 is 91

	// MaxAppPasswords is the maximum number of an account's app passwords: more than a person has programs.
	MaxAppPasswords = 25
	// appPasswordCost is the cost of a wrong app password before feature level 4, in units of Budget. It is the smallest possible cost,
	// although the chance is only 2e-21.
	appPasswordCost = 1
	MACSize         = 32 // HMAC-SHA-256
	MinCodeMAC      = 8  // as many as a request's fingerprint has
	WrongSize       = 16 // 128 bits are enough to recognise a password

	// DefaultStepUpMinutes is the maximum age of the verified sign-in that is needed to add a device, if policy says
	// nothing.
	DefaultStepUpMinutes = 10
	// FirstFactorWithin is for how long a permit from the password alone can add a first factor, in milliseconds.
	FirstFactorWithin Time = 10 * 60 * 1000
	// DoubleClickWithin is for how long a finished sign-in gives the same proof the same answer, in milliseconds.
	DoubleClickWithin Time = 10 * 1000
	// MaxBrowsers is the maximum number of an account's trusted browsers. It is more than a person uses. A new browser
	// replaces the one that was used longest ago.
	MaxBrowsers = 20
	// DefaultBrowserDays and MaxBrowserDays are for how long a browser is trusted without a code.
	DefaultBrowserDays = 30
	MaxBrowserDays     = 400
	// TrustWithin is how old a verified sign-in may be when its browser becomes trusted, in milliseconds. People are
	// asked right after the code.
	TrustWithin Time = 10 * 60 * 1000
	// RotateGrace is for how long a browser's previous token still works, in milliseconds: two pages may load at once,
	// or an answer may be lost. A thief who is that fast is discovered at the next use.
	RotateGrace Time = 60 * 1000
	// MinChallenge and MaxChallenge limit the length of the challenge that a device signs: 128 random bits never
	// repeat.
	MinChallenge = 16
	MaxChallenge = 64
	// twoStepCodeCost is the cost of a wrong code of four digits, in units of Budget: all of it. So one guess is free if
	// nothing else was wrong.
	twoStepCodeCost = 10_000
	// MaxStepGuesses is how many codes of four digits may be wrong since the last right code or recovery key: a chance
	// of 5 in 10,000. After that, codes are neither sent nor compared. With fewer, people who type the code of the
	// previous message would be locked out.
	MaxStepGuesses = 5
	// StepFreshFor is how long a proof of two-step verification is valid for ending it, for moving to two factors, or
	// for a new recovery key, in milliseconds.
	StepFreshFor Time = 10 * 60 * 1000
	// MaxStepPhones is the maximum number of phones for two-step verification. It is enough for a person's own phones
	// and one or two others.
	MaxStepPhones = 5
	// recoveryKeyCost is the cost of a wrong recovery key: the smallest possible.
	recoveryKeyCost = 1

	// MaxPasskeys is the maximum number of an account's passkeys. It is enough for a person's security keys, and a
	// passkey on each platform that they use.
	MaxPasskeys = 10
	// MinKeysOnly is how many passkeys an account needs to become keys only: one may get lost.
	MinKeysOnly = 2
	// MaxOrigins and MaxOrigin limit the number and the length of a policy's WebAuthn origins. They are enough for a
	// few sign-in pages and apps, and leave room for the policy in a log entry.
	MaxOrigins    = 8
	MaxOrigin     = 128
	MaxUserHandle = 64 // as WebAuthn says

	NonceSize    = 16
	RepeatSize   = 16
	MaxSignature = 80  // ASN.1 DER of two numbers of 32 bytes has at most 72
	MaxChannel   = 72  // "device/" and an id
	MaxDomain    = 253 // RFC 1035, Section 2.3.4
	// MaxMatches is the number of codes in the widest attempt: MaxCredentials with LookAhead+1 codes each.
	MaxMatches = MaxCredentials * (LookAhead + 1)

	// MaxCommand and MaxState are the longest encodings that decoders accept.
	MaxCommand = 32 << 10
	MaxState   = 480 << 10
)

// Bounds of invitations.
const (
	InvitationLife    Time = 7 * 24 * 60 * 60 * 1000 // of a reset's, and the default of others
	MaxInvitationLife Time = 30 * 24 * 60 * 60 * 1000
	maxInvitation          = 64 // bytes of a token
)
